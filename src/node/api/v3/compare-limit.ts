/**
 * Limits the keys that the conditions of a transaction cover. If it writes, every member evaluates them without
 * yielding. All must reach the same result, so the limit applies before the transaction is proposed.
 */

import { readsValues } from "#node/state/mvcc/compare.ts";
import type { KeySpace } from "#node/state/mvcc/key-space.ts";
import type { TxnRequest } from "#wire/proto/gen/rpc.ts";
import { keyRangeOf } from "#wire/proto/key-range.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";

/** The conditions may cover the whole keyspace this many times, plus `EXTRA_KEYS_MAX` keys. */
const PASSES_MAX = 2;
const EXTRA_KEYS_MAX = 100_000;
/** Comparing a value or a lease may read the disk, which takes a hundred times as long. */
const VALUES_MAX = 10_000;

export const COMPARES_TOO_MANY_KEYS = new RpcError(
  Code.resourceExhausted,
  "etcdserver: the conditions of the txn cover too many keys; compare fewer or smaller ranges",
);

export function comparesTooManyKeys(kv: KeySpace, request: TxnRequest, isReadOnly: boolean): boolean {
  let keysLeft = kv.keyCount * PASSES_MAX + EXTRA_KEYS_MAX;
  let valuesLeft = isReadOnly ? keysLeft : VALUES_MAX;
  const exceeds = ({ compare, success, failure }: TxnRequest): boolean => {
    for (const each of compare) {
      if (each.rangeEnd.length === 0) continue;
      const count = kv.count(keyRangeOf(each.key, each.rangeEnd));
      keysLeft -= count;
      if (readsValues(each)) valuesLeft -= count;
      if (keysLeft < 0 || valuesLeft < 0) return true;
    }
    return [...success, ...failure].some(({ requestTxn }) => requestTxn !== undefined && exceeds(requestTxn));
  };
  return exceeds(request);
}

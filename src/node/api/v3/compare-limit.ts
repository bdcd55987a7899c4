/**
 * Limits the keys that the conditions of a transaction cover. Every member evaluates them without yielding, and must
 * reach the same result, so the limit applies before the transaction is proposed.
 */

import type { KeySpace } from "#node/state/mvcc/key-space.ts";
import type { TxnRequest } from "#wire/proto/gen/rpc.ts";
import { keyRangeOf } from "#wire/proto/key-range.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";

/** The conditions may cover the whole keyspace this many times, plus `EXTRA_KEYS_MAX` keys. */
const PASSES_MAX = 2;
const EXTRA_KEYS_MAX = 100_000;

export const COMPARES_TOO_MANY_KEYS = new RpcError(
  Code.resourceExhausted,
  "etcdserver: the conditions of the txn cover too many keys; compare fewer or smaller ranges",
);

export function comparesTooManyKeys(kv: KeySpace, request: TxnRequest): boolean {
  return comparedKeys(kv, request) > kv.keyCount * PASSES_MAX + EXTRA_KEYS_MAX;
}

function comparedKeys(kv: KeySpace, { compare, success, failure }: TxnRequest): number {
  let keys = 0;
  for (const { key, rangeEnd } of compare)
    if (rangeEnd.length > 0) keys += kv.count(keyRangeOf(key, rangeEnd));
  for (const { requestTxn } of [...success, ...failure])
    if (requestTxn !== undefined) keys += comparedKeys(kv, requestTxn);
  return keys;
}

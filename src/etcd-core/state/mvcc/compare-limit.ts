/**
 * Limits how many keys the conditions of a transaction may cover. If the transaction writes, every member evaluates
 * them without yielding. All members must reach the same result, so the limit is checked before the transaction is
 * proposed.
 */

import { create } from "@bufbuild/protobuf";
import { type PutRequest, RangeRequestSchema, type TxnRequest } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange } from "#etcd-api/proto/key-range.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { readsValues } from "./compare.ts";
import type { KeySpace } from "./key-space.ts";
import { RESPONSE_BYTES_MAX } from "./range-size.ts";

/** The conditions may cover the whole keyspace this many times, plus `EXTRA_KEYS_MAX` keys. */
const PASSES_MAX = 2;
const EXTRA_KEYS_MAX = 100_000;
/** A lower limit for comparisons of values and leases. They may read the disk, which takes a hundred times as long. */
const VALUES_MAX = 10_000;
/** A range counts as at least this many keys, because entries that are not applied yet may fill it. */
const RANGE_KEYS_MIN = 100;
/** Rough costs in milliseconds. They only need to be good enough to tell long transactions from short ones. */
const KEY_MS = 0.0001;
const VALUE_MS = 0.01;
const VALUE_BYTE_MS = 0.000_000_5;
const RANGE_MS = 0.003;
const COPIED_BYTE_MS = 0.000_002;

export const COMPARES_TOO_MANY_KEYS = new RpcError(
  Code.resourceExhausted,
  "etcdserver: the conditions of the txn cover too many keys; compare fewer or smaller ranges",
);

/**
 * Estimates the time to apply a put with `ignoreValue`. The request is small, but every member has to read the old
 * value and store it again.
 */
export function estimatePutMs(kv: KeySpace, put: PutRequest): number {
  return put.ignoreValue
    ? kv.startSizeEstimate().addOp({ case: "requestPut", value: put }).bytes * COPIED_BYTE_MS
    : 0;
}

/**
 * Estimates the time for a transaction's conditions, reads and copies. Returns Infinity if it compares too many keys.
 */
export function estimateTxnMs(kv: KeySpace, request: TxnRequest, isReadOnly: boolean): number {
  const read = kv.startSizeEstimate();
  let keysMax: number | undefined;
  let keys = 0;
  let values = 0;
  let ms = 0;
  const exceedsLimit = ({ compare, success, failure }: TxnRequest): boolean => {
    for (const each of compare) {
      const { key, rangeEnd } = each;
      const blocksOnDisk = !isReadOnly && readsValues(each);
      if (
        blocksOnDisk &&
        read.addRange(create(RangeRequestSchema, { key, rangeEnd })).bytes >= RESPONSE_BYTES_MAX
      )
        return true;
      if (rangeEnd.length === 0) continue;
      const range = decodeKeyRange(key, rangeEnd);
      keysMax ??= kv.countKnown({ start: "", end: undefined }) * PASSES_MAX + EXTRA_KEYS_MAX;
      keys += Math.max(kv.countKnown(range), isReadOnly ? 0 : RANGE_KEYS_MIN);
      if (blocksOnDisk) values += kv.count(range);
      if (keys > keysMax || values > VALUES_MAX) return true;
    }
    return [...success, ...failure].some(({ request: op }) => {
      if (op.case === "requestRange") ms += RANGE_MS;
      else if (op.case === "requestPut") ms += estimatePutMs(kv, op.value);
      return op.case === "requestTxn" && exceedsLimit(op.value);
    });
  };
  return exceedsLimit(request)
    ? Number.POSITIVE_INFINITY
    : ms + keys * KEY_MS + values * VALUE_MS + read.bytes * VALUE_BYTE_MS;
}

/** Applies the options of a RangeRequest to a token's keys, of which there are at most a few thousand. Pure. */

import { toNumber } from "#etcd-api/proto/codec.ts";
import {
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type ResponseHeader,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { encodeKeyValue, encodeRangeResult } from "#etcd-api/proto/kv/kv-encoders.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { toV3KeyValue, type V3Pair } from "./keys.ts";

/**
 * Encodes the response to a RangeRequest.
 * @param pairs The pairs in the requested range, sorted by key.
 * @param header A header with the current revision.
 * @throws RpcError invalidSortOption, futureRevision.
 */
export function encodeRangeResponse(
  pairs: readonly V3Pair[],
  request: RangeRequest,
  header: ResponseHeader,
): Uint8Array {
  const { sortTarget, sortOrder, revision, limit } = request;
  if (sortTarget < RangeRequest_SortTarget.KEY || sortTarget > RangeRequest_SortTarget.VALUE)
    throw RPC_ERRORS.invalidSortOption;
  if (revision > header.revision) throw RPC_ERRORS.futureRevision;
  // Keys are never modified, so a past revision consists of the keys created up to then.
  const existing = revision <= 0n ? pairs : pairs.filter((pair) => pair.revision <= revision);
  const count = BigInt(existing.length);
  const chosen = request.countOnly ? [] : existing.filter((pair) => isWanted(pair, request));
  // In etcd, a sort target without an order implies ascending order.
  const isSorted = sortOrder !== RangeRequest_SortOrder.NONE || sortTarget !== RangeRequest_SortTarget.KEY;
  if (isSorted) chosen.sort(createComparator(sortTarget, sortOrder === RangeRequest_SortOrder.DESCEND));
  const shown = limit > 0n ? chosen.slice(0, toNumber(limit)) : chosen;
  const kvs = shown.map((pair) =>
    encodeKeyValue(toV3KeyValue(request.keysOnly ? { ...pair, value: "" } : pair)),
  );
  return encodeRangeResult(
    { $typeName: "quorate.RangeResult", kvs, more: shown.length < chosen.length, count },
    header,
  );
}

function isWanted({ revision }: V3Pair, request: RangeRequest): boolean {
  const least = [request.minModRevision, request.minCreateRevision];
  const most = [request.maxModRevision, request.maxCreateRevision].filter((bound) => bound > 0n);
  return least.every((bound) => revision >= bound) && most.every((bound) => revision <= bound);
}

function createComparator(
  target: RangeRequest_SortTarget,
  isDescending: boolean,
): (a: V3Pair, b: V3Pair) => number {
  const sortKey = (pair: V3Pair): string | number => {
    if (target === RangeRequest_SortTarget.KEY) return pair.key;
    if (target === RangeRequest_SortTarget.VALUE) return pair.value;
    return target === RangeRequest_SortTarget.VERSION ? 1 : pair.revision;
  };
  const direction = isDescending ? -1 : 1;
  return (a, b) => {
    const x = sortKey(a);
    const y = sortKey(b);
    if (x === y) return 0;
    return x < y ? -direction : direction;
  };
}

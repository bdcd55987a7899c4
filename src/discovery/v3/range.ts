/** Applies the options of a RangeRequest to a token's keys, of which there are at most a few thousand. Pure. */
import {
  newRangeResponse,
  type RangeRequest,
  type RangeResponse,
  type ResponseHeader,
  SortOrder,
  SortTarget,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { toV3KeyValue, type V3Pair } from "./keys.ts";

/**
 * Builds the response to a RangeRequest.
 * @param pairs The pairs in the requested range, sorted by key.
 * @param header A header with the current revision.
 * @throws RpcError invalidSortOption, futureRevision.
 */
export function buildRangeResponse(
  pairs: readonly V3Pair[],
  request: RangeRequest,
  header: ResponseHeader,
): RangeResponse {
  const { sortTarget, sortOrder, revision, limit } = request;
  if (sortTarget < SortTarget.key || sortTarget > SortTarget.value) throw RPC_ERRORS.invalidSortOption;
  if (revision > header.revision) throw RPC_ERRORS.futureRevision;
  // Keys are never modified, so a past revision consists of the keys created up to then.
  const existing = revision <= 0 ? pairs : pairs.filter((pair) => pair.revision <= revision);
  if (request.countOnly) return newRangeResponse({ header, count: existing.length });
  const chosen = existing.filter((pair) => isWanted(pair, request));
  // In etcd, a sort target without an order implies ascending order.
  const isSorted = sortOrder !== SortOrder.none || sortTarget !== SortTarget.key;
  if (isSorted) chosen.sort(createComparator(sortTarget, sortOrder === SortOrder.descend));
  const shown = limit > 0 ? chosen.slice(0, limit) : chosen;
  const kvs = shown.map((pair) => toV3KeyValue(request.keysOnly ? { ...pair, value: "" } : pair));
  return { header, kvs, more: shown.length < chosen.length, count: existing.length };
}

function isWanted({ revision }: V3Pair, request: RangeRequest): boolean {
  const least = Math.max(request.minModRevision, request.minCreateRevision);
  const most = [request.maxModRevision, request.maxCreateRevision].filter((bound) => bound > 0);
  return revision >= least && most.every((bound) => revision <= bound);
}

function createComparator(target: number, isDescending: boolean): (a: V3Pair, b: V3Pair) => number {
  const sortKey = (pair: V3Pair): string | number => {
    if (target === SortTarget.key) return pair.key;
    if (target === SortTarget.value) return pair.value;
    return target === SortTarget.version ? 1 : pair.revision;
  };
  const direction = isDescending ? -1 : 1;
  return (a, b) => {
    const x = sortKey(a);
    const y = sortKey(b);
    if (x === y) return 0;
    return x < y ? -direction : direction;
  };
}

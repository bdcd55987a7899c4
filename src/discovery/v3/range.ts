/** What a RangeRequest gets out of a token's keys: every option, over at most some thousand of them. Pure. */
import {
  newRangeResponse,
  type RangeRequest,
  type RangeResponse,
  type ResponseHeader,
  SortOrder,
  SortTarget,
} from "../../wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "../../wire/proto/rpc-error.ts";
import { keyValueOf, type Pair } from "./keys.ts";

/**
 * @param pairs Of the range, in the order of keys.
 * @param header Its revision is that of the newest event.
 * @throws RpcError invalidSortOption, futureRevision.
 */
export function answerRange(
  pairs: readonly Pair[],
  request: RangeRequest,
  header: ResponseHeader,
): RangeResponse {
  const { sortTarget, sortOrder, revision, limit } = request;
  if (sortTarget < SortTarget.key || sortTarget > SortTarget.value) throw RPC_ERRORS.invalidSortOption;
  if (revision > header.revision) throw RPC_ERRORS.futureRevision;
  // Keys never change: what there was at a revision is what had been created by then.
  const there = revision <= 0 ? pairs : pairs.filter((pair) => pair.revision <= revision);
  if (request.countOnly) return newRangeResponse({ header, count: there.length });
  const chosen = there.filter((pair) => isWanted(pair, request));
  // As etcd: to ask for a target is to ask for an order.
  const isSorted = sortOrder !== SortOrder.none || sortTarget !== SortTarget.key;
  if (isSorted) chosen.sort(comparator(sortTarget, sortOrder === SortOrder.descend));
  const shown = limit > 0 ? chosen.slice(0, limit) : chosen;
  const kvs = shown.map((pair) => keyValueOf(request.keysOnly ? { ...pair, value: "" } : pair));
  return { header, kvs, more: shown.length < chosen.length, count: there.length };
}

function isWanted({ revision }: Pair, request: RangeRequest): boolean {
  const least = Math.max(request.minModRevision, request.minCreateRevision);
  const most = [request.maxModRevision, request.maxCreateRevision].filter((bound) => bound > 0);
  return revision >= least && most.every((bound) => revision <= bound);
}

function comparator(target: number, isDescending: boolean): (a: Pair, b: Pair) => number {
  const sortKey = (pair: Pair): string | number => {
    if (target === SortTarget.key) return pair.key;
    if (target === SortTarget.value) return pair.value;
    return target === SortTarget.version ? 1 : pair.revision;
  };
  const direction = isDescending ? -1 : 1;
  return (a, b) => {
    const [x, y] = [sortKey(a), sortKey(b)];
    return x === y ? 0 : x < y ? -direction : direction;
  };
}

/** Selects the tokens for one page of the list, in the store's own order. */

import { setImmediate } from "node:timers/promises";
import { STATES } from "#discovery/rules/admin/admin-parameters.ts";
import { parseSearch } from "#discovery/rules/admin/search-words.ts";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { type AttentionResult, rankAttention } from "./attention-scan.ts";

export const FILTERS = ["all", "attention", ...STATES] as const;
export type TokenFilter = (typeof FILTERS)[number];

export interface ListQuery {
  readonly filter: TokenFilter;
  /** See `parseSearch`. */
  readonly search: string;
  /** The `next` of the previous page, or an empty string. */
  readonly after: string;
}

export interface TokenSelection {
  readonly clusters: readonly TokenCluster[];
  /**
   * The position of the next page, or undefined on the last page. Even a page that is not full can have a next page, if
   * its search ran out of time.
   */
  readonly next: string | undefined;
}

/**
 * After this time, a search shows what it has found and a link to continue, so that a proxy does not time out the
 * request.
 */
const SEARCH_MS_MAX = 10_000;

/**
 * Searches the registry for one page of tokens, and lets other requests run between the steps.
 * @throws EnvironmentError, or RefusedError bad_cursor.
 */
export async function searchStore(
  discovery: Pick<Discovery, "tokens" | "observed" | "systemNow">,
  { filter, search, after }: ListQuery,
  size: number,
): Promise<TokenSelection> {
  const state = STATES.find((each) => each === filter);
  const query = {
    state,
    watcher: discovery.observed.watcher,
    words: parseSearch(search),
    isNewestFirst: true,
  };
  const isWanted = (cluster: TokenCluster): boolean =>
    filter !== "attention" ||
    rankAttention(cluster, discovery.systemNow(), discovery.observed.watcher) !== undefined;
  const deadline = performance.now() + SEARCH_MS_MAX;
  const clusters: TokenCluster[] = [];
  let next = after || undefined;
  do {
    const step = await discovery.tokens.list({ ...query, cursor: next, limit: size - clusters.length });
    clusters.push(...step.clusters.filter(isWanted));
    next = step.next;
    await setImmediate();
  } while (next !== undefined && clusters.length < size && performance.now() < deadline);
  if (next !== undefined && clusters.length === size) {
    const following = await discovery.tokens.list({ ...query, cursor: next, limit: 1 });
    if (following.clusters.length === 0) next = following.next;
  }
  // With etcd, tokens arrive in the order of their hashes, so at least sort within the page.
  return { clusters: clusters.toSorted((a, b) => b.createdAt - a.createdAt), next };
}

/**
 * Returns one page of the scan's result. Each cluster is read again, because the scan may be old.
 * @param after A position in the scan's list.
 */
export async function selectAttention(
  discovery: Pick<Discovery, "tokens" | "observed" | "systemNow">,
  { tokens }: AttentionResult,
  after: string,
  size: number,
): Promise<TokenSelection> {
  const start = Number(after) || 0;
  const end = start + size;
  const clusters: TokenCluster[] = [];
  for (const token of tokens.slice(start, end)) {
    const found = await discovery.tokens.find(token);
    if (
      found.type === "live" &&
      rankAttention(found.cluster, discovery.systemNow(), discovery.observed.watcher) !== undefined
    )
      clusters.push(found.cluster);
    await setImmediate();
  }
  return { clusters, next: end < tokens.length ? String(end) : undefined };
}

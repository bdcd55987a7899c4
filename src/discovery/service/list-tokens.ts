/** Searches the registry in bounded steps. No filter has an index, because every index would slow down `/new`. */
import { ownLane } from "#lib/limits/scheduler.ts";
import type { ClusterPage, Registry } from "../registry/registry.ts";
import { estimateBytes } from "../registry/token-cache.ts";
import { type Cluster, stateOf } from "../rules/cluster.ts";
import { isExpired } from "../rules/cluster-rules.ts";
import { normalDomain } from "../rules/domain-name.ts";
import { openRefusals } from "../rules/refused-registrations.ts";
import type { TokenQuery } from "../rules/requests.ts";
import { tokenHash } from "../rules/token-hash.ts";

/** A step ends after this many reads or bytes, even without a match. */
const READS_MAX = 50;
const READ_BYTES_MAX = 16 * 1024 * 1024;

export async function listTokens(
  registry: Pick<Registry, "page" | "cursorAfter">,
  query: TokenQuery,
  now: { readonly earliest: number; readonly latest: number },
): Promise<ClusterPage> {
  const clusters: Cluster[] = [];
  let [next, bytes] = [query.cursor, 0];
  for (let reads = 0; reads < READS_MAX && bytes < READ_BYTES_MAX; reads++) {
    const page = await registry.page({ ...query, cursor: next });
    for (const cluster of page.clusters) {
      bytes += estimateBytes(cluster);
      if (!isExpired(cluster, now.earliest) && matches(cluster, query, now.latest)) clusters.push(cluster);
      if (clusters.length === query.limit) return { clusters, next: registry.cursorAfter(cluster) };
    }
    next = page.next;
    if (next === undefined) break;
    // The store may be synchronous, and registrations must not wait for a search.
    await ownLane.nextTurn();
  }
  return { clusters, next };
}

function matches(cluster: Cluster, query: TokenQuery, now: number): boolean {
  const { label, createdBy, domain, state, hash, refused, olderThanMs, newerThanMs } = query;
  const ageMs = now - cluster.createdAt;
  return (
    (label === undefined || label === cluster.label) &&
    (createdBy === undefined || createdBy === cluster.createdBy) &&
    (domain === undefined || (cluster.domain !== undefined && normalDomain(domain) === cluster.domain)) &&
    (state === undefined || state === stateOf(cluster)) &&
    (olderThanMs === undefined || ageMs >= olderThanMs) &&
    (newerThanMs === undefined || ageMs < newerThanMs) &&
    (refused !== true || openRefusals(cluster).length > 0) &&
    (hash === undefined || hash === tokenHash(cluster.token))
  );
}

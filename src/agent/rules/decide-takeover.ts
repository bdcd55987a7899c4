/** Decides whether a recovered cluster takes over the token. Pure. */
import { REPLACED_MAX, type Report } from "#wire/signed/messages.ts";
import { isReplaced, type Lineage } from "./lineage.ts";

/**
 * Returns the fields of the cluster's first report, or undefined if it already has the token or must leave it alone.
 * Two clusters cannot keep taking the token from each other, because the winner's report has at least the loser's
 * generation or names the loser as replaced.
 * @param last The newest report that this machine knows, even if the service has lost it.
 */
export function decideTakeover(
  clusterId: string,
  lineage: Lineage | undefined,
  last: Pick<Report, "clusterId" | "generation" | "replaces"> | undefined,
): Pick<Report, "generation" | "sequence" | "size" | "replaces"> | undefined {
  if (lineage?.clusterId !== clusterId) return undefined;
  if (last !== undefined) {
    if (last.clusterId === clusterId || last.replaces?.includes(clusterId)) return undefined;
    if (last.generation >= lineage.generation && !isReplaced(lineage, last.clusterId)) return undefined;
  }
  const replaced = lineage.replaces.toSorted((a, b) => a.generation - b.generation);
  return {
    generation: Math.max(lineage.generation, (last?.generation ?? 0) + 1),
    sequence: 1,
    size: lineage.size,
    replaces: replaced.slice(-REPLACED_MAX).map((each) => each.clusterId),
  };
}

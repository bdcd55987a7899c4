/**
 * Which cluster and which log are the newer ones. A recovered cluster records the clusters that it has replaced, and
 * agents use that record to fence their members. Pure.
 */

import * as v from "valibot";
import { REPLACED_MAX } from "#discovery-api/messages/protocol.ts";
import type { Report } from "#discovery-api/signed/messages.ts";
import { comparePositions } from "#etcd-api/peers/log-position.ts";
import type { InferReadonly } from "#lib/schema.ts";
import { CONTACT, MEMBERS } from "./contact.ts";
import { CAPPED_GENERATION, COUNT, defineList, GENERATION, ID, IDS, LOG_POSITION, SIZE } from "./schemas.ts";

/** Generation N starts at N times this revision, which is above every revision that a client has seen before. */
export const GENERATION_REVISIONS = 1e12;
/**
 * The highest generation that is accepted from a report. Revisions are safe integers only up to generation 9,007, and a
 * forged report must not be able to use up that range.
 */
export const REPORTED_GENERATION_MAX = 4000;

const REPLACED_CLUSTER = v.object({
  clusterId: ID,
  generation: CAPPED_GENERATION,
  /** The machines that the new cluster keeps calling. */
  contacts: defineList(CONTACT),
  /** The newest state that the recovery has seen. */
  lastEntry: LOG_POSITION,
  revision: COUNT,
  /** Whether a majority's logs were compared, so that no acknowledged write can lie beyond that state. */
  isFinal: v.boolean(),
});
export type ReplacedCluster = InferReadonly<typeof REPLACED_CLUSTER>;

export const LINEAGE = v.object({
  clusterId: ID,
  /** The last members that this machine has heard of. */
  members: MEMBERS,
  generation: GENERATION,
  /** The wanted number of voters at the time of the recovery. */
  size: SIZE,
  /** Includes the clusters that earlier recoveries have replaced. */
  replaces: defineList(REPLACED_CLUSTER),
  /** The members of those clusters that had left on purpose. Their machines stay out. */
  leftIds: IDS,
});
export type Lineage = InferReadonly<typeof LINEAGE>;

/** The part of `StoredData` that is compared with a lineage. */
interface DataPosition {
  readonly clusterId?: string | undefined;
  readonly contents?: Pick<ReplacedCluster, "lastEntry" | "revision"> | undefined;
}

export function findReplaced(
  lineage: Lineage | undefined,
  clusterId: string | undefined,
): ReplacedCluster | undefined {
  return lineage?.replaces.find((each) => each.clusterId === clusterId);
}

export function isReplaced(lineage: Lineage | undefined, clusterId: string | undefined): boolean {
  return findReplaced(lineage, clusterId) !== undefined;
}

/** Whether the data has applied writes that the recovery did not see. */
export function hasLostWrites(lineage: Lineage | undefined, { clusterId, contents }: DataPosition): boolean {
  const end = findReplaced(lineage, clusterId);
  if (end === undefined || end.isFinal || contents === undefined) return false;
  // Both must be higher. An election adds log entries without a write, and a database that catches up with its log
  // raises only the revision.
  return contents.revision > end.revision && comparePositions(contents.lastEntry, end.lastEntry) > 0;
}

/** Returns the generation to which a revision belongs. */
export function toGeneration(revision: number): number {
  return Math.max(1, Math.floor(revision / GENERATION_REVISIONS));
}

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

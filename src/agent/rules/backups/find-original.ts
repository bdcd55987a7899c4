/**
 * Whether a backup may come from a copy of the cluster, such as one that was restored for a rehearsal with the same join
 * URL. Pure.
 */
import type { ListedBackup } from "../machine-status.ts";

export const MAY_BE_COPY =
  "two clusters have stored backups here, and the later one may only be a copy, as after a rehearsal with this join URL";

/**
 * Returns the newest backup of an earlier cluster that kept taking backups after this backup's cluster began. Both a
 * copy and a real successor have a higher generation, but a cluster that was really replaced takes no more backups.
 */
export function findOriginal(
  { clusterId, generation }: ListedBackup,
  listed: readonly ListedBackup[],
): ListedBackup | undefined {
  const began = listed
    .filter((each) => each.clusterId === clusterId)
    .reduce((earliest, { time }) => Math.min(earliest, time), Number.POSITIVE_INFINITY);
  return listed
    .filter((each) => each.clusterId !== clusterId && each.generation <= generation && each.time > began)
    .toSorted((a, b) => b.generation - a.generation || b.time - a.time)[0];
}

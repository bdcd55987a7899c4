/** The facts in a backup's name. Pure. */

import { EMPTY_LOG, type LogPosition } from "#etcd-api/peers/log-position.ts";

export interface BackupInfo {
  /** When the backup was taken, by the clock of the machine that took it, in milliseconds since 1970. */
  readonly time: number;
  /** Lower-case hex. */
  readonly clusterId: string;
  /** The cluster's generation. */
  readonly generation: number;
  /** The backup has every write up to this revision. */
  readonly revision: number;
  /**
   * The backup also has every write up to this log entry, so it can be compared with the log of a member of its
   * cluster.
   */
  readonly lastEntry: LogPosition;
  /**
   * Set if a restore has taken the backup from a stopped member's disk. Any other backup follows a linearizable read, but
   * this member may have been down or cut off for days, so the backup can lack writes from long before its `time`.
   */
  readonly isOfStoppedMember?: boolean | undefined;
  /** The size of the snapshot, if the backup is compressed. The registry's backups are not, and a cluster's need not be. */
  readonly uncompressedBytes?: number | undefined;
}

/** Placeholders for a backup of the registry, which only has a time. */
export const NO_CLUSTER = { clusterId: "0", generation: 0, revision: 0, lastEntry: EMPTY_LOG };

/** Orders backups newest first: by generation, then by revision, and only then by time. */
export function compareNewestFirst(a: BackupInfo, b: BackupInfo): number {
  return b.generation - a.generation || b.revision - a.revision || b.time - a.time;
}

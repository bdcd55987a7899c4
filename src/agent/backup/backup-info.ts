/** The facts in a backup's name. Pure. */
import { EMPTY_LOG, type LogPosition } from "../rules/log-position.ts";

export interface BackupInfo {
  /** The clock of the machine that took it, in milliseconds since 1970. */
  readonly time: number;
  /** Lower-case hex. */
  readonly clusterId: string;
  /** The cluster's generation. */
  readonly generation: number;
  /** The backup has every write up to this revision. */
  readonly revision: number;
  /** It also has every write up to this entry, so it can be compared with the log of a member of its cluster. */
  readonly lastEntry: LogPosition;
}

/** A backup of the registry has only a time. */
export const NO_CLUSTER = { clusterId: "0", generation: 0, revision: 0, lastEntry: EMPTY_LOG };

/** Sorts by generation, then by revision, and only then by a clock. */
export function newestFirst(a: BackupInfo, b: BackupInfo): number {
  return b.generation - a.generation || b.revision - a.revision || b.time - a.time;
}

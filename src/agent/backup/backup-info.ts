/** The facts in a backup's name. Pure. */

export interface BackupInfo {
  /** The clock of the machine that took it, in milliseconds since 1970. */
  readonly time: number;
  /** Lower-case hex. */
  readonly clusterId: string;
  /** The generation of the token's report. */
  readonly generation: number;
  /** The backup has every write up to this revision. */
  readonly revision: number;
}

/** A backup of the registry has only a time. */
export const NO_CLUSTER = { clusterId: "0", generation: 0, revision: 0 };

/** Sorts by generation, then by revision, and only then by a clock. */
export function newestFirst(a: BackupInfo, b: BackupInfo): number {
  return b.generation - a.generation || b.revision - a.revision || b.time - a.time;
}

/** The free space that a recovery needs. Pure. */
import type { MachineStatus } from "../machine-status.ts";

/** A member keeps one log segment of 64 MB open, and a second one ready. */
const LOG_BYTES = 128_000_000;
/**
 * How many times the database's size must be free. At most two copies exist beside the original. At first they are a
 * working copy, to which the log is applied, and its export. Later they are that export and the new database. The room
 * for a third copy allows for SQLite's own log, and for the different sizes of the two formats.
 */
const COPIES = 3;
/** The minimum applies if the source's size is unknown, for example if the member is down because its disk is full. */
const SPACE_BYTES_MIN = 1_000_000;

export interface DiskSpace {
  readonly folder: "data directory" | "--wal-dir";
  readonly requiredBytes: number;
  readonly freeBytes: number;
}

/**
 * Returns the first of the machine's disks that has too little room to build a cluster from a source of this size.
 * @param copies 1 for a machine that only joins the cluster.
 */
export function findShortage(
  { freeBytes, freeWalBytes }: Pick<MachineStatus, "freeBytes" | "freeWalBytes">,
  sourceBytes: number,
  copies = COPIES,
): DiskSpace | undefined {
  const requiredBytes = Math.max(
    copies * sourceBytes + (freeWalBytes === undefined ? LOG_BYTES : 0),
    SPACE_BYTES_MIN,
  );
  if (freeBytes < requiredBytes) return { folder: "data directory", requiredBytes, freeBytes };
  if (freeWalBytes === undefined || freeWalBytes >= LOG_BYTES) return undefined;
  return { folder: "--wal-dir", requiredBytes: LOG_BYTES, freeBytes: freeWalBytes };
}

/** The free space that a recovery needs on the chosen machine. Pure. */

/** A member keeps one log segment of 64 MB open, and a second one ready. */
const LOG_BYTES = 128_000_000;
/**
 * At most two copies of the database exist beside the original: the one to which the log is applied and its export, or
 * that export and the new database. The third allows for SQLite's own log, and for the two formats' different sizes.
 */
const COPIES = 3;

export function estimateRequiredBytes(sourceBytes: number): number {
  return COPIES * sourceBytes + LOG_BYTES;
}

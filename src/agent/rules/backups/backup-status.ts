/** How up to date a machine's backups are, and the one rule that says when they are overdue. Pure. */
import * as v from "valibot";
import type { InferReadonly } from "#lib/schema.ts";
import { COUNT, TIME } from "../schemas.ts";

/** A backup that is due gets one more interval to succeed, within these limits. */
const GRACE_MS = { min: 120_000, max: 3_600_000 };

/** Times are milliseconds since 1970, and are only compared with the same machine's clock. */
export const BACKUP_STATUS = v.object({
  /** When the cluster's newest backup in this machine's destination was taken. Undefined if there is none yet. */
  lastAt: v.optional(TIME),
  /** When the next backup is due, which may be in the past. A restart does not change it. */
  dueAt: TIME,
  intervalMs: COUNT,
});
export type BackupStatus = InferReadonly<typeof BACKUP_STATUS>;

/** The part of `MachineStatus` that the rule needs. */
interface BackupFacts {
  readonly backup?: BackupStatus | undefined;
  readonly takesBackups: boolean;
  readonly time: number;
}

/**
 * Whether the next backup is too late. A machine that no longer has `--backup-to` is overdue at once, because no backup
 * is going to come.
 */
export function isBackupOverdue({ backup, takesBackups, time }: BackupFacts): boolean {
  if (backup === undefined) return false;
  return !takesBackups || time > backup.dueAt + getGraceMs(backup.intervalMs);
}

/** Returns how late a backup may be. */
export function getGraceMs(intervalMs: number): number {
  return Math.min(Math.max(intervalMs, GRACE_MS.min), GRACE_MS.max);
}

/**
 * Computes when the next backup is due. A late backup stays late until a newer one exists, even after a restart or a
 * change of destination.
 * @param lastAt From a listing, or from the backup that this machine has just taken.
 */
export function updateBackupStatus(
  before: BackupStatus | undefined,
  { lastAt, intervalMs }: Omit<BackupStatus, "dueAt">,
  now: number,
): BackupStatus {
  const isNew = before === undefined || (lastAt ?? 0) > (before.lastAt ?? 0);
  // After a new backup, the next one is due now at the earliest. A backup that takes longer than the interval would
  // otherwise be late as soon as it appears.
  const earliest = isNew ? now : Math.min(before.dueAt, now);
  return { lastAt, dueAt: Math.max(earliest, lastAt === undefined ? 0 : lastAt + intervalMs), intervalMs };
}

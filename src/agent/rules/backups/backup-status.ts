/** How up to date a machine's backups are, and the one rule that says when they are overdue. Pure. */

/** A backup that is due gets one more interval to succeed, within these limits. */
const GRACE_MS = { min: 120_000, max: 3_600_000 };

/** Times are milliseconds since 1970, and are only compared with the same machine's clock. */
export interface BackupStatus {
  /** When the cluster's newest backup in this machine's destination was taken. Undefined if there is none yet. */
  readonly lastAt?: number | undefined;
  /** When the next backup is due, or has been due since. A restart does not move it. */
  readonly dueAt: number;
  readonly intervalMs: number;
}

/** The part of `MachineStatus` that the rule needs. */
interface MachineBackups {
  readonly backup?: BackupStatus | undefined;
  readonly takesBackups: boolean;
  readonly time: number;
}

/** A machine that has lost its `--backup-to` is overdue at once, because no backup is going to come. */
export function isBackupOverdue({ backup, takesBackups, time }: MachineBackups): boolean {
  if (backup === undefined) return false;
  return !takesBackups || time > backup.dueAt + getGraceMs(backup.intervalMs);
}

/** Returns how late a backup may be. */
export function getGraceMs(intervalMs: number): number {
  return Math.min(Math.max(intervalMs, GRACE_MS.min), GRACE_MS.max);
}

/**
 * Only a newer backup ends a delay, so neither a restart nor a change of the destination does.
 * @param lastAt From a listing, or from the backup that this machine has just taken.
 */
export function updateBackupStatus(
  before: BackupStatus | undefined,
  { lastAt, intervalMs }: Omit<BackupStatus, "dueAt">,
  now: number,
): BackupStatus {
  const isNew = before === undefined || (lastAt ?? 0) > (before.lastAt ?? 0);
  // A backup that takes longer than the interval is already that old when it appears.
  const earliest = isNew ? now : Math.min(before.dueAt, now);
  return { lastAt, dueAt: Math.max(earliest, lastAt === undefined ? 0 : lastAt + intervalMs), intervalMs };
}

/** A destination gets one backup an interval, none from an old generation, and a failure shows without naming the bucket. */
import type { BackupInfo } from "#agent/backup/backup-info.ts";
import type { BackupState } from "#wire/signed/messages.ts";
import type { Backup } from "../backups.ts";
import type { Host } from "../host.ts";

export function checkBackup({ world, name }: Host, info: BackupInfo, visible: readonly Backup[]): void {
  for (const { listed } of visible) {
    const isRepeat =
      listed.clusterId === info.clusterId &&
      Math.abs(info.time - listed.time) < world.settings.backupIntervalMs;
    world.check(!isRepeat, "one-per-interval", `${name} repeats a backup`);
    world.check(
      info.generation >= listed.generation,
      "old-cluster-stops",
      `${name} backs up an old cluster after a newer one`,
    );
  }
}

export function checkBackupFailure({ world, name }: Host, { backupFailure }: BackupState): void {
  world.check(
    backupFailure !== undefined || world.faults.counts.wrongClock > 0,
    "failures-show",
    `${name} does not report its failed backup`,
  );
  world.check(
    backupFailure?.reason.includes("private") !== true,
    "private-destination",
    "the report names the bucket",
  );
}

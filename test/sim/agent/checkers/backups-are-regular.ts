/**
 * A destination gets one backup per interval, a failed backup shows in the status, and a backup on request contains
 * every earlier write.
 */

import type { AgentContext } from "#agent/agent-context.ts";
import type { BackupInfo } from "#agent/rules/backups/backup-info.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import type { Backup } from "../backups.ts";
import { hasWrite } from "../etcd/log.ts";
import type { Host } from "../host.ts";
import type { World } from "../world.ts";

export function checkBackup({ world, name }: Host, info: BackupInfo, visible: readonly Backup[]): void {
  const own = visible.filter(({ listed }) => listed.clusterId === info.clusterId);
  world.check(
    own.every(({ listed }) => Math.abs(info.time - listed.time) >= world.settings.backupIntervalMs),
    "one-per-interval",
    `${name} repeats a backup`,
  );
  world.check(
    own.length > 0 || visible.every(({ listed }) => info.generation >= listed.generation),
    "old-cluster-stops",
    `${name} begins to back up an old cluster after a newer one`,
  );
}

export function checkBackupFailure({ world, name }: Host, { getFault }: AgentContext): void {
  world.check(getFault("backup") !== undefined, "failures-show", `${name} does not show its failed backup`);
  world.check(
    world.service.report?.health?.backupFault?.includes("private") !== true,
    "private-destination",
    "the report names the bucket",
  );
}

/**
 * Call this when `quorate backup now` starts. Then call the returned function with each backup that the command
 * prints.
 */
export function watchRequest(world: World): (backup: ListedBackup) => void {
  const acknowledged = new Map(world.clusters.map(({ id, committed }) => [id, committed.write]));
  return ({ name, clusterId }) => {
    const last = world.storedBackups.get(name);
    const write = acknowledged.get(clusterId);
    world.check(
      last !== undefined && (write === undefined || hasWrite(last, write)),
      "requested-is-complete",
      `${name} lacks a write from before the command`,
    );
    world.states.add("backup taken on request");
  };
}

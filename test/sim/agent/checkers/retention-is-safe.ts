/**
 * Retention never removes a backup of another cluster that may still be running, a backup that a restore needs, or the
 * last backup. It keeps the chain of a backup that is recent, held or still being uploaded, and removes expired chains.
 */

import type { ListedBackup } from "#agent/rules/machine-status.ts";
import type { PrunedBackups } from "#backup/retention.ts";
import type { Backup } from "../backups.ts";
import type { Cluster } from "../etcd/cluster.ts";
import type { Host } from "../host.ts";
import type { PieceFolder } from "../pieces.ts";
import type { Chain } from "../record-chain.ts";

const CHAIN_KEPT_MS = 2 * 86_400_000;

export function checkRemoval({ world, name, backups, volume }: Host, own: Cluster, removed: Backup): void {
  const { cluster, listed } = removed;
  world.states.add(cluster === own ? "backup expired" : "predecessor's backup expired");
  world.check(
    backups?.some((backup) => backup.cluster === own) === true,
    "last-backup-stays",
    `${name} removes its cluster's last backup`,
  );
  const isServing = world.leaders.some(({ data }) => data.cluster === cluster);
  const isPredecessor = own.recovery?.order.replaces.includes(cluster.id) === true;
  // A recovery from copies of the disks cannot know that the originals still run.
  world.check(
    cluster === own || (isPredecessor && (!isServing || world.faults.counts.copied > 0)),
    "others-backups-stay",
    `${name} removes a backup of cluster ${cluster.id}`,
  );
  const generation = own.recovery?.order.generation ?? 0;
  const isNeeded = volume.state.aborted.some(({ id }) => {
    const order = world.recoveries.get(id)?.order;
    return order?.source.backup === listed.name && order.generation > generation;
  });
  world.check(!isNeeded, "restore-source-stays", `${name} removes the source of its aborted restore`);
}

/** Called before a chain is removed. @param saved The backup that this machine has just taken. */
export function checkChainRemoval(
  host: Host,
  { start, upload, isRunning }: Chain,
  saved: ListedBackup,
): void {
  const { world, name, backups = [], volume } = host;
  const check = (isAllowed: boolean, owner: string): void =>
    world.check(isAllowed, "needed-chains-stay", `${name} removes the chain of ${owner}`);
  world.states.add("chain expired");
  const isOld = saved.time - start.time > CHAIN_KEPT_MS;
  check(isOld || !upload.isUnderWay || !isRunning, "a backup that is being uploaded");
  const listed = backups.find((backup) => backup === upload.backup)?.listed;
  if (listed === undefined) return;
  check(isOld, `the recent ${listed.name}`);
  check(listed.clusterId === saved.clusterId, `another cluster's ${listed.name}`);
  const isHeld = volume.state.heldBackups?.some(
    (held) => held.name === listed.name && held.generation > saved.generation,
  );
  check(isHeld !== true, `the held ${listed.name}`);
}

/** Called when retention has run without a failure. */
export function checkChainsExpire(
  { world, name }: Host,
  folder: PieceFolder,
  { saved, kept, removed }: PrunedBackups<ListedBackup>,
  heldNames: readonly string[],
): void {
  const own = kept.filter(({ clusterId }) => clusterId === saved.clusterId);
  for (const { start } of new Set([...folder.pieces.values()].map(({ chain }) => chain))) {
    // Two backups from the same second share their pieces.
    const isOwner = ({ clusterId, time }: ListedBackup): boolean =>
      clusterId === start.clusterId && time === start.time;
    const isOld = saved.time - start.time > CHAIN_KEPT_MS;
    const isUnneeded = (backup: ListedBackup): boolean =>
      isOld && own.indexOf(backup) >= 2 && !heldNames.includes(backup.name);
    const owners = kept.filter(isOwner);
    const hasExpired = owners.length === 0 ? isOld || removed.some(isOwner) : owners.every(isUnneeded);
    world.check(!hasExpired, "expired-chains-go", `${name} keeps the expired chain of ${start.time}`);
  }
}

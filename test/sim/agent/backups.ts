/** The backups in a shared bucket or beside each machine, and the real schedule that takes them. */
import { BackupError } from "#agent/backup/backup-error.ts";
import { type BackupInfo, newestFirst } from "#agent/backup/backup-info.ts";
import type { BackupResults } from "#agent/backup/backup-results.ts";
import { type BackupPort, BackupSchedule } from "#agent/backup/backup-schedule.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import type { AgentContext } from "#agent/state/agent-context.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { checkBackup, checkBackupFailure } from "./checkers/backups-are-regular.ts";
import type { Cluster } from "./etcd/cluster.ts";
import type { Entry } from "./etcd/log.ts";
import type { Host } from "./host.ts";
import type { Process } from "./process.ts";

export interface Backup {
  readonly listed: ListedBackup;
  readonly cluster: Cluster;
  readonly last: Entry;
  isDamaged: boolean;
}

/** @returns undefined without `--backup-to`. */
export function listVisible(host: Host): readonly Backup[] | undefined {
  return host.has("backupsHidden") ? host.backups?.slice(0, 1) : host.backups;
}

/** @throws BackupError */
export function storeBackup(
  host: Host,
  cluster: Cluster,
  last: Entry,
  { generation, revision, time }: Pick<BackupInfo, "generation" | "revision" | "time">,
): void {
  const { world } = host;
  if (host.has("bucketReadOnly") || world.strikes("failedUpload", 250))
    throw new BackupError("store a backup", "s3://private denies it");
  const { term, index } = last;
  const listed = {
    name: `backup-${world.createId()}`,
    time,
    clusterId: cluster.id,
    generation,
    revision,
    lastEntry: { term, index },
    bytes: 35e6,
  };
  host.backups?.push({ listed, cluster, last, isDamaged: false });
  host.note(`backs up ${cluster.id} at ${generation}/${term}/${index}`);
  world.states.add("backup taken");
}

export async function keepBackingUp(
  host: Host,
  process: Process,
  context: AgentContext,
  results: BackupResults,
  signal: AbortSignal,
): Promise<void> {
  const { world, member, name } = host;
  if (host.backups === undefined || member === undefined) return;
  const { cluster } = member.data;
  const { date, sleep } = process.clock(signal);
  let hasFailed = false;
  const port: BackupPort = {
    date,
    list: () => Promise.resolve((listVisible(host) ?? []).map(({ listed }) => listed).toSorted(newestFirst)),
    async inTurn(work) {
      await sleep(world.random.between(1, 300));
      const generation = context.generation();
      if (generation === undefined || !member.leader?.confirm())
        throw new EnvironmentError("cluster_unavailable", "no leader");
      if (cluster.backupTurn?.isAlive) {
        world.states.add("backup turn contended");
        return false;
      }
      cluster.backupTurn = process;
      const last = cluster.committed;
      const save = async (info: BackupInfo): Promise<void> => {
        checkBackup(host, info, listVisible(host) ?? []);
        await sleep(world.random.between(100, 1000));
        hasFailed = true;
        host.writeDurably(process, () => storeBackup(host, cluster, last, info));
        hasFailed = false;
      };
      const position = { clusterId: cluster.id, generation, revision: last.revision, lastEntry: last };
      await work({ position: () => Promise.resolve(position), save }).finally(
        () => (cluster.backupTurn = undefined),
      );
      return true;
    },
  };
  const schedule = new BackupSchedule({
    name,
    clusterId: cluster.id,
    intervalMs: world.settings.backupIntervalMs,
    results,
    onFailure: ({ message }) => host.note(message),
  });
  for (;;) {
    hasFailed = false;
    const pauseMs = await schedule.step(port);
    if (hasFailed) checkBackupFailure(host, results.mergedWith({}, date()));
    await sleep(pauseMs);
  }
}

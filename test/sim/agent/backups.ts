/** The backups in a shared bucket or beside each machine, and the real schedule and retention that keep them. */

import type { AgentContext, ChainIo } from "#agent/agent-context.ts";
import { type BackupInfo, compareNewestFirst } from "#agent/rules/backups/backup-info.ts";
import { type BackupIo, selectRelevant } from "#agent/rules/backups/backup-schedule.ts";
import { BackupError } from "#agent/rules/backups/backup-status.ts";
import { selectExpired } from "#agent/rules/backups/retention.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { checkBackup, checkBackupFailure } from "./checkers/backups-are-regular.ts";
import { checkRemoval } from "./checkers/retention-is-safe.ts";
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

/** Returns the backups that this machine can see, or undefined without `--backup-to`. */
export function listVisible(host: Host): readonly Backup[] | undefined {
  return host.has("backupsHidden") ? host.backups?.slice(0, 1) : host.backups;
}

/**
 * Stores a backup and returns its listing. If the process has crashed, the backup is returned but not stored.
 * @throws BackupError if the upload fails.
 */
export function storeBackup(
  host: Host,
  write: (change: () => void) => void,
  { cluster, last }: Pick<Backup, "cluster" | "last">,
  { generation, revision, time }: Pick<BackupInfo, "generation" | "revision" | "time">,
): ListedBackup {
  const { world } = host;
  if (host.has("bucketReadOnly") || world.shouldInject("failedUpload", 250))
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
  write(() => {
    host.backups?.push({ listed, cluster, last, isDamaged: false });
    world.storedBackups.set(listed.name, last);
    host.note(`backs up ${cluster.id} at ${generation}/${term}/${index}`);
    world.states.add("backup taken");
  });
  return listed;
}

export async function keepBackingUp(
  host: Host,
  process: Process,
  context: AgentContext,
  signal: AbortSignal,
): Promise<void> {
  const { world, member } = host;
  if (member === undefined) return;
  const { cluster } = member.data;
  const { sleep } = process.clock(signal);
  const listAll = (): ListedBackup[] =>
    (listVisible(host) ?? []).map(({ listed }) => listed).toSorted(compareNewestFirst);
  const port: BackupIo & ChainIo = {
    record: () => Promise.reject(new Error("continuous backup is off")),
    list: () => Promise.resolve(selectRelevant(listAll(), cluster.id)),
    async inTurn(work, isLate) {
      await sleep(world.random.between(1, 300));
      const generation = context.generation();
      if (generation === undefined || !member.leader?.confirm())
        throw new EnvironmentError("cluster_unavailable", "no leader");
      const hasTurn = cluster.backupTurn?.isAlive !== true;
      if (!hasTurn && !isLate) {
        world.states.add("backup turn contended");
        return undefined;
      }
      if (hasTurn) cluster.backupTurn = process;
      const last = cluster.committed;
      const save = async (info: BackupInfo): Promise<ListedBackup> => {
        const isRequested = (host.agent?.backupRequests.size ?? 0) > 0;
        if (!isRequested && hasTurn) checkBackup(host, info, listVisible(host) ?? []);
        do await sleep(world.random.between(100, 1000));
        while (host.has("bucketHangs"));
        try {
          return storeBackup(host, (change) => host.writeDurably(process, change), { cluster, last }, info);
        } catch (error) {
          if (!isRequested) process.after(1, () => signal.aborted || checkBackupFailure(host, context));
          throw error;
        }
      };
      const position = { clusterId: cluster.id, generation, revision: last.revision, lastEntry: last };
      return work({ position: () => Promise.resolve(position), save }).finally(() => {
        if (hasTurn) cluster.backupTurn = undefined;
      });
    },
    async prune(saved) {
      if (host.backupKeep === "all") return;
      const facts = await context.backups.readRetentionFacts();
      signal.throwIfAborted();
      const listed = listAll();
      if (!process.isAlive || !listed.includes(saved)) return;
      for (const expired of selectExpired(listed, saved, host.backupKeep, facts)) {
        if (host.has("bucketKeepsAll"))
          throw new BackupError("remove an old backup", "s3://private denies it");
        const at = host.backups?.findIndex((backup) => backup.listed === expired) ?? -1;
        for (const removed of host.backups?.splice(at, 1) ?? []) checkRemoval(host, cluster, removed);
      }
    },
  };
  const intervalMs = world.settings.backupIntervalMs;
  await context.backups.run(
    port,
    { clusterId: cluster.id, memberId: member.id, intervalMs, pieceIntervalMs: 0 },
    signal,
  );
}

/** The backups in a shared bucket or beside each machine, and the real schedule, chains and retention that keep them. */

import type { AgentContext, ChainIo } from "#agent/agent-context.ts";
import { MachineBackups } from "#agent/backup/machine-backups.ts";
import { type BackupInfo, compareNewestFirst } from "#agent/rules/backups/backup-info.ts";
import { type BackupIo, type BackupTurn, selectRelevant } from "#agent/rules/backups/backup-schedule.ts";
import { BackupError } from "#agent/rules/backups/backup-status.ts";
import { type RetentionFacts, selectExpired } from "#agent/rules/backups/retention.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { assert, must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { checkBackupFailure, OBSERVE_MS, ScheduleChecker } from "./checkers/backups-are-regular.ts";
import { checkLag } from "./checkers/chains-continue.ts";
import { checkChainRemoval, checkChainsExpire, checkRemoval } from "./checkers/retention-is-safe.ts";
import type { Cluster } from "./etcd/cluster.ts";
import type { Entry } from "./etcd/log.ts";
import type { Host } from "./host.ts";
import type { Piece } from "./pieces.ts";
import type { Process } from "./process.ts";
import { Chain, type Upload } from "./record-chain.ts";

export interface Backup {
  readonly listed: ListedBackup;
  readonly cluster: Cluster;
  readonly last: Entry;
  readonly storedAtMs: number;
  isDamaged: boolean;
}

/**
 * Stores a backup and returns it. If the process has crashed, the backup is returned but not stored.
 * @throws BackupError if the upload fails.
 */
export function storeBackup(
  host: Host,
  write: (change: () => void) => void,
  { cluster, last }: Pick<Backup, "cluster" | "last">,
  { generation, revision, time, isOfStoppedMember }: Omit<BackupInfo, "clusterId" | "lastEntry">,
): Backup {
  const { world, backups = [] } = host;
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
    isOfStoppedMember,
    bytes: 35e6,
  };
  const backup = { listed, cluster, last, storedAtMs: world.time.now, isDamaged: false };
  write(() => {
    backups.push(backup);
    world.getPieces(backups).noteStored(cluster.id, last.revision);
    world.storedBackups.set(listed.name, last);
    host.note(`backs up ${cluster.id} at ${generation}/${term}/${index}`);
    world.states.add("backup taken");
  });
  return backup;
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
  const { sleep, date } = process.clock(signal);
  const checker = new ScheduleChecker(member);
  let upload: Upload | undefined;

  const save = async (info: BackupInfo, onSnapshot: (time: number) => void, before: number) => {
    await sleep(world.random.between(1, 200));
    const { committed: last, authRevision: saved } = cluster;
    const time = roundUpToSecond(date());
    const own: Upload = {
      destination: host.backups ?? [],
      authRevisions: { before, saved },
      isUnderWay: true,
    };
    upload = own;
    try {
      onSnapshot(time);
      await sleep(time - date());
      do await sleep(world.random.between(100, 1000));
      while (host.has("bucketHangs") || host.has("backupIsSlow"));
      const write = (change: () => void): void => host.writeDurably(process, change);
      own.backup = storeBackup(host, write, { cluster, last }, { ...info, time, revision: last.revision });
      return own.backup.listed;
    } finally {
      own.isUnderWay = false;
    }
  };

  const port: BackupIo & ChainIo = {
    record(start, onProgress, scope) {
      const owner = { member, process, upload: must(upload, () => "a chain starts without a snapshot") };
      const chain = new Chain(owner, start, onProgress, scope);
      world.addChain(chain);
      host.note(`starts a chain at revision ${start.revision}`);
      return chain.run();
    },
    list: () => Promise.resolve(selectRelevant(listNewestFirst(host), cluster.id)),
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
      const { committed: last, authRevision } = cluster;
      const position = { clusterId: cluster.id, generation, revision: last.revision, lastEntry: last };
      const visible = [...(host.visibleBackups ?? [])];
      const turn: BackupTurn = {
        position: () => Promise.resolve(position),
        async save(info, onSnapshot) {
          const isRequested = (host.agent?.backupRequests.size ?? 0) > 0;
          const isRepair = !isRequested && hasTurn && checker.checkBackup(info, visible);
          try {
            const saved = await save(info, onSnapshot, authRevision);
            if (isRepair) checker.noteRepair();
            return saved;
          } catch (error) {
            if (!isRequested) process.after(1, () => signal.aborted || checkBackupFailure(host, context));
            throw error;
          }
        },
      };
      return work(turn).finally(() => {
        if (hasTurn) cluster.backupTurn = undefined;
      });
    },
    async prune(saved) {
      if (host.backupKeep === "all") return;
      const facts = await context.backups.readRetentionFacts();
      signal.throwIfAborted();
      if (process.isAlive) await prune(host, cluster, saved, facts);
    },
  };

  const { backups } = context;
  assert(backups instanceof MachineBackups, () => "the simulator needs the status of the real backups");
  const readPieceStatus = () => backups.describe(cluster.id, date()).pieces;
  host.readPieceStatus = readPieceStatus;
  const keepChecking = (): void => {
    const status = signal.aborted ? undefined : readPieceStatus();
    if (status === undefined) return;
    checkLag(member, status);
    checker.observe();
    process.after(OBSERVE_MS, keepChecking);
  };
  process.after(OBSERVE_MS, keepChecking);
  const { backupIntervalMs: intervalMs, pieceIntervalMs } = world.settings;
  await backups.run(
    port,
    { clusterId: cluster.id, memberId: member.id, intervalMs, pieceIntervalMs },
    signal,
  );
}

/** Returns the time with which a backup is listed. No write in the backup is later than that. */
export function roundUpToSecond(time: number): number {
  return Math.ceil(time / 1000) * 1000;
}

function listNewestFirst(host: Host): ListedBackup[] {
  return (host.visibleBackups ?? []).map(({ listed }) => listed).toSorted(compareNewestFirst);
}

/** The counterpart of the job `pruneBackups`. */
async function prune(
  host: Host,
  cluster: Cluster,
  saved: ListedBackup,
  facts: RetentionFacts,
): Promise<void> {
  const { world, backups = [] } = host;
  const listed = listNewestFirst(host);
  if (!listed.includes(saved)) return;
  const removed = selectExpired(listed, saved, host.backupKeep, facts);
  for (const expired of removed) {
    if (host.has("bucketKeepsAll")) throw new BackupError("remove an old backup", "s3://private denies it");
    const at = backups.findIndex((backup) => backup.listed === expired);
    for (const backup of backups.splice(at, 1)) checkRemoval(host, cluster, backup);
  }
  const folder = world.getPieces(backups);
  const remove = (pieces: readonly Piece[]): void => {
    if (host.has("bucketKeepsAll")) throw new Error("access is denied");
    for (const { chain } of pieces.slice(0, 1)) checkChainRemoval(host, chain, saved);
    for (const { name } of pieces) folder.pieces.delete(name);
  };
  const pruned = { saved, removed, kept: listed.filter((backup) => !removed.includes(backup)) };
  await folder.open({ remove }).prune(pruned, facts.heldNames);
  checkChainsExpire(host, folder, pruned, facts.heldNames);
}

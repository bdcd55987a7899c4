/** The backups in a shared bucket or beside each machine, and the real schedule, chains and retention that keep them. */

import { listBackups, pruneBackups } from "#agent/backup/jobs/backup-jobs.ts";
import { MachineBackups } from "#agent/backup/machine-backups.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import type { AgentContext, BackupMember, BackupWorker } from "#agent/state/agent-context.ts";
import { BackupError } from "#backup/backup-error.ts";
import { createEncryptedFormat } from "#backup/backup-format.ts";
import { type BackupInfo, compareNewestFirst } from "#backup/backup-info.ts";
import type { PruneOrder } from "#backup/retention.ts";
import { assert, must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { checkBackupFailure, OBSERVE_MS, ScheduleChecker } from "./checkers/backups-are-regular.ts";
import { checkLag } from "./checkers/chains-continue.ts";
import { checkChainRemoval, checkChainsExpire, checkRemoval } from "./checkers/retention-is-safe.ts";
import { checkRevisions } from "./checkers/revisions-have-no-holes.ts";
import type { Cluster } from "./etcd/cluster.ts";
import type { Entry } from "./etcd/log.ts";
import type { Host } from "./host.ts";
import { KEYS, LOCATION, type Piece } from "./pieces.ts";
import type { Process } from "./process.ts";
import { Chain, type Upload } from "./record-chain.ts";

const FORMAT = createEncryptedFormat(KEYS);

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
    throw new BackupError("store a backup", `${LOCATION} denies it`);
  const { term, index } = last;
  const info = {
    time,
    clusterId: cluster.id,
    generation,
    revision,
    lastEntry: { term, index },
    isOfStoppedMember,
  };
  const listed = { ...info, name: FORMAT.formatName(info), bytes: 35e6 };
  // Two backups of one state within a second get the same name, so the second overwrites the first.
  const overwritten = backups.find((each) => each.listed.name === listed.name);
  const backup = overwritten ?? { listed, cluster, last, storedAtMs: world.time.now, isDamaged: false };
  write(() => {
    backup.isDamaged = false;
    if (overwritten === undefined) backups.push(backup);
    world.getPieces(backups).noteStored(cluster.id, last.revision);
    world.storedBackups.set(listed.name, last);
    host.note(`backs up ${cluster.id} at ${generation}/${term}/${index}`);
    world.states.add("backup taken");
  });
  return backup;
}

/** Runs the agent's backups with a simulated member and destination. */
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
  /** The backups that the machine could see when it last asked for the turn. */
  let visible: readonly Backup[] = [];

  const save = async (info: BackupInfo, onSnapshot: (time: number) => void) => {
    const before = cluster.authRevision;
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
      if (process.isAlive) await checkRevisions(world, own.destination, own.backup);
      return own.backup.listed;
    } finally {
      own.isUnderWay = false;
    }
  };

  const connection: BackupMember = {
    takeTurn() {
      if (cluster.backupTurn?.isAlive) {
        world.states.add("backup turn contended");
        return Promise.resolve(undefined);
      }
      cluster.backupTurn = process;
      return Promise.resolve(() => {
        cluster.backupTurn = undefined;
        return Promise.resolve();
      });
    },
    readHead: () => Promise.resolve(cluster.committed),
  };

  const worker: BackupWorker = {
    record(start, onProgress, { finish, kill }) {
      const owner = { member, process, upload: must(upload, () => "a chain starts without a snapshot") };
      const chain = new Chain(owner, start, onProgress, kill);
      world.addChain(chain);
      host.note(`starts a chain at revision ${start.revision}`);
      return chain.run(finish);
    },
    async withMember(work) {
      await sleep(world.random.between(1, 300));
      if (!member.leader?.confirm()) throw new EnvironmentError("cluster_unavailable", "no leader");
      visible = [...(host.visibleBackups ?? [])];
      return work(connection);
    },
    list(query) {
      const access = world.getPieces(host.backups ?? []).open({ backups: host.visibleBackups });
      return listBackups({ ...access, ...query });
    },
    async save(info, onSnapshot) {
      world.check(
        !context.isDefragmenting,
        "backup-runs-alone",
        `${host.name} starts a backup during its defragmentation`,
      );
      const isRequested = (host.agent?.backupRequests.size ?? 0) > 0;
      const isRepair = !isRequested && cluster.backupTurn === process && checker.checkBackup(info, visible);
      try {
        const saved = await save(info, onSnapshot);
        if (isRepair) checker.noteRepair();
        return saved;
      } catch (error) {
        if (!isRequested) process.after(1, () => signal.aborted || checkBackupFailure(host, context));
        throw error;
      }
    },
    async prune(order) {
      signal.throwIfAborted();
      if (process.isAlive) await prune(host, cluster, order);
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
  const settings = { to: LOCATION, intervalMs, pieceIntervalMs, keep: host.backupKeep };
  await backups.run(worker, { clusterId: cluster.id, memberId: member.id, ...settings }, signal);
}

/** Returns the time with which a backup is listed. No write in the backup is later than that. */
function roundUpToSecond(time: number): number {
  return Math.ceil(time / 1000) * 1000;
}

/** Runs the real job, and checks what it removes and what it leaves. */
async function prune(host: Host, cluster: Cluster, order: PruneOrder): Promise<void> {
  const { world, backups = [], visibleBackups = [] } = host;
  const folder = world.getPieces(backups);
  const before = visibleBackups.map(({ listed }) => listed).toSorted(compareNewestFirst);
  const saved = before.find(({ name }) => name === order.saved);
  const removed: ListedBackup[] = [];
  const checkAccess = (): void => {
    world.check(saved !== undefined, "last-backup-stays", `${host.name} prunes without its new backup`);
    if (host.has("bucketKeepsAll")) throw new Error("access is denied");
  };
  const removeBackup = (name: string): void => {
    checkAccess();
    const backup = backups.find(({ listed }) => listed.name === name);
    if (backup === undefined) return;
    backups.splice(backups.indexOf(backup), 1);
    removed.push(backup.listed);
    checkRemoval(host, cluster, backup);
  };
  const removeChain = (pieces: readonly Piece[]): void => {
    checkAccess();
    const [first] = pieces;
    if (first !== undefined && saved !== undefined) checkChainRemoval(host, first.chain, saved);
    for (const { name } of pieces) folder.pieces.delete(name);
  };
  await pruneBackups({ ...folder.open({ backups: visibleBackups, removeBackup, removeChain }), ...order });
  const kept = before.filter((backup) => !removed.includes(backup));
  if (saved !== undefined) checkChainsExpire(host, folder, { saved, kept, removed }, order.facts.heldNames);
}

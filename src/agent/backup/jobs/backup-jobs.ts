/**
 * The jobs that store, list, download and remove backups and their pieces. Those that read never write to the location,
 * because it may be another cluster's.
 */

import { rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { moveDurably } from "#agent/member/data/move-data-aside.ts";
import { checkSnapshot, type DatabaseScan } from "#agent/member/data/scan-database.ts";
import { createOwnConnector } from "#agent/member/own-connector.ts";
import type { AgentSettings } from "#agent/member/settings/agent-settings.ts";
import type { PieceQuery } from "#agent/rules/agent-api.ts";
import { selectRelevant } from "#agent/rules/backups/backup-schedule.ts";
import type { ChainProgress, ChainStart } from "#agent/rules/backups/pieces.ts";
import type { ListedBackup, MemberIds } from "#agent/rules/machine-status.ts";
import type { AppliedPieces } from "#agent/rules/recovery/recovery-request.ts";
import { createAbortableClock, withConnection } from "#agent/system/abort.ts";
import type { BackupInfo } from "#backup/backup-info.ts";
import { type BackupStoreAccess, openStore } from "#backup/backup-store.ts";
import type { PruneOrder } from "#backup/retention.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { hasCode, RefusedError, toProblem } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { readFileChunks } from "#lib/files/read-file-chunks.ts";
import { toTemporaryPath } from "#lib/files/write-file.ts";
import { useNameServers } from "#lib/resolver.ts";
import { type AppliedLeases, applyPieces } from "../pieces/apply-pieces.ts";
import { PieceStore } from "../pieces/piece-store.ts";
import { ChainRecorder, RESPONSE_BYTES_MAX } from "../pieces/record-chain.ts";
import { explainSnapshotError, listSharedDisks, readClusterHead, saveSnapshot } from "../save-snapshot.ts";

export interface RunningBackupInput extends BackupStoreAccess {
  readonly settings: AgentSettings;
  readonly identity: MemberIds;
  /**
   * The cluster's position, from a linearizable read just before the job. The job takes the log index from the
   * snapshot, and also the revision if the snapshot's is higher.
   */
  readonly info: BackupInfo;
  /** The caller removes this folder, because the job's process may be killed. */
  readonly workFolder: string;
}

/** A signal that never aborts. The agent cancels a job by ending its process. */
const NEVER = new AbortController().signal;

/**
 * Takes and stores the backup, without removing any older one.
 * @param onSnapshot See `BackupTurn.save`.
 * @throws BackupError
 */
export async function backUpRunning(
  input: RunningBackupInput,
  onSnapshot: (time: number) => void,
): Promise<ListedBackup> {
  const { info, settings, workFolder } = input;
  useNameServers(settings.nameServers);
  const file = join(workFolder, "snapshot.db");
  let { time } = info;
  const onStart = (): void => {
    // Round up to a second, so that no write in the backup is later than the time with which it is listed.
    time = Math.ceil(Date.now() / 1000) * 1000;
    onSnapshot(time);
  };
  const snapshot = await takeSnapshot(input, file, onStart).catch((error: unknown) => {
    throw explainSnapshotError(error);
  });
  const revision = Math.max(info.revision, snapshot.revision);
  const lastEntry = { term: info.lastEntry.term, index: snapshot.index };
  const stop = new AbortController();
  const store = await openStore(input, stop.signal);
  // A bucket keeps the parts of an unfinished upload, so abort it before this process ends.
  if (input.location.startsWith("s3://"))
    for (const signal of ["SIGTERM", "SIGINT"])
      process.on(signal, () => stop.abort(new Error("the process was told to stop")));
  // Do not let a backup appear before its time, because a restore to the present would pass it over.
  await sleep(Math.min(Math.max(0, time - Date.now()), 1000));
  const uncompressedBytes = statSync(file).size;
  return store.add({ ...info, time, revision, lastEntry, uncompressedBytes }, readFileChunks(file));
}

export async function takeSnapshot(
  input: Omit<RunningBackupInput, "info">,
  file: string,
  onStart: () => void,
): Promise<DatabaseScan> {
  const { settings, location, workFolder } = input;
  makeDirectory(workFolder);
  const disks = listSharedDisks(settings.member, file, location);
  const member = await connectToAnyUrl(input);
  return withConnection(member, NEVER, async () => {
    // A stream does not log in by itself, so make an ordinary call first.
    await readClusterHead(member);
    return saveSnapshot(member, file, disks, NEVER, onStart);
  });
}

async function connectToAnyUrl({
  settings,
  identity,
}: Omit<RunningBackupInput, "info">): Promise<MemberConnection> {
  const connect = createOwnConnector(settings, identity, NEVER);
  for (let left = settings.member.advertiseClientUrls.length; ; left -= 1) {
    try {
      return await connect();
    } catch (error) {
      if (left <= 1) throw error;
    }
  }
}

export interface ChainInput extends Pick<RunningBackupInput, "location" | "keys" | "settings" | "identity"> {
  readonly start: ChainStart;
}

/** Stores the pieces of one backup, until the agent ends the job. @throws BackupError if the chain cannot go on. */
export async function recordChain(
  input: ChainInput,
  onProgress: (progress: ChainProgress) => void,
): Promise<never> {
  const { settings, identity, start } = input;
  useNameServers(settings.nameServers);
  const connect = createOwnConnector(settings, identity, NEVER, RESPONSE_BYTES_MAX);
  const store = await PieceStore.open(input);
  const recorder = new ChainRecorder(
    { connect, store, clock: createAbortableClock(NEVER), onProgress },
    start,
  );
  // The agent sends SIGTERM, and a terminal sends Ctrl-C to all of the agent's processes.
  for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, () => void recorder.finish());
  return recorder.run();
}

/** Removes a cluster's expired backups and pieces. @throws BackupError */
export async function pruneBackups(input: BackupStoreAccess & PruneOrder): Promise<void> {
  const store = await openStore(input);
  const pruned = await store.prune(input.saved, input.keep, input.facts);
  if (pruned === undefined) return;
  const pieces = await PieceStore.open(input);
  await pieces.prune(pruned, input.facts.heldNames);
}

interface ListInput extends BackupStoreAccess {
  readonly limit?: number;
  /** Selects the backups that this cluster's schedule depends on. */
  readonly clusterId?: string;
  readonly pieces?: PieceQuery | undefined;
}

/** Returns the newest `limit` backups, newest first. @throws BackupError */
export async function listBackups(input: ListInput): Promise<ListedBackup[]> {
  const { limit, clusterId, pieces } = input;
  const store = await openStore(input);
  const listed = await store.list();
  const backups = (clusterId === undefined ? listed : selectRelevant(listed, clusterId)).slice(0, limit);
  return pieces === undefined ? backups : (await PieceStore.open(input)).addReach(backups, pieces);
}

interface FetchInput extends BackupStoreAccess {
  readonly name: string;
  readonly file: string;
  /** Without it, no piece is applied. */
  readonly reach?: AppliedPieces | undefined;
  /** See `PieceApplication`. */
  readonly keepsHistory?: boolean;
}

/**
 * Downloads a backup, reads all its keys, and applies its pieces. `file` only appears if all of that succeeds.
 * @throws BackupError; RefusedError backup_damaged, backup_missing
 */
export async function fetchBackup(input: FetchInput): Promise<AppliedLeases> {
  const { name, file, reach, keepsHistory = true } = input;
  const store = await openStore(input);
  const from = toTemporaryPath(file);
  try {
    const backup = await store.download(name, from);
    await checkBackup(name, from);
    if (reach === undefined) {
      moveDurably(from, file);
      return { guessedLeases: 0 };
    }
    return await applyPieces(await PieceStore.open(input), {
      backup,
      from,
      to: file,
      revision: reach.revision,
      keepsHistory,
    });
  } finally {
    rmSync(from, { force: true });
  }
}

async function checkBackup(name: string, file: string): Promise<void> {
  try {
    await checkSnapshot(file);
  } catch (cause) {
    if (!hasCode(cause, "snapshot_hash") && !hasCode(cause, "backend_damaged")) throw cause;
    throw new RefusedError("backup_damaged", `backup ${name} is damaged: ${toProblem(cause).problem}`, {
      cause,
    });
  }
}

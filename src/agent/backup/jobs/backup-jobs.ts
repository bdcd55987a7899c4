/**
 * The jobs that store, list, download and remove backups. Those that read never write to the location, because it may
 * be another cluster's.
 */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { withConnection } from "#agent/abort.ts";
import { checkSnapshot, type DatabaseScan } from "#agent/member/data/database-file.ts";
import { createOwnConnector } from "#agent/member/own-connector.ts";
import type { AgentSettings } from "#agent/member/settings/agent-settings.ts";
import type { BackupInfo } from "#agent/rules/backups/backup-info.ts";
import { selectRelevant } from "#agent/rules/backups/backup-schedule.ts";
import type { RetentionFacts } from "#agent/rules/backups/retention.ts";
import type { ListedBackup, MemberIds } from "#agent/rules/machine-status.ts";
import { hasCode, RefusedError, toProblem } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { readFileChunks } from "#lib/files/read-file-chunks.ts";
import type { Retention } from "#lib/flags/retention-flag.ts";
import { useNameServers } from "#lib/resolver.ts";
import type { MemberConnection } from "#wire/etcd/member-connection.ts";
import { type BackupStoreAccess, openStore } from "../backup-store.ts";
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

/** A signal that never aborts. A job needs no other, because the agent cancels a job by killing its process. */
const NEVER = new AbortController().signal;

/** Takes and stores the backup, without removing any older one. @throws BackupError */
export async function backUpRunning(input: RunningBackupInput): Promise<ListedBackup> {
  const { info, settings, workFolder } = input;
  useNameServers(settings.nameServers);
  const file = join(workFolder, "snapshot.db");
  const snapshot = await takeSnapshot(input, file).catch((error: unknown) => {
    throw explainSnapshotError(error);
  });
  const revision = Math.max(info.revision, snapshot.revision);
  const lastEntry = { term: info.lastEntry.term, index: snapshot.index };
  const store = await openStore(input);
  return store.add({ ...info, revision, lastEntry }, readFileChunks(file));
}

async function takeSnapshot(input: RunningBackupInput, file: string): Promise<DatabaseScan> {
  const { settings, location, workFolder } = input;
  makeDirectory(workFolder);
  const disks = listSharedDisks(settings.member, file, location);
  const member = await connectToAnyUrl(input);
  return withConnection(member, NEVER, async () => {
    // A stream does not log in by itself, so make an ordinary call first.
    await readClusterHead(member);
    return saveSnapshot(member, file, disks, NEVER);
  });
}

async function connectToAnyUrl({ settings, identity }: RunningBackupInput): Promise<MemberConnection> {
  const connect = createOwnConnector(settings, identity, NEVER);
  for (let left = settings.member.advertiseClientUrls.length; ; left -= 1) {
    try {
      return await connect();
    } catch (error) {
      if (left <= 1) throw error;
    }
  }
}

interface PruneInput extends BackupStoreAccess {
  /** The name of the backup that this member has just taken. */
  readonly saved: string;
  readonly keep: Retention;
  readonly facts: RetentionFacts;
}

/** Removes a cluster's expired backups. @throws BackupError */
export async function pruneBackups(input: PruneInput): Promise<void> {
  const store = await openStore(input);
  await store.prune(input.saved, input.keep, input.facts);
}

/**
 * Returns the newest `limit` backups, newest first. With a `clusterId`, it only returns those that this cluster's
 * schedule depends on.
 * @throws BackupError
 */
export async function listBackups(
  input: BackupStoreAccess & { readonly limit: number; readonly clusterId?: string },
): Promise<ListedBackup[]> {
  const { limit, clusterId } = input;
  const store = await openStore(input);
  const listed = await store.list();
  return (clusterId === undefined ? listed : selectRelevant(listed, clusterId)).slice(0, limit);
}

/** Downloads a backup to `file`, and reads all its keys. @throws BackupError; RefusedError backup_damaged, backup_missing */
export async function fetchBackup(
  input: BackupStoreAccess & { readonly name: string; readonly file: string },
): Promise<void> {
  const { name, file } = input;
  const store = await openStore(input);
  await store.download(name, file);
  try {
    await checkSnapshot(file);
  } catch (cause) {
    rmSync(file);
    if (!hasCode(cause, "snapshot_hash") && !hasCode(cause, "backend_damaged")) throw cause;
    throw new RefusedError("backup_damaged", `backup ${name} is damaged: ${toProblem(cause).problem}`, {
      cause,
    });
  }
}

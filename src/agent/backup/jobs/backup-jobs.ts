/** The job that takes a running member's snapshot and stores it. */
import { join } from "node:path";
import type { DatabaseScan } from "#agent/member/data/scan-database.ts";
import { createOwnConnector } from "#agent/member/own-connector.ts";
import type { AgentSettings } from "#agent/member/settings/agent-settings.ts";
import type { BackupInfo } from "#agent/rules/backups/backup-info.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { withConnection } from "#agent/with-connection.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { readFileChunks } from "#lib/files/read-file-chunks.ts";
import { useNameServers } from "#lib/resolver.ts";
import type { MemberConnection, MemberIdentity } from "#wire/etcd/member-connection.ts";
import { explainSnapshotError } from "../explain-snapshot-error.ts";
import { type BackupStoreAccess, openStore } from "../open-store.ts";
import { readClusterHead } from "../read-cluster-head.ts";
import { listSharedDisks, saveSnapshot } from "../save-snapshot.ts";

export interface RunningBackupInput extends BackupStoreAccess {
  readonly settings: AgentSettings;
  readonly identity: MemberIdentity;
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

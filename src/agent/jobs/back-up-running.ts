/** The job that takes a running member's snapshot and stores it. */
import { join } from "node:path";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { readFileChunks } from "#lib/files/read-file-chunks.ts";
import { useNameServers } from "#lib/resolver.ts";
import type { MemberConnection, MemberIdentity } from "#wire/etcd/member-connection.ts";
import type { BackupInfo } from "../backup/backup-info.ts";
import { explainSnapshotError } from "../backup/explain-snapshot-error.ts";
import { type BackupStoreAccess, openStore } from "../backup/open-store.ts";
import { readClusterHead } from "../backup/read-cluster-head.ts";
import type { AgentSettings } from "../member/agent-settings.ts";
import { listSharedDisks, saveSnapshot } from "../member/data/save-snapshot.ts";
import type { DatabaseScan } from "../member/data/scan-database.ts";
import { createOwnConnector } from "../member/own-connector.ts";
import type { ListedBackup } from "../rules/machine-status.ts";
import { withConnection } from "../support/with-connection.ts";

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

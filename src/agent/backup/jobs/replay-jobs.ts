/** The job that backs up a stopped member before a restore, with every entry of its log. */
import { createHash } from "node:crypto";
import type { DataLocation } from "#agent/member/data/data-location.ts";
import { replayLog } from "#agent/member/data/replay-log.ts";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import { readMetadata } from "#etcd/wal/contents.ts";
import { readFileChunks } from "#lib/files/read-file-chunks.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { type BackupStoreAccess, openStore } from "../open-store.ts";

export interface StoppedBackupInput extends BackupStoreAccess {
  readonly data: DataLocation;
  readonly workFolder: string;
  /** The generation of the data's own cluster, so that every backup of the restored cluster counts as newer. */
  readonly generation: number;
  /** A revision that the cluster has committed. The backup may hold later ones too. */
  readonly revision: number;
}

/**
 * Stores the backup and returns its name. It removes no older backup, because the restore may be about to use the
 * oldest.
 */
export async function backUpStopped(input: StoppedBackupInput): Promise<string> {
  const { data, workFolder, generation, revision } = input;
  const store = await openStore(input);
  return replayLog(data, workFolder, (path, lastEntry) => {
    const clusterId = formatId(readMetadata(getDataPaths(data).wal).clusterId);
    const info = { time: Date.now(), clusterId, generation, revision, lastEntry };
    return store.save(info, readAsSnapshot(path), "all");
  });
}

/** A snapshot is the database, followed by its SHA-256. */
async function* readAsSnapshot(path: string): AsyncGenerator<Uint8Array> {
  const hash = createHash("sha256");
  for await (const chunk of readFileChunks(path)) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}

/** Finds the snapshot that a stopped member would start from. It only reads. */
import { readFileSync } from "node:fs";
import type { DataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { decodeSnapFile } from "#etcd-core/snap/snap-file.ts";
import { readValidMarks } from "#etcd-core/wal/wal.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import type { Snapshot } from "#raft/message.ts";

/**
 * Returns the newest snapshot that the log has recorded. Like a starting member, it skips damaged files, but it does
 * not rename them.
 */
export function findNewestSnapshot({ snapshots, wal }: DataPaths): Snapshot | undefined {
  const marks = readValidMarks(wal);
  for (const path of listFilesWithSuffix(".snap", snapshots).toSorted().toReversed()) {
    try {
      const snapshot = decodeSnapFile(readFileSync(path));
      if (marks.some(({ index, term }) => index === snapshot.index && term === snapshot.term))
        return snapshot;
    } catch {
      // Try the next older snapshot.
    }
  }
  return undefined;
}

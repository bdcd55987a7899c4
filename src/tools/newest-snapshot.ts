/** Finds the snapshot that a stopped member would start from. It only reads. */
import { readFileSync } from "node:fs";
import { filesEnding } from "#lib/files/files-ending.ts";
import type { DataPaths } from "#node/member/data/data-paths.ts";
import { decodeSnapFile } from "#node/storage/snap/snap-file.ts";
import { validMarks } from "#node/storage/wal/wal.ts";
import type { Snapshot } from "#raft/message.ts";

/** Skips damaged files as a start does, but without renaming them. */
export function newestSnapshot({ snapshots, wal }: DataPaths): Snapshot | undefined {
  const marks = validMarks(wal);
  for (const path of filesEnding(".snap", snapshots).toSorted().toReversed()) {
    try {
      const snapshot = decodeSnapFile(readFileSync(path));
      if (marks.some(({ index, term }) => index === snapshot.index && term === snapshot.term))
        return snapshot;
    } catch {
      // An older snapshot may do.
    }
  }
  return undefined;
}

/** Tells whether a member's files have changed, without reading them. */
import { statSync } from "node:fs";
import { dataPaths } from "#etcd/data-dir/data-paths.ts";
import { filesEnding } from "#lib/files/files-ending.ts";
import type { DataLocation } from "./data-location.ts";
import { onDisk } from "./on-disk.ts";

export interface DataStats {
  /** Changes with every write. It is empty if there are no files, or if their folders cannot be listed. */
  readonly fingerprint: string;
  /** The size of all files together. */
  readonly bytes: number;
}

/** @throws EnvironmentError data_dir */
export function statData(location: DataLocation): DataStats {
  const { wal, snapshots } = dataPaths(location);
  let fingerprint = "";
  let bytes = 0;
  for (const path of [...filesEnding(".wal", wal), ...filesEnding("", snapshots)]) {
    const stats = onDisk("read the member's data", () => statSync(path, { throwIfNoEntry: false }));
    // Skip shared memory and empty files: merely reading an SQLite database changes its `-shm` file, and creates an
    // empty `-wal` file.
    if (stats === undefined || stats.size === 0 || path.endsWith("-shm")) continue;
    fingerprint += `${path} ${stats.ino} ${stats.size} ${stats.mtimeMs}\n`;
    bytes += stats.size;
  }
  return { fingerprint, bytes };
}

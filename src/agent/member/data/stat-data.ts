/** Tells whether a member's files have changed, without reading them. */
import { statSync } from "node:fs";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import type { DataLocation } from "./data-location.ts";
import { withDiskErrors } from "./disk-errors.ts";

export interface DataStats {
  /** Changes with every write. It is empty if there are no files, or if their folders cannot be listed. */
  readonly fingerprint: string;
  /** The size of all files together. */
  readonly bytes: number;
}

/** @throws EnvironmentError data_dir */
export function statData(location: DataLocation): DataStats {
  const { wal, snapshots } = getDataPaths(location);
  let fingerprint = "";
  let bytes = 0;
  for (const path of [...listFilesWithSuffix(".wal", wal), ...listFilesWithSuffix("", snapshots)]) {
    const stats = withDiskErrors("read the member's data", () => statSync(path, { throwIfNoEntry: false }));
    // Skip shared memory and empty files: merely reading an SQLite database changes its `-shm` file, and creates an
    // empty `-wal` file.
    if (stats === undefined || stats.size === 0 || path.endsWith("-shm")) continue;
    fingerprint += `${path} ${stats.ino} ${stats.size} ${stats.mtimeMs}\n`;
    bytes += stats.size;
  }
  return { fingerprint, bytes };
}

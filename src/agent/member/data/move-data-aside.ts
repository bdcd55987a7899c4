/** Empties a member's data directory without deleting anything. */

import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";
import type { Logger } from "pino";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { type DataLocation, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { syncPath } from "#lib/files/sync-directory.ts";
import { listAside } from "./data-location.ts";

/**
 * Renames `member` to `aside-TIME-RANDOM/member`, and logs that. The new folder is itself a data directory. It stays
 * inside the old one, which is often a mount point. A separate WAL directory gets the folder's name as a suffix.
 * @returns the new folder.
 * @throws EnvironmentError data_dir_in_use if a member runs on the data; data_dir, data_dir_lock.
 */
export function moveDataAside(config: DataLocation, reason: string, logger: Pick<Logger, "warn">): string {
  const dataDir = resolve(config.dataDir);
  const { member } = getDataPaths({ ...config, dataDir });
  const wal = resolve(getDataPaths(config).wal);
  try {
    makeDirectory(member);
    using _lock = lockDataDir(dataDir, wal);
    const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, "");
    const folder = findUnfinished(config, wal) ?? mkdtempSync(join(dataDir, `aside-${time}-`));
    const isSeparate = !wal.startsWith(member + sep) && existsSync(wal);
    const walTo = isSeparate ? `${wal}.${basename(folder)}` : undefined;
    syncPath(dataDir);
    // Move the log first, in case we crash in between: a member does not start on a database without a log, but it
    // would start on a log alone.
    if (walTo !== undefined) moveDurably(wal, walTo);
    moveDurably(member, join(folder, "member"));
    logger.warn({ reason, to: folder, "wal-to": walTo }, "moved this member's data aside");
    return folder;
  } catch (cause) {
    if (cause instanceof EnvironmentError) throw cause;
    const message = `cannot move the data in ${dataDir} aside: ${getErrorMessage(cause)}`;
    throw new EnvironmentError("data_dir", message, { cause });
  }
}

/**
 * Like `moveDataAside`, but creates no folder for a machine without data.
 * @throws the errors of `moveDataAside`, or a system error.
 */
export function clearData(location: DataLocation, reason: string, logger: Pick<Logger, "warn">): void {
  const { member, snapshots, wal } = getDataPaths(location);
  const hasData = [snapshots, wal, join(member, "wal")].some((path) => existsSync(path));
  if (hasData) moveDataAside(location, reason, logger);
  // Without data, the folder holds only a lock or a registration mark.
  else rmSync(member, { recursive: true, force: true });
}

/** Finds the folder of a move that crashed after it had moved the log, so that the database ends up with its log. */
function findUnfinished(location: DataLocation, wal: string): string | undefined {
  if (existsSync(wal)) return undefined;
  return listAside(location)
    .filter((name) => existsSync(`${wal}.${name}`))
    .map((name) => resolve(location.dataDir, name))
    .findLast((folder) => !existsSync(join(folder, "member")));
}

/** Renames a file or a folder, and syncs both parent folders so that the rename survives a power failure. */
export function moveDurably(from: string, to: string): void {
  renameSync(from, to);
  for (const folder of new Set([dirname(to), dirname(from)])) syncPath(folder);
}

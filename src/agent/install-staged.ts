/** Replaces the member's data with the recovered cluster's data. */
import { existsSync } from "node:fs";
import { removeProxyFolder } from "#etcd/data-dir/data-dir.ts";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import type { Logger } from "#lib/log/logger.ts";
import { type DataLocation, locateStaged } from "./member/data/data-location.ts";
import { clearData, moveDurably } from "./member/data/move-data-aside.ts";

/**
 * Moves the staged data into place. It skips the steps that are already done, so calling it again after a crash
 * finishes the job.
 * @throws EnvironmentError, or a system error.
 */
export function installStaged(location: DataLocation, logger: Logger): void {
  const own = getDataPaths(location);
  const staged = getDataPaths(locateStaged(location));
  if (existsSync(staged.member)) {
    clearData(location, "a recovery or a restore has built a new cluster on this machine", logger);
    removeProxyFolder(location.dataDir);
    moveDurably(staged.member, own.member);
  }
  if (existsSync(staged.wal)) moveDurably(staged.wal, own.wal);
}

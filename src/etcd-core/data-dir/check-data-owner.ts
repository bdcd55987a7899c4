/** Checks before a start that the member's files do not belong to another user. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { checkOwner, checkOwnerForWriting, listMatchingPaths } from "#lib/files/check-owner.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { getDataPaths } from "./data-paths.ts";

/** @throws EnvironmentError data_dir, with the `chown` command that cures it. */
export function checkDataOwner(folders: Pick<NodeConfig, "dataDir" | "walDir">): void {
  const { dataDir, walDir } = folders;
  const { member, snapshots, wal } = getDataPaths(folders);
  const proxy = join(dataDir, "proxy");
  checkOwner(dataDir, [dataDir, proxy, member, snapshots, ...listMatchingPaths(snapshots, /^db$|\.sqlite$/)]);
  // A member appends only to the newest segment.
  checkOwner(walDir || dataDir, [wal, ...listMatchingPaths(wal, /\.wal$/).slice(-1)]);
  if (!existsSync(member) && !existsSync(proxy)) checkOwnerForWriting(dataDir);
}

/** The paths in a member's data directory, in etcd's layout (`server/storage/datadir`). */
import { join } from "node:path";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import type { NodeConfig } from "../config/node-config.ts";

export interface DataPaths {
  readonly member: string;
  readonly wal: string;
  /** `member/snap`, which also holds the v3 database. */
  readonly snapshots: string;
}

/** Returns the paths for a data directory. An empty `walDir` means `member/wal`. */
export function getDataPaths({ dataDir, walDir }: Pick<NodeConfig, "dataDir" | "walDir">): DataPaths {
  const member = join(dataDir, "member");
  return { member, wal: walDir === "" ? join(member, "wal") : walDir, snapshots: join(member, "snap") };
}

/** Creates a folder of a data directory, with its parents. @throws EnvironmentError data_dir */
export function makeDataFolder(folder: string): void {
  try {
    makeDirectory(folder);
  } catch (cause) {
    const message = `cannot create the data directory ${folder}: ${getErrorMessage(cause)}`;
    throw new EnvironmentError("data_dir", message, { cause });
  }
}

/** The paths in a member's data directory, in etcd's layout (`server/storage/datadir`). */
import { join, resolve } from "node:path";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";

export interface DataPaths {
  readonly member: string;
  readonly wal: string;
  /** `member/snap`, which also holds the v3 database. */
  readonly snapshots: string;
}

export function getDataPaths({ dataDir, walDir }: DataLocation): DataPaths {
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

/** A data directory. An empty `walDir` means `member/wal`. */
export interface DataLocation {
  readonly dataDir: string;
  readonly walDir: string;
}

/**
 * Returns the absolute path of the folder for the agent's own files, which stays in place when the member's data is
 * moved aside. Create the folder with `makeDirectory`, which gives it mode 0700.
 */
export function getAgentFolder(dataDir: string): string {
  return resolve(dataDir, "agent");
}

/** Returns the file that a running agent keeps open and locked. */
export function getAgentLockPath(dataDir: string): string {
  return resolve(getAgentFolder(dataDir), "lock");
}

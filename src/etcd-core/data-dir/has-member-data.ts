/** Finds out what a stopped member's data directory holds. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Member } from "#etcd-api/peers/member.ts";
import { decodeContext } from "#etcd-api/peers/member-json.ts";
import { EnvironmentError, getErrorMessage, hasCode } from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import { hasBboltData } from "../bbolt/reader.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { readFileConsistentIndex } from "../storage/consistent-index.ts";
import { type DatabaseFile, withDatabaseFile } from "../storage/database-file.ts";
import { findNewestGeneration, getGenerationPath } from "../storage/generations.ts";
import { walExists } from "../wal/wal.ts";
import { getDataPaths } from "./data-paths.ts";

/**
 * Whether the data directory holds a WAL, so that the member restarts without bootstrapping.
 * @throws EnvironmentError log_gone if it holds snapshots or a used database but no WAL. Starting would make the member
 * forget its votes, and etcd would serve the old database in its new cluster. It also throws the errors of
 * `readDatabases`.
 */
export function hasMemberData(config: Pick<NodeConfig, "dataDir" | "walDir">): boolean {
  const { wal, snapshots } = getDataPaths(config);
  if (walExists(wal)) return true;
  // An empty database does not count, because a first start creates it before the WAL.
  const isUsed =
    listFilesWithSuffix(".snap", snapshots).length > 0 ||
    readDatabases(snapshots).some(({ consistentIndex }) => consistentIndex > 0);
  if (!isUsed) return false;
  throw new EnvironmentError("log_gone", `${snapshots} contains a member's data, but ${wal} has no log`, {
    advice:
      "if the log is elsewhere, set " +
      "--wal-dir; if a restore was interrupted, restore again into an empty data directory; if the log is lost, " +
      "remove this member from the cluster and add it again with an empty data directory",
  });
}

interface DatabaseSummary {
  /** The index of the last applied entry. etcd 3.4 leaves it at 0 until the first v3 write. */
  readonly consistentIndex: number;
  /** The list may lag behind the log. */
  readonly members: readonly Member[];
}

/**
 * Returns a summary of each v3 database in a folder, whether etcd or a node wrote it.
 * @param folder `member/snap`. It has two databases only after an interrupted migration.
 * @throws EnvironmentError backend_damaged, or another code if a file cannot be read.
 */
export function readDatabases(folder: string): readonly DatabaseSummary[] {
  try {
    return listDatabases(folder).map((path) => withDatabaseFile(path, summarizeDatabase));
  } catch (cause) {
    if (cause instanceof EnvironmentError) throw cause;
    const code = hasCode(cause, "bbolt_damaged") ? "backend_damaged" : "data_dir";
    throw new EnvironmentError(code, `cannot use the database in ${folder}: ${getErrorMessage(cause)}`, {
      cause,
    });
  }
}

/** Returns the paths of a node's database and of etcd's, as far as they exist. */
export function listDatabases(folder: string): readonly string[] {
  const generation = existsSync(folder) ? findNewestGeneration(folder) : 0;
  const paths = generation > 0 ? [getGenerationPath(folder, generation)] : [];
  if (hasBboltData(join(folder, "db"))) paths.push(join(folder, "db"));
  return paths;
}

export function summarizeDatabase(file: DatabaseFile): DatabaseSummary {
  return {
    consistentIndex: readFileConsistentIndex(file),
    members: file.values("members").flatMap((value) => decodeContext(value)?.member ?? []),
  };
}

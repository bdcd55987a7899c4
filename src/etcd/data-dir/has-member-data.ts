import { EnvironmentError } from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { walExists } from "../wal/wal.ts";
import { getDataPaths } from "./data-paths.ts";
import { readDatabases } from "./read-databases.ts";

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

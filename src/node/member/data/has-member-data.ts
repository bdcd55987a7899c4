import { EnvironmentError } from "#lib/errors.ts";
import { filesEnding } from "#lib/files/files-ending.ts";
import type { NodeConfig } from "#node/config/node-config.ts";
import { walExists } from "#node/storage/wal/wal.ts";
import { dataPaths } from "./data-paths.ts";

/**
 * Whether the data directory holds a WAL, so that the member restarts without bootstrapping.
 * @throws EnvironmentError log_gone if it holds snapshots but no WAL. The member would forget its votes and its data.
 */
export function hasMemberData(config: Pick<NodeConfig, "dataDir" | "walDir">): boolean {
  const { wal, snapshots } = dataPaths(config);
  if (walExists(wal)) return true;
  if (filesEnding(".snap", snapshots).length === 0) return false;
  throw new EnvironmentError(
    "log_gone",
    `${snapshots} contains a member's snapshots, but ${wal} has no log; if the log is elsewhere, set ` +
      "--wal-dir; if it is lost, remove this member from the cluster and add it again with an " +
      "empty data directory",
  );
}

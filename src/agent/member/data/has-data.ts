/** Quick checks of a data directory, for a member without a join URL. */
import { existsSync, readdirSync } from "node:fs";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import { hasMemberData } from "#etcd/data-dir/has-member-data.ts";
import type { MemberSettings } from "../settings/agent-settings.ts";

type Folders = Pick<MemberSettings, "dataDir" | "walDir">;

/** Whether the member restarts from its log. @throws EnvironmentError log_gone if it has data but no log. */
export function hasData(folders: Folders): boolean {
  return hasMemberData(folders);
}

/** Whether a proxy has stored its cluster's peer URLs here, and so needs no discovery. */
export function hasProxyData({ dataDir }: Folders): boolean {
  return existsSync(`${dataDir}/proxy/cluster`);
}

/** Whether the member may have voted. etcd and the node both create their database before they can vote. */
export function mayHaveVoted(folders: Folders): boolean {
  const { snapshots } = getDataPaths(folders);
  return existsSync(snapshots) && readdirSync(snapshots).length > 0;
}

/** The paths in a member's data directory, in etcd's layout (`server/storage/datadir`). */
import { join } from "node:path";
import type { NodeConfig } from "#node/config/node-config.ts";

export interface DataPaths {
  readonly member: string;
  readonly wal: string;
  readonly snapshots: string;
}

export function dataPaths({ dataDir, walDir }: Pick<NodeConfig, "dataDir" | "walDir">): DataPaths {
  const member = join(dataDir, "member");
  return { member, wal: walDir === "" ? join(member, "wal") : walDir, snapshots: join(member, "snap") };
}

/** The public API: everything that `import … from "quorate"` offers. docs/reference/api.md describes it. */
import "./lib/require-node.ts";
import { warnIfStale } from "./lib/files/warn-if-stale.ts";

export type * from "#discovery-api/client/client-types.ts";
export { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
export type {
  PurgeCount,
  StorageUse,
  TokenDetails,
  TokenSummary,
} from "#discovery-api/messages/admin-api.ts";
export type { SyncRequest, SyncResult } from "#discovery-api/messages/sync.ts";
export type {
  ListChange,
  MemberChange,
  SettingsChange,
  TokenStatus,
} from "#discovery-api/messages/token-status.ts";
export {
  type Cluster,
  type ClusterMember,
  type ClusterOptions,
  startCluster,
} from "#local-cluster/start-cluster.ts";
export { type Service, type ServiceOptions, startService } from "#local-cluster/start-service.ts";
export { EnvironmentError, RefusedError } from "./lib/errors.ts";

warnIfStale();

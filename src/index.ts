/** The public API: everything that `import … from "quorate"` offers. docs/reference/api.md describes it. */
import { warnIfStale } from "./lib/files/warn-if-stale.ts";

export {
  type Cluster,
  type ClusterMember,
  type ClusterOptions,
  startCluster,
} from "#local-cluster/start-cluster.ts";
export { type Service, type ServiceOptions, startService } from "#local-cluster/start-service.ts";
export type * from "./client/client-types.ts";
export { DiscoveryClient } from "./client/discovery-client.ts";
export { EnvironmentError, RefusedError } from "./lib/errors.ts";
export type { PurgeCount, StorageUse, TokenDetails, TokenSummary } from "./wire/discovery/admin-api.ts";
export type { MemberChange, TokenStatus } from "./wire/discovery/token-status.ts";

warnIfStale();

/** All methods of etcd's v3 API. */
import { Election } from "#wire/proto/gen/election.ts";
import { Lock } from "#wire/proto/gen/lock.ts";
import { Auth, Cluster, KV, Lease, Maintenance, Watch } from "#wire/proto/gen/rpc.ts";
import type { RpcMethodInfo } from "#wire/proto/rpc-method.ts";

export const METHODS = [KV, Watch, Lease, Cluster, Maintenance, Auth, Lock, Election].flatMap((service) =>
  Object.values<RpcMethodInfo>(service),
);

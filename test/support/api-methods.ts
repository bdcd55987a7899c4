/** All methods of etcd's v3 API. */
import { type DescMethod } from "@bufbuild/protobuf";
import { Election } from "#etcd-api/proto/gen/election_pb.ts";
import { Lock } from "#etcd-api/proto/gen/lock_pb.ts";
import { Auth, Cluster, KV, Lease, Maintenance, Watch } from "#etcd-api/proto/gen/rpc_pb.ts";

export const METHODS: readonly DescMethod[] = [
  KV,
  Watch,
  Lease,
  Cluster,
  Maintenance,
  Auth,
  Lock,
  Election,
].flatMap(({ methods }) => methods);

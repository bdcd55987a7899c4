/** Which calls a gRPC proxy serves, and how. Source: etcd `server/etcdmain/grpc_proxy.go` (newGRPCProxyServer). */

import { decodeBoundedTxn } from "../../../node/api/v3/bounded-txn.ts";
import { bidiStream, type Method, type Methods, unary } from "../../../wire/grpc/service.ts";
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { forwardBidiStream, forwardServerStream, forwardUnary } from "./forward.ts";
import type { Kv } from "./kv.ts";
import type { Passed, Upstream } from "./upstream.ts";
import type { WatchProxy } from "./watch.ts";

/** The proxy does not know the members' `--max-txn-ops`. This value allows 131,072 operations in total. */
const ASSUMED_MAX_TXN_OPS = 1024;

export interface MethodsOptions {
  readonly upstream: Upstream;
  readonly kv: Kv;
  readonly watch: WatchProxy;
  readonly listMembers: (request: rpc.MemberListRequest, call: Passed) => Promise<Uint8Array>;
}

/** They change nothing: asking twice is as good as asking once. */
const REPEATABLE = [
  "etcdserverpb.Lease/LeaseTimeToLive",
  "etcdserverpb.Lease/LeaseLeases",
  "etcdserverpb.Auth/AuthStatus",
  "etcdserverpb.Auth/UserGet",
  "etcdserverpb.Auth/UserList",
  "etcdserverpb.Auth/RoleGet",
  "etcdserverpb.Auth/RoleList",
  "etcdserverpb.Auth/Authenticate",
  "etcdserverpb.Maintenance/Status",
  "etcdserverpb.Maintenance/Hash",
  "etcdserverpb.Maintenance/HashKV",
  "v3electionpb.Election/Leader",
];
const ONCE = [
  "etcdserverpb.Lease/LeaseGrant",
  "etcdserverpb.Lease/LeaseRevoke",
  "etcdserverpb.Cluster/MemberAdd",
  "etcdserverpb.Cluster/MemberRemove",
  "etcdserverpb.Cluster/MemberUpdate",
  "etcdserverpb.Cluster/MemberPromote",
  "etcdserverpb.Auth/AuthEnable",
  "etcdserverpb.Auth/AuthDisable",
  "etcdserverpb.Auth/UserAdd",
  "etcdserverpb.Auth/UserDelete",
  "etcdserverpb.Auth/UserChangePassword",
  "etcdserverpb.Auth/UserGrantRole",
  "etcdserverpb.Auth/UserRevokeRole",
  "etcdserverpb.Auth/RoleAdd",
  "etcdserverpb.Auth/RoleDelete",
  "etcdserverpb.Auth/RoleGrantPermission",
  "etcdserverpb.Auth/RoleRevokePermission",
  "etcdserverpb.Maintenance/Alarm",
  "etcdserverpb.Maintenance/Defragment",
  "etcdserverpb.Maintenance/MoveLeader",
  "etcdserverpb.Maintenance/Downgrade",
  "v3lockpb.Lock/Lock",
  "v3lockpb.Lock/Unlock",
  "v3electionpb.Election/Campaign",
  "v3electionpb.Election/Proclaim",
  "v3electionpb.Election/Resign",
];
const SERVER_STREAMS = ["etcdserverpb.Maintenance/Snapshot", "v3electionpb.Election/Observe"];
const KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive";

export function createMethods({ upstream, kv, watch, listMembers }: MethodsOptions): Methods {
  const same = (bytes: Uint8Array): Uint8Array => bytes;
  const methods: readonly (readonly [path: string, method: Method])[] = [
    [
      "/etcdserverpb.KV/Range",
      unary(rpc.decodeRangeRequest, same, (request, call) => kv.range(request, call)),
    ],
    ["/etcdserverpb.KV/Put", unary(rpc.decodePutRequest, same, (request, call) => kv.put(request, call))],
    [
      "/etcdserverpb.KV/DeleteRange",
      unary(rpc.decodeDeleteRangeRequest, same, (request, call) => kv.deleteRange(request, call)),
    ],
    [
      "/etcdserverpb.KV/Txn",
      unary(
        (bytes) => decodeBoundedTxn(bytes, ASSUMED_MAX_TXN_OPS),
        same,
        (request, call) => kv.txn(request, call),
      ),
    ],
    [
      "/etcdserverpb.KV/Compact",
      unary(rpc.decodeCompactionRequest, same, (request, call) => kv.compact(request, call)),
    ],
    [
      "/etcdserverpb.Watch/Watch",
      bidiStream(rpc.decodeWatchRequest, rpc.encodeWatchResponse, (stream) => watch.open(stream)),
    ],
    [KEEP_ALIVE, forwardBidiStream(upstream, KEEP_ALIVE)],
    ["/etcdserverpb.Cluster/MemberList", unary(rpc.decodeMemberListRequest, same, listMembers)],
    ...SERVER_STREAMS.map((name) => [`/${name}`, forwardServerStream(upstream, `/${name}`)] as const),
    ...REPEATABLE.map((name) => [`/${name}`, forwardUnary(upstream, `/${name}`, true)] as const),
    ...ONCE.map((name) => [`/${name}`, forwardUnary(upstream, `/${name}`, false)] as const),
  ];
  return new Map(methods);
}

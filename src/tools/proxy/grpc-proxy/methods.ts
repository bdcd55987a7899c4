/** The methods that a gRPC proxy serves. Source: etcd `server/etcdmain/grpc_proxy.go` (newGRPCProxyServer). */
import { decodeBoundedTxn } from "#node/api/v3/bounded-txn.ts";
import type { GrpcClient } from "#wire/client/grpc-client.ts";
import { bidiStream, type Methods, unary } from "#wire/grpc/service.ts";
import { METHODS } from "#wire/proto/gen/methods.ts";
import { Cluster, KV, type MemberListResponse, Watch } from "#wire/proto/gen/rpc.ts";
import { forward, identity } from "./forward.ts";
import type { KvProxy } from "./kv.ts";
import type { WatchProxy } from "./watch.ts";

/** The proxy does not know the members' `--max-txn-ops`. This value allows 131,072 operations in total. */
const ASSUMED_MAX_TXN_OPS = 1024;

interface MethodsOptions {
  readonly upstream: GrpcClient;
  readonly kv: KvProxy;
  readonly watch: WatchProxy;
  /** Replaces the cluster's member list. */
  readonly listMembers: (() => Promise<MemberListResponse>) | undefined;
}

/** Forwards every method of the v3 API that has no handler of its own. */
export function createMethods({ upstream, kv, watch, listMembers }: MethodsOptions): Methods {
  const decodeTxn = (bytes: Uint8Array) => decodeBoundedTxn(bytes, ASSUMED_MAX_TXN_OPS);
  const methods = new Map(METHODS.map((method) => [method.path, forward(upstream, method)]))
    .set(KV.Range.path, unary(KV.Range.decodeRequest, identity, kv.range.bind(kv)))
    .set(KV.Put.path, unary(KV.Put.decodeRequest, identity, kv.put.bind(kv)))
    .set(KV.DeleteRange.path, unary(KV.DeleteRange.decodeRequest, identity, kv.deleteRange.bind(kv)))
    .set(KV.Txn.path, unary(decodeTxn, identity, kv.txn.bind(kv)))
    .set(KV.Compact.path, unary(KV.Compact.decodeRequest, identity, kv.compact.bind(kv)))
    .set(
      Watch.Watch.path,
      bidiStream(Watch.Watch.decodeRequest, Watch.Watch.encodeResponse, watch.open.bind(watch)),
    );
  if (listMembers !== undefined) {
    const { path, decodeRequest, encodeResponse } = Cluster.MemberList;
    methods.set(path, unary(decodeRequest, encodeResponse, listMembers));
  }
  return methods;
}

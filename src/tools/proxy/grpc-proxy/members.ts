/** The member list for clients, and the endpoint list of the proxy. Source: etcd `server/proxy/grpcproxy/cluster.go`. */

import { hostname } from "node:os";
import type { Logger } from "#lib/log/logger.ts";
import type { GrpcClient } from "#wire/client/grpc-client.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import type { GrpcProxyOptions } from "./flags.ts";
import { registeredProxies } from "./registration.ts";

const CALL = { timeoutMs: 5000 };

/** Lists proxies instead of members, so that clients that sync their endpoints stay with the proxies. */
export async function listProxies(
  upstream: GrpcClient,
  { advertiseClientUrl: address, resolverPrefix: prefix }: GrpcProxyOptions,
  logger: Logger,
): Promise<rpc.MemberListResponse> {
  let members: readonly rpc.Member[] = [];
  if (prefix !== "") {
    try {
      members = await registeredProxies(upstream, prefix);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      logger.warn("failed to list the proxies", { prefix, error });
    }
  }
  if (members.length === 0) members = [rpc.newMember({ name: hostname(), clientUrls: [address] })];
  return rpc.newMemberListResponse({ members });
}

/** Switches to the client URLs of all started voting members (`--endpoints-auto-sync-interval`). */
export async function syncEndpoints(upstream: GrpcClient, logger: Logger): Promise<void> {
  try {
    const { members } = await upstream.call(rpc.Cluster.MemberList, { linearizable: false }, CALL);
    const urls = members
      .filter(({ name, isLearner }) => name !== "" && !isLearner)
      .flatMap((member) => member.clientUrls);
    if (urls.length === 0) return;
    const before = upstream.endpoints;
    upstream.setEndpoints(urls);
    const { endpoints } = upstream;
    if (endpoints.length === before.length && endpoints.every((url) => before.includes(url))) return;
    logger.info("set etcd endpoints by autoSync", { endpoints });
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    logger.info("Auto sync endpoints failed.", { error });
  }
}

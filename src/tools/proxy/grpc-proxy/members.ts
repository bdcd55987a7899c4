/** What clients of a gRPC proxy are told to be the members, and who they are. Source: etcd `server/proxy/grpcproxy/cluster.go`. */
import { hostname } from "node:os";
import type { Logger } from "../../../lib/logger.ts";
import * as rpc from "../../../wire/proto/gen/rpc.ts";
import { RpcError } from "../../../wire/proto/rpc-error.ts";
import type { KvCalls } from "./member-kv.ts";
import { registeredProxies } from "./registration.ts";
import { ownCall, type Passed, type Upstream } from "./upstream.ts";

export interface MembersOptions {
  readonly upstream: Upstream;
  readonly kv: Pick<KvCalls, "range">;
  /** `--advertise-client-url`; empty: the members as they are. */
  readonly address: string;
  readonly prefix: string;
  readonly logger: Logger;
}

const PATH = "/etcdserverpb.Cluster/MemberList";
const CALL_MS = 5000;

/** The proxies, so that clients that follow the members stay with them. */
export async function listMembers(
  { upstream, kv, address, prefix, logger }: MembersOptions,
  request: rpc.MemberListRequest,
  call: Passed,
): Promise<Uint8Array> {
  if (address === "") return upstream.unary(PATH, rpc.encodeMemberListRequest(request), call, true);
  let members: readonly rpc.Member[] = [];
  if (prefix !== "") {
    try {
      members = await registeredProxies(kv, prefix);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      logger.warn("failed to list the proxies", { prefix, error });
    }
  }
  if (members.length === 0) members = [rpc.newMember({ name: hostname(), clientUrls: [address] })];
  return rpc.encodeMemberListResponse(rpc.newMemberListResponse({ members }));
}

/** `--endpoints-auto-sync-interval`: the client URLs of all members that vote. */
export async function syncEndpoints(upstream: Upstream, logger: Logger): Promise<void> {
  try {
    const request = rpc.encodeMemberListRequest(rpc.newMemberListRequest());
    const { members } = rpc.decodeMemberListResponse(
      await upstream.unary(PATH, request, ownCall(CALL_MS), true),
    );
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

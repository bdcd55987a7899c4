/** `etcdserverpb.Cluster`. Source: etcd `server/etcdserver/api/v3rpc/member.go`, `client/pkg/types/urls.go`. */

import { runRareWork } from "#lib/limits/one-at-a-time.ts";
import type { ServerCall } from "#wire/grpc/service.ts";
import { Cluster, type MemberListResponse } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { parsePeerUrls } from "../peer-urls.ts";
import { getAuthToken } from "./authenticator.ts";
import type { V3Context } from "./context.ts";
import type { MethodTable } from "./method-table.ts";
import { withRpcErrors } from "./with-rpc-errors.ts";

/** The response headers of this service have no revision, as in etcd. */
export function addClusterService(
  table: MethodTable,
  { node, cluster, authenticator, headers }: V3Context,
): void {
  const buildMemberList = (): MemberListResponse => ({
    header: headers.at(0),
    members: node.members.toSorted((a, b) => (a.id < b.id ? -1 : 1)),
  });
  const runAsRoot = async <T>(call: ServerCall, change: () => Promise<T>): Promise<T> => {
    await authenticator.requireRoot(call);
    return runRareWork(call, () => withRpcErrors(change()));
  };

  table.unary(Cluster.MemberAdd, async ({ peerUrls, isLearner }, call) => {
    const urls = parseMemberUrls(peerUrls);
    const added = await runAsRoot(call, () => cluster.addMember(urls, isLearner));
    const member = { id: added.id, name: "", peerUrls: added.peerUrls, clientUrls: [], isLearner };
    return { ...buildMemberList(), member };
  });

  table.unary(Cluster.MemberRemove, ({ id }, call) =>
    runAsRoot(call, () => cluster.removeMember(id)).then(buildMemberList),
  );

  table.unary(Cluster.MemberUpdate, async ({ id, peerUrls }, call) => {
    // Validate the URLs, although etcd accepts any here: etcd members crash on a URL that they cannot parse.
    const urls = parseMemberUrls(peerUrls);
    await runAsRoot(call, () => cluster.updateMember(id, urls));
    return buildMemberList();
  });

  table.unary(Cluster.MemberList, async ({ linearizable }, call) => {
    if (linearizable) await node.linearize();
    await authenticator.requireUserSince36(call);
    return buildMemberList();
  });

  table.unary(Cluster.MemberPromote, ({ id }, call) =>
    runAsRoot(call, () => cluster.promoteMember(id, getAuthToken(call))).then(buildMemberList),
  );
}

/** @throws RpcError memberBadUrls */
function parseMemberUrls(texts: readonly string[]): readonly string[] {
  try {
    return parsePeerUrls(texts);
  } catch {
    throw RPC_ERRORS.memberBadUrls;
  }
}

/** `etcdserverpb.Cluster`. Source: etcd `server/etcdserver/api/v3rpc/member.go`, `client/pkg/types/urls.go`. */

import { rareWork } from "#lib/limits/one-at-a-time.ts";
import type { Call } from "#wire/grpc/service.ts";
import { Cluster, type MemberListResponse } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { parsePeerUrls } from "../peer-urls.ts";
import { asRpc } from "./as-rpc.ts";
import { tokenOf } from "./authenticator.ts";
import type { V3Context } from "./context.ts";
import type { MethodTable } from "./method-table.ts";

/** The response headers of this service have no revision, as in etcd. */
export function addClusterService(
  table: MethodTable,
  { node, cluster, authenticator, headers }: V3Context,
): void {
  const memberList = (): MemberListResponse => ({
    header: headers.at(0),
    members: node.members.toSorted((a, b) => (a.id < b.id ? -1 : 1)),
  });
  const asRoot = async <T>(call: Call, change: () => Promise<T>): Promise<T> => {
    await authenticator.requireRoot(call);
    return rareWork(call, () => asRpc(change()));
  };

  table.unary(Cluster.MemberAdd, async ({ peerUrls, isLearner }, call) => {
    const urls = checkedUrls(peerUrls);
    const added = await asRoot(call, () => cluster.addMember(urls, isLearner));
    const member = { id: added.id, name: "", peerUrls: added.peerUrls, clientUrls: [], isLearner };
    return { ...memberList(), member };
  });

  table.unary(Cluster.MemberRemove, ({ id }, call) =>
    asRoot(call, () => cluster.removeMember(id)).then(memberList),
  );

  table.unary(Cluster.MemberUpdate, async ({ id, peerUrls }, call) => {
    // Validate the URLs, although etcd accepts any here: etcd members crash on a URL that they cannot parse.
    const urls = checkedUrls(peerUrls);
    await asRoot(call, () => cluster.updateMember(id, urls));
    return memberList();
  });

  table.unary(Cluster.MemberList, async ({ linearizable }, call) => {
    if (linearizable) await node.linearize();
    await authenticator.requireUserSince36(call);
    return memberList();
  });

  table.unary(Cluster.MemberPromote, ({ id }, call) =>
    asRoot(call, () => cluster.promoteMember(id, tokenOf(call))).then(memberList),
  );
}

/** @throws RpcError memberBadUrls */
function checkedUrls(texts: readonly string[]): readonly string[] {
  try {
    return parsePeerUrls(texts);
  } catch {
    throw RPC_ERRORS.memberBadUrls;
  }
}

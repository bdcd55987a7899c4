/** `etcdserverpb.Cluster`. Source: etcd `server/etcdserver/api/v3rpc/member.go`, `client/pkg/types/urls.go`. */

import { create } from "@bufbuild/protobuf";
import { type Member as ClusterMember } from "#etcd-api/peers/member.ts";
import { Cluster, type Member, MemberSchema, type ResponseHeader } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { runRareWork } from "#lib/limits/one-at-a-time.ts";
import { parsePeerUrls } from "../peer-urls.ts";
import { getAuthToken } from "./authenticator.ts";
import type { V3Context } from "./context.ts";
import { decodeMemberRequest } from "./decode-request.ts";
import type { MethodTable } from "./method-table.ts";
import { withRpcErrors } from "./with-rpc-errors.ts";

/** The response headers of this service have no revision, as in etcd. */
export function addClusterService(
  table: MethodTable,
  { node, cluster, authenticator, headers }: V3Context,
): void {
  const buildMemberList = (): { header: ResponseHeader; members: Member[] } => ({
    header: headers.at(0),
    members: node.members.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map(toMemberMessage),
  });
  const runAsRoot = async <T>(call: ServerCall, change: () => Promise<T>): Promise<T> => {
    await authenticator.requireRoot(call);
    return runRareWork(call, () => withRpcErrors(change()));
  };

  table.unary(
    Cluster.method.memberAdd,
    async ({ peerURLs, isLearner }, call) => {
      const urls = parseMemberUrls(peerURLs);
      const added = await runAsRoot(call, () => cluster.addMember(urls, isLearner));
      const member = { ID: added.id, peerURLs: [...added.peerUrls], isLearner };
      return { ...buildMemberList(), member };
    },
    { decode: (bytes) => decodeMemberRequest(Cluster.method.memberAdd.input, bytes) },
  );

  table.unary(Cluster.method.memberRemove, ({ ID }, call) =>
    runAsRoot(call, () => cluster.removeMember(ID)).then(buildMemberList),
  );

  table.unary(
    Cluster.method.memberUpdate,
    async ({ ID, peerURLs }, call) => {
      // Validate the URLs, although etcd accepts any here: etcd members crash on a URL that they cannot parse.
      const urls = parseMemberUrls(peerURLs);
      await runAsRoot(call, () => cluster.updateMember(ID, urls));
      return buildMemberList();
    },
    { decode: (bytes) => decodeMemberRequest(Cluster.method.memberUpdate.input, bytes) },
  );

  table.unary(Cluster.method.memberList, async ({ linearizable }, call) => {
    if (linearizable) await node.linearize();
    await authenticator.requireUserSince36(call);
    return buildMemberList();
  });

  table.unary(Cluster.method.memberPromote, ({ ID }, call) =>
    runAsRoot(call, () => cluster.promoteMember(ID, getAuthToken(call))).then(buildMemberList),
  );
}

function toMemberMessage({ id, name, peerUrls, clientUrls, isLearner }: ClusterMember): Member {
  return create(MemberSchema, {
    ID: id,
    name,
    peerURLs: [...peerUrls],
    clientURLs: [...clientUrls],
    isLearner,
  });
}

/** @throws RpcError memberBadUrls */
function parseMemberUrls(texts: readonly string[]): readonly string[] {
  try {
    return parsePeerUrls(texts);
  } catch {
    throw RPC_ERRORS.memberBadUrls;
  }
}

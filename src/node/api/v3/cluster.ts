/** `etcdserverpb.Cluster`. Source: etcd `server/etcdserver/api/v3rpc/member.go`, `client/pkg/types/urls.go`. */

import { rareWork } from "#lib/limits/one-at-a-time.ts";
import type { Member as ClusterMember } from "#node/membership/member.ts";
import type { Call } from "#wire/grpc/service.ts";
import type {
  Member,
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  MemberPromoteRequest,
  MemberPromoteResponse,
  MemberRemoveRequest,
  MemberRemoveResponse,
  MemberUpdateRequest,
  MemberUpdateResponse,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { parsePeerUrls } from "../peer-urls.ts";
import { asRpc } from "./as-rpc.ts";
import { tokenOf } from "./authenticator.ts";
import type { V3Context } from "./context.ts";
import type { ClusterPort } from "./node-port.ts";

/** Response headers are complete, except that they have no revision. */
export class ClusterApi {
  readonly #context: V3Context;

  constructor(context: V3Context) {
    this.#context = context;
  }

  async add({ peerUrls, isLearner }: MemberAddRequest, call: Call): Promise<MemberAddResponse> {
    const urls = checkedUrls(peerUrls);
    const added = await this.#change(call, (cluster) => cluster.addMember(urls, isLearner));
    const member = { id: added.id, name: "", peerUrls: added.peerUrls, clientUrls: [], isLearner };
    return { ...this.#memberList(), member };
  }

  async remove({ id }: MemberRemoveRequest, call: Call): Promise<MemberRemoveResponse> {
    await this.#change(call, (cluster) => cluster.removeMember(id));
    return this.#memberList();
  }

  async update({ id, peerUrls }: MemberUpdateRequest, call: Call): Promise<MemberUpdateResponse> {
    // etcd accepts any URL here, and its members then crash on those they cannot parse.
    const urls = checkedUrls(peerUrls);
    await this.#change(call, (cluster) => cluster.updateMember(id, urls));
    return this.#memberList();
  }

  async list({ linearizable }: MemberListRequest, call: Call): Promise<MemberListResponse> {
    if (linearizable) await this.#context.node.linearize();
    await this.#context.rootOnly.checkLoginSince36(call);
    return this.#memberList();
  }

  async promote({ id }: MemberPromoteRequest, call: Call): Promise<MemberPromoteResponse> {
    await this.#change(call, (cluster) => cluster.promoteMember(id, tokenOf(call)));
    return this.#memberList();
  }

  async #change<T>(call: Call, change: (cluster: ClusterPort) => Promise<T>): Promise<T> {
    await this.#context.rootOnly.check(call);
    return rareWork(call, () => asRpc(change(this.#context.cluster)));
  }

  #memberList(): MemberListResponse {
    const members = this.#context.node.members.toSorted((a, b) => (a.id < b.id ? -1 : 1)).map(toMessage);
    return { header: this.#context.headers.at(0), members };
  }
}

function toMessage({ id, name, peerUrls, clientUrls, isLearner }: ClusterMember): Member {
  return { id, name, peerUrls, clientUrls, isLearner };
}

/** @throws RpcError memberBadUrls */
function checkedUrls(texts: readonly string[]): readonly string[] {
  try {
    return parsePeerUrls(texts);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    throw RPC_ERRORS.memberBadUrls;
  }
}

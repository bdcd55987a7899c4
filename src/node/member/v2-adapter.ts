/** Implements `V2Node`: etcd's v2 statistics, and the checks that only v2 requests need. */

import type { Member } from "#etcd-api/peers/member.ts";
import { AlarmType } from "#etcd-api/proto/gen/rpc_pb.ts";
import type { Request } from "#etcd-api/proto/request.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import type { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import type { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { type RaftStatus, type V2Node } from "../api/v2/v2-node.ts";
import { ApiError } from "../replica/api-error.ts";
import type { Engine } from "./engine.ts";
import type { MemberChanges } from "./member-changes.ts";
import { ReplicaView } from "./replica-view.ts";
import { type V2Support, v2UnsupportedError } from "./v2-support.ts";

export class V2Adapter extends ReplicaView implements V2Node {
  readonly store: TreeStore;
  readonly stats: V2Node["stats"];
  readonly #engine: Engine;
  readonly #changes: MemberChanges;
  readonly #support: V2Support;

  constructor(engine: Engine, changes: MemberChanges, support: V2Support) {
    super(engine);
    this.#engine = engine;
    this.#changes = changes;
    this.#support = support;
    this.store = engine.replica.store;
    this.stats = {
      self: () => engine.peerStats.renderSelfJson(Date.now()),
      leader: () => (this.isLeader ? engine.peerStats.renderLeaderJson() : undefined),
      store: () => this.store.renderStats(),
    };
  }

  isConnected(id: bigint): boolean {
    return id === this.memberId || this.#engine.transport.activeSince(id) !== undefined;
  }

  get alarms(): readonly string[] {
    const raised = this.replica.v3.alarms.get(AlarmType.NONE);
    return raised.map(({ alarm }) => ALARM_NAMES[alarm] ?? String(alarm));
  }

  raftStatus(): RaftStatus {
    const { hardState, applied, members } = this.replica.status();
    const progress = new Map(members.map((member) => [member.id, member]));
    return { term: hardState.term, commit: hardState.commit, applied, progress };
  }

  propose(request: Omit<Request, "id">, timeoutMs?: number): Promise<Event | V2Error> {
    const { versions } = this.replica;
    if (!versions.allowsV2) return Promise.reject(v2UnsupportedError(versions));
    if (versions.needsUnknownVoter) return Promise.reject(new ApiError("noLeader", "etcdserver: no leader"));
    // Check all members' versions too, because the cluster may have a newer etcd that this member has not heard from.
    const checking = this.#support.check();
    if (checking === undefined) return this.#engine.proposeV2(request, timeoutMs);
    return checking.then(() => this.#engine.proposeV2(request, timeoutMs));
  }

  linearize(timeoutMs?: number): Promise<void> {
    return this.#engine.readIndex(timeoutMs);
  }

  async addMember(peerUrls: readonly string[], isLearner: boolean): Promise<Member> {
    this.#checkAuthDisabled();
    return this.#changes.addMember(peerUrls, isLearner);
  }

  async removeMember(id: bigint): Promise<void> {
    this.#checkAuthDisabled();
    return this.#changes.removeMember(id);
  }

  async updateMember(id: bigint, peerUrls: readonly string[]): Promise<void> {
    this.#checkAuthDisabled();
    return this.#changes.updateMember(id, peerUrls);
  }

  /**
   * While v3 auth is enabled, only v3 users may change members, and a v2 request has no v3 user. Source: etcd
   * `server/etcdserver/server.go` (checkMembershipOperationPermission).
   * @throws ApiError
   */
  #checkAuthDisabled(): void {
    if (this.replica.v3.auth.isEnabled) throw new ApiError("notPermitted", "auth: user name is empty");
  }
}

const ALARM_NAMES: Readonly<Record<number, string>> = {
  [AlarmType.NOSPACE]: "NOSPACE",
  [AlarmType.CORRUPT]: "CORRUPT",
};

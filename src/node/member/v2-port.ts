/** The node as the client API sees it. */

import { AlarmType } from "../../wire/proto/gen/rpc.ts";
import type { Request } from "../../wire/proto/request.ts";
import { type NodePort, type RaftStatus } from "../api/v2/node-port.ts";
import type { Member } from "../membership/member.ts";
import type { PeerTransport } from "../peer/ports.ts";
import type { PeerStats } from "../peer/stats.ts";
import type { NodeId } from "../raft/message.ts";
import { ApiError } from "../replica/api-error.ts";
import type { Replica } from "../replica/replica.ts";
import type { Event } from "../state/v2store/event.ts";
import type { V2Store } from "../state/v2store/store.ts";
import type { V2Error } from "../state/v2store/v2-error.ts";
import type { Engine } from "./engine.ts";
import type { MemberChanges } from "./member-changes.ts";
import type { MembersWithoutV2 } from "./v2-support.ts";

export class MemberPort implements NodePort {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly store: V2Store;
  readonly stats: NodePort["stats"];
  private readonly engine: Engine;
  private readonly replica: Replica;
  private readonly changes: MemberChanges;
  private readonly withoutV2: MembersWithoutV2;
  private readonly transport: Pick<PeerTransport, "activeSince">;

  constructor(
    memberId: NodeId,
    clusterId: bigint,
    engine: Engine,
    changes: MemberChanges,
    withoutV2: MembersWithoutV2,
    stats: PeerStats,
    transport: Pick<PeerTransport, "activeSince">,
  ) {
    this.memberId = memberId;
    this.clusterId = clusterId;
    this.engine = engine;
    this.replica = engine.replica;
    this.store = engine.replica.store;
    this.changes = changes;
    this.withoutV2 = withoutV2;
    this.transport = transport;
    this.stats = {
      self: () => stats.selfJson(Date.now()),
      leader: () => (this.leader === memberId ? stats.leaderJson() : undefined),
      store: () => this.store.stats(),
    };
  }

  get raftIndex(): number {
    return this.replica.committed;
  }

  get raftTerm(): number {
    return this.replica.term;
  }

  get leader(): bigint {
    return this.replica.leader;
  }

  get members(): readonly Member[] {
    return this.replica.cluster.members;
  }

  isConnected(id: bigint): boolean {
    return id === this.memberId || this.transport.activeSince(id) !== undefined;
  }

  get clusterVersion(): string | undefined {
    return this.replica.cluster.version;
  }

  get alarms(): readonly string[] {
    const raised = this.replica.v3.alarms.get(AlarmType.none);
    return raised.map(({ alarm }) => ALARM_NAMES[alarm] ?? String(alarm));
  }

  raftStatus(): RaftStatus {
    return raftStatus(this.replica);
  }

  propose(request: Omit<Request, "id">, timeoutMs?: number): Promise<Event | V2Error> {
    const looking = this.withoutV2.check();
    if (looking === undefined) return this.engine.propose(request, timeoutMs);
    return looking.then(() => this.engine.propose(request, timeoutMs));
  }

  linearize(timeoutMs?: number): Promise<void> {
    return this.engine.linearize(timeoutMs);
  }

  async addMember(peerUrls: readonly string[], isLearner: boolean): Promise<Member> {
    this.checkOpen();
    return this.changes.add(peerUrls, isLearner);
  }

  async removeMember(id: bigint): Promise<void> {
    this.checkOpen();
    return this.changes.remove(id);
  }

  async updateMember(id: bigint, peerUrls: readonly string[]): Promise<void> {
    this.checkOpen();
    return this.changes.update(id, peerUrls);
  }

  /**
   * Where the v3 API asks for users, members are changed by those it knows; the v2 API has others. Source: etcd
   * `server/etcdserver/server.go` (checkMembershipOperationPermission).
   * @throws ApiError
   */
  private checkOpen(): void {
    if (this.replica.v3.auth.isEnabled) throw new ApiError("notPermitted", "auth: user name is empty");
  }
}

const ALARM_NAMES: Readonly<Record<number, string>> = {
  [AlarmType.nospace]: "NOSPACE",
  [AlarmType.corrupt]: "CORRUPT",
};

/** A copy, for operators. */
export function raftStatus(replica: Replica): RaftStatus {
  const { id, hardState, softState, applied, members, transferee } = replica.status();
  return {
    id,
    term: hardState.term,
    vote: hardState.vote,
    commit: hardState.commit,
    applied,
    leader: softState.leader,
    role: softState.role,
    progress: new Map(members.map(({ id: member, match, next, state }) => [member, { match, next, state }])),
    transferee,
  };
}

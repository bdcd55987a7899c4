/** A live, read-only view of a replica. The interfaces of both client APIs build on it. */

import type { Member } from "#etcd-api/peers/member.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { ApiMemberStatus } from "../api/api-member-status.ts";
import type { Replica } from "../replica/replica.ts";

export class ReplicaView implements ApiMemberStatus {
  readonly replica: Replica;
  readonly memberId: bigint;
  readonly clusterId: bigint;

  constructor({ replica, memberId, clusterId }: Pick<ReplicaView, "replica" | "memberId" | "clusterId">) {
    this.replica = replica;
    this.memberId = memberId;
    this.clusterId = clusterId;
  }

  get term(): number {
    return this.replica.term;
  }

  get committed(): number {
    return this.replica.committed;
  }

  get applied(): number {
    return this.replica.applied;
  }

  get leader(): bigint {
    return this.replica.leader;
  }

  get isLeader(): boolean {
    return this.replica.leader === this.memberId;
  }

  get isLearner(): boolean {
    return this.replica.cluster.member(this.memberId)?.isLearner === true;
  }

  get members(): readonly Member[] {
    return this.replica.cluster.members;
  }

  get clusterVersion(): string | undefined {
    return this.replica.cluster.version;
  }

  /** The etcd release that this member presents to clients. */
  get serverVersion(): string {
    return this.replica.versions.forClients;
  }

  /** All members except this one. */
  get peers(): readonly Member[] {
    return this.members.filter(({ id }) => id !== this.memberId);
  }

  get machine(): V3Machine {
    return this.replica.v3;
  }
}

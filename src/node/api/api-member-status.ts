/** The part of a member's state that both client APIs read. */
import type { Member } from "#etcd-api/peers/member.ts";

export interface ApiMemberStatus {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The current Raft term. */
  readonly term: number;
  /** The index of the last committed entry. */
  readonly committed: number;
  /** 0 if no leader is known. */
  readonly leader: bigint;
  /** The applied membership, in no particular order. */
  readonly members: readonly Member[];
  /** For example `3.5.0`. Undefined until the cluster has agreed on a version. */
  readonly clusterVersion: string | undefined;
  /** The etcd release that the node presents to clients, for example `3.6.14`. It can change while the node runs. */
  readonly serverVersion: string;
}

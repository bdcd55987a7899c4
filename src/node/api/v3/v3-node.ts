/**
 * The interfaces through which the v3 API uses a member. Tests implement them without a cluster. No operation hangs: each
 * ends with a result or an error. The API itself handles client deadlines and disconnects.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import type { V3Kind, V3Requests, V3Responses } from "#etcd-api/proto/v3-requests.ts";
import type { AuthCaller } from "#etcd-core/state/auth/caller.ts";
import type { WatchHub } from "#etcd-core/state/mvcc/watch-hub.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { ApiMemberStatus } from "../api-member-status.ts";

export interface V3Operations {
  readonly node: V3Node;
  readonly leases: LeaseOperations;
  readonly cluster: ClusterOperations;
  readonly database: DatabaseOperations;
  readonly leadership: LeadershipOperations;
  readonly downgrades: DowngradeOperations;
}

/** The replicated state, which every service uses: read it, watch it, or propose a change. */
export interface V3Node extends ApiMemberStatus {
  /** The index of the last applied entry. */
  readonly applied: number;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  /** 5 s + 2 × the election timeout. */
  readonly requestTimeoutMs: number;
  readonly electionTimeoutMs: number;
  /** The applied state, for reading only. Keep no reference to it: a snapshot from the leader may replace it. */
  readonly machine: V3Machine;
  /** Watches survive a snapshot from the leader. */
  readonly watches: WatchHub;

  /** Returns an id that is unique in the cluster. It also serves as a lease id. */
  nextRequestId(): bigint;

  /**
   * Proposes a request, and resolves when this member has applied it. The response header holds at most the revision.
   * @param caller The authenticated user, if any.
   * @throws RpcError from the state machines, or requestTooLarge, tooManyRequests, a timeout, stopped.
   */
  propose<K extends V3Kind>(kind: K, request: V3Requests[K], caller?: AuthCaller): Promise<V3Responses[K]>;

  /**
   * Resolves when `machine` holds everything committed before the call (ReadIndex, thesis §6.4). All calls in one turn
   * of the event loop share a promise and a round of messages.
   * @throws RpcError a timeout, leaderChanged, tooManyRequests, stopped.
   */
  linearize(): Promise<void>;
}

/** A follower forwards both requests to the leader. Both throw RpcError. */
export interface LeaseOperations {
  /** Renews a lease. Returns the new TTL in seconds, or 0 if the lease does not exist. */
  leaseKeepAlive(id: bigint): Promise<number>;
  leaseTimeToLive(id: bigint, withKeys: boolean): Promise<LeaseTimes>;
}

export interface LeaseTimes {
  /** The remaining whole seconds, or -1 if the lease does not exist. */
  readonly ttl: number;
  /** Seconds, or 0 if the lease does not exist. */
  readonly grantedTtl: number;
  /** The attached keys, if requested, in no particular order. */
  readonly keys: readonly Uint8Array[];
}

export interface ClusterOperations {
  /** @throws ApiError notEnoughStarted, unhealthy, idExists, peerUrlExists, … */
  addMember(peerUrls: readonly string[], isLearner: boolean): Promise<Member>;
  /** @throws ApiError idNotFound, idRemoved, notEnoughStarted, unhealthy, … */
  removeMember(id: bigint): Promise<void>;
  /** @throws ApiError idNotFound, peerUrlExists, … */
  updateMember(id: bigint, peerUrls: readonly string[]): Promise<void>;
  /**
   * A follower forwards this request to the leader, with the user's auth token.
   * @throws RpcError memberNotFound, memberNotLearner, learnerNotReady, …
   */
  promoteMember(id: bigint, token?: string): Promise<void>;
}

/**
 * This member's database. Hashes and snapshots are queued, and `signal` cancels an operation that has not started yet.
 * They throw RpcError tooManyRequests, stopped or unknown (a storage failure), or the reason of `signal`.
 */
export interface DatabaseOperations {
  readonly isDefragmenting: boolean;
  /** Resolves when the revisions compacted up to `revision` are removed, or when the member stops. */
  waitCompacted(revision: number): Promise<void>;
  /** Computes the CRC-32C of the whole database. */
  hash(signal?: AbortSignal): Promise<number>;
  /**
   * Hashes the keyspace up to a revision.
   * @param revision 0 means the current revision.
   * @throws RpcError compacted, futureRevision
   */
  hashKv(revision: number, signal?: AbortSignal): Promise<KvHash>;
  snapshot(signal?: AbortSignal): Promise<DatabaseCopy>;
  /** @throws RpcError unknown if the disk is full or broken. The database is then unchanged. */
  defragment(): Promise<void>;
}

export interface KvHash {
  /** The CRC-32C for Maintenance.HashKV. */
  readonly hash: number;
  /** The last revision that the hash covers. */
  readonly hashRevision: number;
  /** The compact revision that the hash is based on, or -1 if no compaction preceded it. */
  readonly compactRevision: number;
  /** The current revision. */
  readonly revision: number;
}

/** A bbolt file of the applied state, without the hash that the API appends. */
export interface DatabaseCopy {
  /** Bytes. */
  readonly size: number;
  /** Holds resources until it is read to the end or closed with `return()`. The reader may free each chunk's buffer. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface LeadershipOperations {
  /**
   * Transfers the leadership, and resolves when `to` is the leader.
   * @param signal Ends the wait, but not the transfer.
   * @throws RpcError notLeader, badLeaderTransferee, leaderTransferTimeout, stopped
   */
  transferLeadership(to: bigint, signal: AbortSignal): Promise<void>;
}

export interface DowngradeOperations {
  /** For example `3.5.0`. Empty unless a downgrade is enabled. */
  readonly downgradeTarget: string;
  /**
   * Validates, enables or cancels a downgrade.
   * @param action A `DowngradeAction`.
   * @returns The cluster version.
   * @throws RpcError wrongDowngradeVersionFormat, invalidDowngradeTargetVersion, downgradeInProcess, …
   */
  downgrade(action: number, version: string): Promise<string>;
}

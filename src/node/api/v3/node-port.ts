/**
 * What the v3 API asks of a node. The node implements it; tests implement it without a cluster. Everything that takes
 * time ends by itself, with the outcome or with one of `RPC_ERRORS`; the node knows no client, so what a client's end
 * or deadline means for a call is the API's.
 */

import type { V3Kind, V3Requests, V3Responses } from "../../../wire/proto/v3-requests.ts";
import type { Member } from "../../membership/member.ts";
import type { Caller } from "../../state/auth/caller.ts";
import type { WatchHub } from "../../state/mvcc/watch-hub.ts";
import type { V3Machine } from "../../state/v3-machine.ts";
import type { RaftStatus } from "../v2/node-port.ts";

/** A lease as `LeaseTimeToLive` shows it. */
export interface LeaseTimes {
  /** Whole seconds that remain; -1: there is no such lease. */
  readonly ttl: number;
  /** Seconds; 0: there is no such lease. */
  readonly grantedTtl: number;
  /** Of the keys that are attached, if they were asked for. In no order. */
  readonly keys: readonly Uint8Array[];
}

/** What is set for a downgrade of the whole cluster (etcd 3.5). */
export interface DowngradeInfo {
  readonly isEnabled: boolean;
  /** `3.4.0`; empty where it is not enabled. */
  readonly targetVersion: string;
}

/** A bbolt file of the applied state, without the hash that the API sends behind it. */
export interface DatabaseCopy {
  /** Bytes. */
  readonly size: number;
  /** To be read once, or ended by `return()`: until then the state is kept for it. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface V3NodePort {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** Current term of Raft: the headers' `raft_term`. */
  readonly term: number;
  readonly committed: number;
  readonly applied: number;
  /** 0: none is known. */
  readonly leader: bigint;
  readonly isLeader: boolean;
  /** This member is one that does not vote. */
  readonly isLearner: boolean;
  /** As this member knows them, in any order. */
  readonly members: readonly Member[];
  /** `3.5.0`; undefined until the cluster has agreed on one. */
  readonly clusterVersion: string | undefined;
  readonly downgradeInfo: DowngradeInfo;
  /** Milliseconds: 5 s + 2 × election timeout. */
  readonly requestTimeoutMs: number;
  readonly electionTimeoutMs: number;
  /** Bytes of the database, and of those the ones in use. */
  readonly dbSize: number;
  readonly dbSizeInUse: number;
  readonly isDefragmenting: boolean;
  /**
   * What is applied, to be read: its `apply` is never called from here. A snapshot of the leader may replace its parts at
   * any time: do not keep them.
   */
  readonly machine: V3Machine;
  /** The node makes it tell what was applied. After a snapshot of the leader watches go on from where they were. */
  readonly watches: WatchHub;
  raftStatus(): RaftStatus;

  /** A number that no other request of the cluster has: also for leases that the server has to name. */
  nextRequestId(): bigint;

  /**
   * Through the log: resolves when it is applied here, with the answer; its header holds at most the revision.
   * @param caller On whose behalf; undefined: of nobody, as while auth is off.
   * @param timeoutMs Undefined: the request timeout.
   * @throws RpcError by the state machines; requestTooLarge, tooManyRequests, timeout and its like, stopped.
   */
  propose<K extends V3Kind>(
    kind: K,
    request: V3Requests[K],
    caller?: Caller,
    timeoutMs?: number,
  ): Promise<V3Responses[K]>;

  /**
   * Resolves when `machine` holds all that was committed anywhere when this was called (ReadIndex, thesis §6.4). All
   * who ask in one turn of the event loop share one promise, and one message round.
   * @throws RpcError timeout and its like, leaderChanged, tooManyRequests, stopped.
   */
  linearize(): Promise<void>;

  /** Resolves when the backend is rid of what this compaction has made unreadable. @throws RpcError stopped */
  waitCompacted(revision: number): Promise<void>;

  /** @returns The new member. @throws RpcError notEnoughStarted, unhealthy, memberExists, peerUrlExists, … */
  addMember(peerUrls: readonly string[], isLearner: boolean): Promise<Member>;
  /** @throws RpcError memberNotFound, notEnoughStarted, unhealthy, … */
  removeMember(id: bigint): Promise<void>;
  /** @throws RpcError memberNotFound, peerUrlExists, … */
  updateMember(id: bigint, peerUrls: readonly string[]): Promise<void>;
  /**
   * By the leader, wherever it is.
   * @param token Of the user who asks, for a leader that wants to see it.
   * @throws RpcError memberNotFound, memberNotLearner, learnerNotReady, …
   */
  promoteMember(id: bigint, token?: string): Promise<void>;

  /**
   * Resolves when `to` leads.
   * @param signal Ends the waiting, not the hand-over. Undefined: the request timeout ends it.
   * @throws RpcError notLeader, badLeaderTransferee, leaderTransferTimeout
   */
  transferLeadership(to: bigint, signal?: AbortSignal): Promise<void>;

  /** By the leader, wherever it is. @returns Seconds to live; 0: there is no such lease. @throws RpcError */
  leaseKeepAlive(id: bigint): Promise<number>;
  /** By the leader, wherever it is. @throws RpcError */
  leaseTimeToLive(id: bigint, withKeys: boolean): Promise<LeaseTimes>;

  /**
   * Of the whole database, CRC-32C. As with the next two, a few at a time are at it, and those wait their turn whose
   * `signal` says that somebody waits for them.
   * @throws RpcError tooManyRequests, stopped, unknown (the disk, the database), the reason of `signal`.
   */
  hash(signal?: AbortSignal): Promise<number>;
  /** @param revision 0: the current one. @throws RpcError compacted, futureRevision; as `hash` does. */
  hashKv(
    revision: number,
    signal?: AbortSignal,
  ): Promise<{ readonly hash: number; readonly compactRevision: number; readonly revision: number }>;
  /** @throws RpcError as `hash` does. */
  snapshot(signal?: AbortSignal): Promise<DatabaseCopy>;
  /** @throws RpcError unknown: the disk is full, or broken; all stays as it was. */
  defragment(): Promise<void>;

  /**
   * @param action By its number: validate, enable, cancel.
   * @returns The version of the cluster, as the answer has it.
   * @throws RpcError wrongDowngradeVersionFormat, invalidDowngradeTargetVersion, downgradeInProcess, …
   */
  downgrade(action: number, version: string): Promise<string>;
}

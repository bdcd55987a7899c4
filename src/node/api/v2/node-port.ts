/**
 * What the v2 API asks of a node. The node implements it; tests implement it without a cluster. Everything that takes
 * time ends by itself: with the outcome, or with an `ApiError` in etcd's words.
 */

import type { Request } from "../../../wire/proto/request.ts";
import type { Member } from "../../membership/member.ts";
import type { Event } from "../../state/v2store/event.ts";
import type { V2Store } from "../../state/v2store/store.ts";
import type { V2Error } from "../../state/v2store/v2-error.ts";

export interface RaftStatus {
  readonly id: bigint;
  readonly term: number;
  readonly vote: bigint;
  readonly commit: number;
  readonly applied: number;
  /** 0: none is known. */
  readonly leader: bigint;
  readonly role: "follower" | "preCandidate" | "candidate" | "leader";
  /** Of a leader: how far each member is. */
  readonly progress: ReadonlyMap<
    bigint,
    { readonly match: number; readonly next: number; readonly state: string }
  >;
  /** 0: no leadership is being handed over. */
  readonly transferee: bigint;
}

export interface NodePort {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  /** The applied tree: local reads and watches. Never written to from here. */
  readonly store: V2Store;
  /** Committed index and term: `X-Raft-Index`, `X-Raft-Term`. */
  readonly raftIndex: number;
  readonly raftTerm: number;
  raftStatus(): RaftStatus;
  /** 0: none is known. */
  readonly leader: bigint;
  /** What is raised in the cluster, by name (`NOSPACE`, `CORRUPT`); a node without v3 data has none. */
  readonly alarms: readonly string[];
  /** As this member knows them, in any order. */
  readonly members: readonly Member[];
  /** Whether this member hears of that one. */
  isConnected(id: bigint): boolean;
  /** `3.5.0`; undefined until the cluster has agreed on one. */
  readonly clusterVersion: string | undefined;

  /**
   * Through the log (PUT, POST, DELETE, QGET): resolves when it is applied here. `id` is given by the node.
   * @param timeoutMs Undefined: the node's request timeout, 5 s + 2 × election timeout.
   * @throws ApiError timeout, stopped, noLeader, tooLarge, tooManyRequests, endsMembers.
   */
  propose(request: Omit<Request, "id">, timeoutMs?: number): Promise<Event | V2Error>;

  /**
   * Resolves when `store` holds at least all that was committed anywhere when this was called (ReadIndex, thesis §6.4).
   * @param timeoutMs Undefined: the node's request timeout.
   * @throws ApiError timeout, leaderChanged, tooManyRequests, stopped.
   */
  linearize(timeoutMs?: number): Promise<void>;

  /** @throws ApiError, besides the above: notEnoughStarted, unhealthy, idExists, peerUrlExists, idNotFound, idRemoved. */
  addMember(peerUrls: readonly string[], isLearner: boolean): Promise<Member>;
  removeMember(id: bigint): Promise<void>;
  updateMember(id: bigint, peerUrls: readonly string[]): Promise<void>;

  /** The JSON of `/v2/stats/self`, `/leader` and `/store`; leader: undefined where another one leads. */
  readonly stats: {
    self(): string;
    leader(): string | undefined;
    store(): string;
  };
}

export function isLearner({ members, memberId }: NodePort): boolean {
  return members.find(({ id }) => id === memberId)?.isLearner ?? false;
}

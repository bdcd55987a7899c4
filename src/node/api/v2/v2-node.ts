/**
 * The interface through which the v2 API uses a member. Tests implement it without a cluster. No operation hangs: each ends
 * with a result or an `ApiError`.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import type { Request } from "#etcd-api/proto/request.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import type { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import type { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import type { ApiMemberStatus } from "../api-member-status.ts";

export interface RaftStatus {
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  /** Each member's replication progress. Empty unless this member is the leader. */
  readonly progress: ReadonlyMap<bigint, { readonly match: number }>;
}

export interface V2Node extends ApiMemberStatus {
  /** The applied tree, for local reads and watches only. */
  readonly store: TreeStore;
  /** The names of the active alarms (`NOSPACE`, `CORRUPT`). */
  readonly alarms: readonly string[];
  raftStatus(): RaftStatus;
  isConnected(id: bigint): boolean;

  /**
   * Proposes a PUT, POST, DELETE or QGET, and resolves when this member has applied it.
   * @param timeoutMs Default: the request timeout, 5 s + 2 × the election timeout.
   * @throws ApiError timeout, stopped, noLeader, tooLarge, tooManyRequests, endsMembers.
   */
  propose(request: Omit<Request, "id">, timeoutMs?: number): Promise<Event | V2Error>;

  /**
   * Resolves when `store` holds everything committed before the call (ReadIndex, thesis §6.4).
   * @throws ApiError timeout, leaderChanged, tooManyRequests, stopped.
   */
  linearize(timeoutMs?: number): Promise<void>;

  /**
   * The three membership methods work as in `ClusterOperations`, but throw ApiError notPermitted while v3 auth is enabled.
   */
  addMember(peerUrls: readonly string[], isLearner: boolean): Promise<Member>;
  removeMember(id: bigint): Promise<void>;
  updateMember(id: bigint, peerUrls: readonly string[]): Promise<void>;

  /** The JSON of `/v2/stats/self`, `/leader` and `/store`. `leader` returns undefined on a follower. */
  readonly stats: {
    self(): string;
    leader(): string | undefined;
    store(): string;
  };
}

export function isLearner({ members, memberId }: V2Node): boolean {
  return members.find(({ id }) => id === memberId)?.isLearner ?? false;
}

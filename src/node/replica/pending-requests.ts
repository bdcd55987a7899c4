/**
 * The local requests that are waiting for a response, indexed by ticket and by their encoded bytes. Pure.
 *
 * On the leader, a committed entry holds the same array that was proposed, so it needs no decoding. A follower gets a
 * copy back from the leader and finds the request by its id.
 */
import type { InternalRaftRequest } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import type { Request } from "#etcd-api/proto/request.ts";

/** Requests beyond this number fail with tooManyRequests. */
const PENDING_MAX = 131_072;

/** The same limit in bytes. Without a quorum, requests accumulate until they time out. */
const PENDING_BYTES_MAX: number = 2 ** 28;

export interface PendingRequest {
  readonly ticket: number;
  /** Monotonic milliseconds. */
  readonly startedAt: number;
  /** The time at which the request expires, on the clock of `startedAt`. */
  readonly deadline: number;
  /** The encoded proposal. Empty for reads and membership changes. */
  readonly data: Uint8Array;
  /** The decoded v2 or v3 request. Reads and membership changes have neither. */
  readonly request: Request | undefined;
  readonly v3: InternalRaftRequest | undefined;
}

export class PendingRequests {
  readonly #byTicket = new Map<number, PendingRequest>();
  readonly #byData = new Map<Uint8Array, PendingRequest>();
  /** Requests that expire before an earlier request does. */
  readonly #outOfOrder = new Set<PendingRequest>();
  /** The latest deadline of the other requests, which expire in insertion order. */
  #lastDeadline = 0;
  #dataBytes = 0;

  hasRoomFor(data: Uint8Array): boolean {
    return this.size < PENDING_MAX && this.#dataBytes + data.length <= PENDING_BYTES_MAX;
  }

  get size(): number {
    return this.#byTicket.size;
  }

  has(ticket: number): boolean {
    return this.#byTicket.has(ticket);
  }

  add(pending: PendingRequest): void {
    this.#byTicket.set(pending.ticket, pending);
    this.#dataBytes += pending.data.length;
    if (pending.data.length > 0) this.#byData.set(pending.data, pending);
    if (pending.deadline < this.#lastDeadline) this.#outOfOrder.add(pending);
    else this.#lastDeadline = pending.deadline;
  }

  /** Removes and returns the request with this very array. Arrays are compared by identity, not by content. */
  takeByData(data: Uint8Array): PendingRequest | undefined {
    const pending = this.#byData.get(data);
    if (pending !== undefined) this.#remove(pending);
    return pending;
  }

  take(ticket: number): PendingRequest | undefined {
    const pending = this.#byTicket.get(ticket);
    if (pending !== undefined) this.#remove(pending);
    return pending;
  }

  takeExpired(now: number): readonly PendingRequest[] {
    const expired: PendingRequest[] = [];
    for (const pending of this.#outOfOrder) if (pending.deadline <= now) expired.push(pending);
    for (const pending of this.#byTicket.values()) {
      if (this.#outOfOrder.has(pending)) continue;
      if (pending.deadline > now) break;
      expired.push(pending);
    }
    for (const pending of expired) this.#remove(pending);
    return expired;
  }

  #remove(pending: PendingRequest): void {
    this.#byTicket.delete(pending.ticket);
    this.#dataBytes -= pending.data.length;
    if (pending.data.length > 0) this.#byData.delete(pending.data);
    if (this.#outOfOrder.size > 0) this.#outOfOrder.delete(pending);
  }
}

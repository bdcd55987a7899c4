/**
 * What this member was asked for and has not answered: by ticket, and by the bytes that went into the log. Pure.
 *
 * A leader meets its own bytes again, the very same array, when they are committed: so it need not decode them, nor
 * compare ids. A follower's come back from the leader as other arrays, and are found by their id.
 */
import type { InternalRaftRequest } from "../../wire/proto/gen/raft-internal.ts";
import type { Request } from "../../wire/proto/request.ts";

/** Requests that may wait at once: beyond them, who asks is told that there are too many. */
const PENDING_MAX = 131_072;

/** Bytes for the log that may wait at once: without a quorum they wait until their time is up. */
const PENDING_BYTES_MAX: number = 2 ** 28;

export interface Pending {
  readonly ticket: number;
  /** Monotonic milliseconds. */
  readonly startedAt: number;
  readonly deadline: number;
  /** What goes, or went, into the log. Empty for a read, which does not. */
  readonly data: Uint8Array;
  /** Of the v2 API, or of the v3 API. Neither for a membership change, and for a read. */
  readonly request: Request | undefined;
  readonly v3: InternalRaftRequest | undefined;
}

export class PendingRequests {
  readonly #byTicket = new Map<number, Pending>();
  readonly #byData = new Map<Uint8Array, Pending>();
  /** Those whose time is up before that of requests asked for earlier. */
  readonly #hurried = new Set<Pending>();
  /** The latest deadline of those that are not hurried: they are in order. */
  #lastDeadline = 0;
  #dataBytes = 0;

  /** Whether it may wait, too. */
  hasRoomFor(data: Uint8Array): boolean {
    return this.size < PENDING_MAX && this.#dataBytes + data.length <= PENDING_BYTES_MAX;
  }

  get size(): number {
    return this.#byTicket.size;
  }

  has(ticket: number): boolean {
    return this.#byTicket.has(ticket);
  }

  add(pending: Pending): void {
    this.#byTicket.set(pending.ticket, pending);
    this.#dataBytes += pending.data.length;
    if (pending.data.length > 0) this.#byData.set(pending.data, pending);
    if (pending.deadline < this.#lastDeadline) this.#hurried.add(pending);
    else this.#lastDeadline = pending.deadline;
  }

  /** Finds by the array itself, not by what is in it. It is pending no longer. */
  takeByData(data: Uint8Array): Pending | undefined {
    const pending = this.#byData.get(data);
    if (pending !== undefined) this.#remove(pending);
    return pending;
  }

  take(ticket: number): Pending | undefined {
    const pending = this.#byTicket.get(ticket);
    if (pending !== undefined) this.#remove(pending);
    return pending;
  }

  /** Those whose time is up; they are pending no longer. */
  takeExpired(now: number): readonly Pending[] {
    const expired: Pending[] = [];
    for (const pending of this.#hurried) if (pending.deadline <= now) expired.push(pending);
    for (const pending of this.#byTicket.values()) {
      if (this.#hurried.has(pending)) continue;
      if (pending.deadline > now) break;
      expired.push(pending);
    }
    for (const pending of expired) this.#remove(pending);
    return expired;
  }

  #remove(pending: Pending): void {
    this.#byTicket.delete(pending.ticket);
    this.#dataBytes -= pending.data.length;
    if (pending.data.length > 0) this.#byData.delete(pending.data);
    if (this.#hurried.size > 0) this.#hurried.delete(pending);
  }
}

/** A member's state of one lease. Pure. Source: etcd `server/lease/lessor.go` (Lease). */

import { encodeUint64 } from "#lib/bytes/bytes.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import type { HeapItem } from "#lib/heap.ts";

/** A reading of a monotonic clock. */
export type Milliseconds = number;

export class Lease implements HeapItem {
  readonly id: bigint;
  /** The granted TTL in seconds. */
  readonly ttl: number;
  /** The seconds left at the last checkpoint, or 0 if there was no checkpoint since the last renewal. */
  remainingTtl: number;
  /**
   * The proposal that this leader has pending for the lease: a checkpoint, or the reset of a checkpoint for a renewal.
   */
  inFlight: "checkpoint" | "renewal" | undefined = undefined;
  /** Infinity unless this member is the primary. */
  expiry = Number.POSITIVE_INFINITY;
  /** The time of the next expiry check: no later than `expiry`, or the retry time once it has expired. */
  dueAt = Number.POSITIVE_INFINITY;
  heapIndex = -1;
  /** The attached keys as latin1 strings. The set is allocated on first use. */
  keys: Set<string> | undefined = undefined;

  constructor(id: bigint, ttl: number, remainingTtl = 0) {
    this.id = id;
    this.ttl = ttl;
    this.remainingTtl = remainingTtl;
  }

  /** The TTL that a new primary starts with. */
  get secondsLeft(): number {
    return this.remainingTtl > 0 ? this.remainingTtl : this.ttl;
  }
}

/** The key in the bucket `lease`: the id as eight big-endian bytes. */
export function toLeaseKey(id: bigint): string {
  return decodeLatin1(encodeUint64(id));
}

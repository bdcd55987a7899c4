/** One lease as a member knows it. Pure. Source: etcd `server/lease/lessor.go` (Lease). */
import type { Milliseconds, Queued } from "./expiry-queue.ts";

export class Lease implements Queued {
  readonly id: bigint;
  /** Seconds that it was granted for. */
  readonly ttl: number;
  /** Seconds that it had left at its last checkpoint; 0: there was none since it was renewed. */
  remainingTtl: number;
  /** What this member, leading, has on its way through the log: how much is left, or that its holder renews it. */
  underway: "checkpoint" | "renewal" | undefined = undefined;
  /** Infinite as long as another member tells when it ends. */
  expiry: Milliseconds = Number.POSITIVE_INFINITY;
  /** When to look at it: not after `expiry`, or again after it was offered. */
  dueAt: Milliseconds = Number.POSITIVE_INFINITY;
  place = -1;
  /** That go when it goes; undefined: none so far. Latin1 strings. */
  keys: Set<string> | undefined = undefined;

  constructor(id: bigint, ttl: number, remainingTtl = 0) {
    this.id = id;
    this.ttl = ttl;
    this.remainingTtl = remainingTtl;
  }

  /** Seconds that it lives for when another member begins to tell when it ends. */
  get secondsLeft(): number {
    return this.remainingTtl > 0 ? this.remainingTtl : this.ttl;
  }
}

/** The name of a lease in its bucket: eight bytes, big-endian. */
export function bucketKey(id: bigint): string {
  const high = Number(BigInt.asUintN(32, id >> 32n));
  const low = Number(BigInt.asUintN(32, id));
  let key = "";
  for (const half of [high, low])
    for (let shift = 24; shift >= 0; shift -= 8) key += String.fromCharCode((half >>> shift) & 0xff);
  return key;
}

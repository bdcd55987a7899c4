/** The clock for the expiration of v2 keys. */
import { wallClock } from "#lib/time/wall-clock.ts";

/** Nanoseconds since 1970, with millisecond resolution. */
export function nowNanoseconds(): bigint {
  return BigInt(wallClock.read().earliest) * 1_000_000n;
}

/** The time at which a new TTL starts. It differs from `nowNanoseconds` only just after a jump of the clock. */
export function ttlStartNanoseconds(): bigint {
  return BigInt(wallClock.read().latest) * 1_000_000n;
}

/** The clock that expirations are computed by. */

/** Nanoseconds since 1970, as fine as the machine tells. */
export function nowNanoseconds(): bigint {
  return BigInt(Date.now()) * 1_000_000n;
}

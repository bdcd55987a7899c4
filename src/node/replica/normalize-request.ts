/** A request as everybody will read it out of the log. Pure. */
import type { Request } from "../../wire/proto/request.ts";

/**
 * Returns the request as other members will decode it: lone surrogates become U+FFFD, and times wrap to 64 bits. The
 * proposer skips decoding, and must still apply the same request as the others.
 */
export function wellFormed(request: Request): Request {
  const { path, val, prevValue, expiration } = request;
  const isNormal =
    path.isWellFormed() &&
    val.isWellFormed() &&
    prevValue.isWellFormed() &&
    (expiration === 0n || BigInt.asIntN(64, expiration) === expiration);
  if (isNormal) return request;
  return {
    ...request,
    path: path.toWellFormed(),
    val: val.toWellFormed(),
    prevValue: prevValue.toWellFormed(),
    expiration: BigInt.asIntN(64, expiration),
  };
}

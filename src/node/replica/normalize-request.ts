/** A request as everybody will read it out of the log. Pure. */
import type { Request } from "../../wire/proto/request.ts";

/**
 * The same request, or one with U+FFFD for halves of surrogate pairs that stand alone, and times that fit 64 bits: the
 * bytes cannot say anything else, and who proposed it must not apply something other than the other members.
 */
export function wellFormed(request: Request): Request {
  const { path, val, prevValue, expiration } = request;
  const isWhole =
    path.isWellFormed() &&
    val.isWellFormed() &&
    prevValue.isWellFormed() &&
    (expiration === 0n || BigInt.asIntN(64, expiration) === expiration);
  if (isWhole) return request;
  return {
    ...request,
    path: path.toWellFormed(),
    val: val.toWellFormed(),
    prevValue: prevValue.toWellFormed(),
    expiration: BigInt.asIntN(64, expiration),
  };
}

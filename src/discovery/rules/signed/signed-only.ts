/** Keeps etcd's discovery protocols, which carry no signature, away from signed tokens. Pure. */
import { SIGNED_TOKEN } from "#discovery-api/messages/protocol.ts";
import type { Token } from "../cluster.ts";
import { rejectRequest } from "../rejection.ts";

export const SIGNED_ONLY =
  "this is a signed token, which etcd cannot use by itself; start etcd with `quorate join -- etcd …`, with the join URL in QUORATE_JOIN_URL";

/** Checks only the form of the text. The token need not exist. */
export function isSignedToken(text: string): text is Token {
  return SIGNED_TOKEN.test(text);
}

/**
 * Rejects a signed token. Only the token's form is checked, so the result is the same before the token exists.
 * @throws RefusedError signed_only.
 */
export function checkNotSigned(token: string): void {
  if (isSignedToken(token)) rejectRequest("signed_only", SIGNED_ONLY);
}

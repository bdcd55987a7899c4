/** The headers that make `/new` safe to retry. Pure. */

export const IDEMPOTENCY_HEADER = "Idempotency-Key";
/**
 * A response header that is `true` or `false` if the request had a key. A service that ignores the key does not send
 * it.
 */
export const REPLAYED_HEADER = "Idempotent-Replayed";

/** The key gives access to its token, so it must be as hard to guess as the token. Both a UUID and base64 match. */
export const IDEMPOTENCY_KEY = /^[\w.:+/=~-]{32,255}$/;
export const IDEMPOTENCY_KEY_FORM =
  "a secret of 32 to 255 letters, digits and _.:+/=~-, such as the output of `openssl rand -hex 16`";

/**
 * The headers, forms, limits and texts that the service and its clients must agree on, apart from JSON. Other releases send and
 * expect them too, so they must not change. Pure.
 */

/** The tokens that `/new` creates have 32 lower-case hex digits, or 40 as in the examples of etcd's documentation. */
export const MINTED_TOKEN = /^(?:[0-9a-f]{32}|[0-9a-f]{40})$/;

/** A signed token has 48 hex digits, so nobody can create an open token of the same name. */
export const SIGNED_TOKEN = /^[0-9a-f]{48}$/;

/**
 * Shortens a token. The result is enough to tell two clusters or two secrets apart, but not to find the token's page.
 */
export function abbreviateToken(token: string): string {
  return token.slice(0, 12);
}

/** If two clocks differ by more than this, one of them is considered wrong. */
export const CLOCK_SKEW_MAX_MS = 600_000;

/** A report names at most this many replaced clusters, and drops the oldest. */
export const REPLACED_MAX = 16;

/** The prefix of the DNS label that is derived from a token's hash. */
export const HASHED_LABEL_PREFIX = "dns";

/** The request header that makes `/new` safe to retry. */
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

/** The responses of `/new` and `?domain` have the status's `lifetime` in this header. */
export const LIFETIME_HEADER = "X-Quorate-Lifetime";

/** `/new` names a DNS token's domain in this header, because tools such as OpenTofu would log the URL of `?domain`. */
export const DOMAIN_HEADER = "X-Quorate-Domain";

/** The TXT record at a token's domain has this string while the token, and so its names, has an expiry. */
export const EXPIRING_TXT = "expires=true";

/** The TTL of a DNS token's records, and so the time that its owner has to wait after an edit. */
export const DNS_TOKEN_TTL_SECONDS = 30;

/** The service has no real cluster or member ID, so its v3 headers have "quorate" in ASCII for both. */
export const SERVICE_ID = 0x71_75_6f_72_61_74_65n;

// Our tools recognise a discovery service by the next two texts, because the protocols have no field for that.

/** Begins the gRPC error for a call that only a real etcd would serve. */
export const DISCOVERY_ONLY = "etcdserver: permission denied: this is a discovery service";

/** The body of the response to an unknown ACME challenge. */
export const NO_CHALLENGE = "no such challenge is pending";

/**
 * Every reason for which the service refuses a request. http/v2-error.ts and v3/refusals.ts map them to status codes,
 * and do not compile until a new reason has its row. Pure.
 */
import { RefusedError } from "#lib/errors.ts";

const REFUSAL_CODES = [
  // creating a token
  /** The client has reached `--rate-limit`, which also applies to large reports. */
  "too_many_requests",
  "size_out_of_range",
  "bad_declaration",
  "bad_domain",
  "bad_label",
  "domain_not_allowed",
  "domain_taken",
  /** A custom token exists with another size. */
  "size_fixed",
  // any request for a token
  "token_unknown",
  "token_expired",
  /** A client deleted the token. */
  "token_retired",
  /** The client has reached `--store-write-limit`. */
  "too_many_writes",
  // a member's registration
  "value_malformed",
  /** The ID is registered with another value, or with the same value in a complete cluster. */
  "member_exists",
  "name_taken",
  "url_taken",
  /** A loopback or unspecified address in a cluster of several machines. */
  "loopback_url",
  /** Two machines use etcd's default peer URL, which gives them the same ID and value. */
  "defaulted_url",
  "discovery_url_mismatch",
  /** The other members use the other discovery protocol. */
  "protocol_mismatch",
  "too_many_members",
  /** The client has reached `--registration-limit`. */
  "too_many_registrations",
  // a member's deletion
  "member_unknown",
  "sealed",
  /** A v3 member is waiting and would not notice the deletion. */
  "waited_for",
  "too_many_removals",
  // access and administration
  /** The key is missing or wrong. */
  "key_required",
  "admin_disabled",
  "bad_extension",
  "bad_cursor",
  // a report or a resize
  "incomplete",
  "report_unproven",
  "report_stale",
  "other_cluster",
] as const;

export type RefusalCode = (typeof REFUSAL_CODES)[number];

/** A temporary refusal. The client may repeat the request later. */
export class RetryLaterError extends RefusedError {
  readonly retryAfterSeconds: number;

  constructor(code: RefusalCode, message: string, retryAfterSeconds: number) {
    super(code, message);
    this.retryAfterSeconds = retryAfterSeconds;
  }
}

/** A refusal that only a new token can fix. The HTTP and gRPC layers know the service's URL, and add the command. */
export class TokenGoneError extends RefusedError {
  messageWithAdvice(baseUrl: string): string {
    return `${this.message}; get a new one: ${newTokenCommand(baseUrl)}`;
  }
}

export function newTokenCommand(baseUrl: string): string {
  return `curl "${baseUrl}/new?size=3"`;
}

/** Throws a RefusedError. The message must name the problem, the offending value and the next step. */
export function refuse(code: RefusalCode, message: string, options?: ErrorOptions): never {
  throw new RefusedError(code, message, options);
}

export function refuseCursor(): never {
  return refuse("bad_cursor", "the cursor is not valid; pass `next` from the previous response unchanged");
}

export function isRefusalCode(code: string): code is RefusalCode {
  return (REFUSAL_CODES as readonly string[]).includes(code);
}

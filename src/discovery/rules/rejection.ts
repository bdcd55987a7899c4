/** The errors with which the service rejects a request. Pure. */
import type { RejectionCode } from "#lib/error-codes.ts";
import { type AdviceOptions, RefusedError } from "#lib/errors.ts";

/** A temporary rejection. The client may repeat the request later. */
export class RetryLaterError extends RefusedError {
  readonly retryAfterSeconds: number;

  constructor(code: RejectionCode, problem: string, retryAfterSeconds: number, options?: AdviceOptions) {
    super(code, problem, options);
    this.retryAfterSeconds = retryAfterSeconds;
  }
}

/**
 * The token is unknown, expired or deleted. The HTTP and gRPC layers know the service's URL, so they add the command
 * that creates a new token.
 */
export class TokenGoneError extends RefusedError {
  formatWithAdvice(baseUrl: string, isSigned = false): string {
    if (!isSigned) return `${this.message}; get a new one: ${formatNewTokenCommand(baseUrl)}`;
    return this.code === "token_deleted"
      ? `${this.message}; get a new one with \`quorate new --signed\`, or bring it back for a running cluster with \`quorate adopt --join-url JOIN_URL\``
      : `${this.message}; a running cluster creates it again with its next report, or with \`quorate adopt --join-url JOIN_URL\``;
  }
}

export function formatNewTokenCommand(baseUrl: string): string {
  return `curl "${baseUrl}/new?size=3"`;
}

/** Throws a RefusedError. The problem must name the offending value. */
export function rejectRequest(code: RejectionCode, problem: string, options?: AdviceOptions): never {
  throw new RefusedError(code, problem, options);
}

export function rejectCursor(): never {
  return rejectRequest("bad_cursor", "the cursor is not valid", {
    advice: "pass `next` from the previous response unchanged",
  });
}

/** The errors with which the service rejects a request. Pure. */

import { CHECK_TOKEN } from "#discovery-api/messages/boot-advice.ts";
import type { RejectionCode } from "#lib/error-codes.ts";
import { type AdviceOptions, RefusedError } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";

/** A temporary rejection. The client may repeat the request later. */
export class RetryLaterError extends RefusedError {
  readonly retryAfterSeconds: number;

  constructor(code: RejectionCode, problem: string, retryAfterSeconds: number, options?: AdviceOptions) {
    super(code, problem, options);
    this.retryAfterSeconds = retryAfterSeconds;
  }
}

/** The token is unknown, expired or deleted. The HTTP and gRPC layers know the service's URL, so they add the advice. */
export class TokenGoneError extends RefusedError {
  /** etcd logs this. Its user may not have quorate, so the link leads to the service's own copy of the guide. */
  static formatAdvice(url: string, create = `get a new token: ${formatNewTokenCommand(url)}`): string {
    return `if the cluster is running, replace this member (see ${url}/docs/bootstrap/members#replace-a-failed-member); only for a new cluster, ${create}`;
  }

  formatWithAdvice(baseUrl: string, isSigned = false): string {
    const check = this.code === "token_unknown" ? `${CHECK_TOKEN}; ` : "";
    if (!isSigned) return `${this.message}; ${check}${TokenGoneError.formatAdvice(baseUrl)}`;
    return this.code === "token_deleted"
      ? `${this.message}; if the cluster is running, bring it back with \`quorate adopt --join-url JOIN_URL\`; only for a new cluster, get a new one with \`quorate new --signed\``
      : `${this.message}; a running cluster creates it again with its next report, or with \`quorate adopt --join-url JOIN_URL\``;
  }
}

export function formatNewTokenCommand(baseUrl: string): string {
  return `curl ${quoteForShell(`${baseUrl}/new?size=3`)}`;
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

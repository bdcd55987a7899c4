/**
 * Builds responses in etcd's v2 format and in plain text. Their headers are plain objects, which keeps the case of
 * their names for scripts. etcd prints an error as `message (cause) [index]`, so `cause` holds our explanation.
 * Source of codes and messages: etcd server/etcdserver/api/v2error/error.go.
 */
import type { ErrorCode } from "#lib/error-codes.ts";
import { escapeUnit } from "#lib/terminal/printable.ts";
import { REJECTION_STATUSES } from "../service/rejection-statuses.ts";

export const DISCOVERY_V2_ERRORS = {
  keyNotFound: { status: 404, errorCode: 100, message: "Key not found" },
  deleted: { status: 410, errorCode: 100, message: "Key not found" },
  alreadyExists: { status: 412, errorCode: 105, message: "Key already exists" },
  conflict: { status: 409, errorCode: 105, message: "Key already exists" },
  readOnly: { status: 403, errorCode: 107, message: "Root is read only" },
  unauthorized: { status: 401, errorCode: 110, message: "The request requires user authentication" },
  invalidField: { status: 400, errorCode: 209, message: "Invalid field" },
  otherParameters: { status: 422, errorCode: 209, message: "Invalid field" },
  invalidForm: { status: 400, errorCode: 210, message: "Invalid POST form" },
  bodyTooLarge: { status: 413, errorCode: 210, message: "Invalid POST form" },
  // etcd has no code for these three errors. Its client reads a missing code as 0.
  needsHttps: { status: 403, errorCode: 0, message: "HTTPS Required" },
  methodNotAllowed: { status: 405, errorCode: 0, message: "Method Not Allowed" },
  tooManyRequests: { status: 429, errorCode: 0, message: "Too Many Requests" },
  /**
   * A registration that could not be stored. The status is not a 5xx, because etcd would then exit without printing
   * why.
   */
  notStored: { status: 403, errorCode: 300, message: "Raft Internal Error" },
  /** A read that failed temporarily. etcd retries it with backoff. */
  unavailable: { status: 503, errorCode: 300, message: "Raft Internal Error" },
};

export type V2RejectionName = keyof typeof DISCOVERY_V2_ERRORS;

/** Maps an error code to a v2 error. Codes that are not in the table come from parsing parameters. */
export function toV2ErrorName(code: ErrorCode): V2RejectionName {
  return REJECTION_STATUSES[code]?.[0] ?? "invalidField";
}

/** Returns the HTTP status. */
export function getV2ErrorStatus(name: V2RejectionName): number {
  return DISCOVERY_V2_ERRORS[name].status;
}

export const JSON_TYPE = "application/json";
export const NO_STORE = { "Cache-Control": "no-store" };

/**
 * Formats etcd's JSON error.
 * @param index The client may wait from the next index.
 */
export function formatV2ErrorBody(name: V2RejectionName, cause: string, index: number): string {
  const { errorCode, message } = DISCOVERY_V2_ERRORS[name];
  return JSON.stringify({ errorCode, message, cause, index });
}

/**
 * Builds a response with etcd's JSON error.
 * @param extra More headers, such as Allow or Retry-After.
 */
export function v2Error(
  name: V2RejectionName,
  cause: string,
  index: number,
  extra: Readonly<Record<string, string>> = {},
): Response {
  return v2Response(getV2ErrorStatus(name), formatV2ErrorBody(name, cause, index), index, extra);
}

/** Builds a response with the headers of etcd's v2 API. */
export function v2Response(
  status: number,
  body: string,
  index: number,
  extra?: Readonly<Record<string, string>>,
): Response {
  return new Response(body, { status, headers: { ...buildV2Headers(index), ...extra } });
}

export function buildV2Headers(index: number): Record<string, string> {
  return { "Content-Type": JSON_TYPE, "X-Etcd-Index": String(index), ...NO_STORE };
}

const PLAIN = { "Content-Type": "text/plain; charset=utf-8", ...NO_STORE };

export function plainText(text: string, extra?: Readonly<Record<string, string>>): Response {
  return new Response(text, { headers: { ...PLAIN, ...extra } });
}

/** Builds a plain-text error, for `/new` and the other paths that etcd does not request. */
export function plainTextError(
  status: number,
  message: string,
  extra: Readonly<Record<string, string>> = {},
): Response {
  const headers = { ...PLAIN, "X-Content-Type-Options": "nosniff", ...extra };
  return new Response(`${message}\n`, { status, headers });
}

/** Longer lists are cut: some clients reject headers of several KB. */
const WARNING_LENGTH_MAX = 2000;

/**
 * Builds the header `X-Quorate-Warning`, which is meant for people, or no header if there are no warnings. Characters
 * outside printable ASCII are escaped as `\uXXXX`.
 */
export function buildWarningHeader(warnings: readonly string[]): Readonly<Record<string, string>> {
  if (warnings.length === 0) return {};
  const text = warnings
    .join("; ")
    .slice(0, WARNING_LENGTH_MAX)
    .replaceAll(/[^\x20-\x7e]/g, escapeUnit);
  return { "X-Quorate-Warning": text.slice(0, WARNING_LENGTH_MAX) };
}

/** An error that a route throws. error-response.ts turns it into a response. */
export class V2Rejection extends Error {
  readonly reason: V2RejectionName;
  readonly headers: Readonly<Record<string, string>>;

  constructor(reason: V2RejectionName, cause: string, headers: Readonly<Record<string, string>> = {}) {
    super(cause);
    this.name = "V2Rejection";
    this.reason = reason;
    this.headers = headers;
  }

  get status(): number {
    return getV2ErrorStatus(this.reason);
  }
}

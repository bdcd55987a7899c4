/**
 * Validates and parses a request's headers. Pure, so heads can be cached and shared between requests.
 * Source: RFC 9113 §8.2, §8.3; grpc-go `internal/transport/http2_server.go` operateHeaders, `http_util.go`.
 */

import { decodeBase64 } from "#lib/bytes/base64.ts";
import { getHeaderListBytes } from "#net/server/header-size.ts";
import { Code } from "../proto/rpc-error.ts";

export interface RequestHead {
  readonly method: string;
  readonly path: string;
  readonly scheme: string;
  /** `:authority`, or else the Host header. Empty if the request has neither. */
  readonly authority: string;
  /** Alternating names and values in the client's order, without pseudo-headers. For gRPC, only `METADATA_NAMES`. */
  readonly fields: readonly string[];
  readonly contentLength: number | undefined;
  /** The size of all headers (RFC 9113 §6.5.2). */
  readonly bytes: number;
  /** Undefined if the request is not gRPC. */
  readonly grpc: GrpcHead | undefined;
}

export interface GrpcHead {
  /** The content type of the response. */
  readonly contentType: string;
  /** Undefined if `grpc-timeout` is absent or invalid. */
  readonly timeoutMs: number | undefined;
  /** The value of `grpc-encoding`. Empty or `identity` means uncompressed. */
  readonly encoding: string;
  readonly acceptsGzip: boolean;
  /** If set, the call is invalid and fails at once with this status. */
  readonly rejection: HeadRejection | undefined;
}

export interface HeadRejection {
  readonly httpStatus: string;
  readonly code: Code;
  readonly message: string;
}

/** The metadata that handlers can read. A call may last indefinitely, so it does not keep any other headers. */
export const METADATA_NAMES = [
  "authorization",
  "client-api-version",
  "forwarded",
  "grpcgateway-accept",
  "hasleader",
  "token",
  "via",
  "x-forwarded-for",
  "x-quorate-connection",
  "x-real-ip",
] as const;
export type MetadataName = (typeof METADATA_NAMES)[number];

const GRPC = "application/grpc";
/** A token without upper-case letters (RFC 9110 §5.6.2). */
const NAME = /^[!#$%&'*+\-.^_`|~0-9a-z]+$/;
/** RFC 9113 §8.2.1. */
// oxlint-disable-next-line no-control-regex -- the pattern finds forbidden control characters
const BAD_VALUE = /[\0\r\n]|^[ \t]|[ \t]$/;
/** HTTP/1.1's connection-specific headers, which HTTP/2 forbids (RFC 9113 §8.2.2). */
export const CONNECTION_FIELDS: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);
const PSEUDO_FIELDS: ReadonlySet<string> = new Set([":method", ":scheme", ":authority", ":path"]);

/**
 * Parses a request's headers, given as alternating names and values.
 * @returns undefined for a malformed request (RFC 9113 §8.1.1).
 */
export function parseRequestHead(headers: readonly string[]): RequestHead | undefined {
  const pseudo = new Map<string, string>();
  let at = 0;
  for (; at < headers.length && headers[at]?.startsWith(":") === true; at += 2) {
    const name = headers[at] ?? "";
    const value = headers[at + 1] ?? "";
    if (!PSEUDO_FIELDS.has(name) || pseudo.has(name) || BAD_VALUE.test(value)) return undefined;
    pseudo.set(name, value);
  }
  const fields = headers.slice(at);
  if (!areFieldsValid(fields)) return undefined;
  const method = pseudo.get(":method") ?? "";
  const path = pseudo.get(":path") ?? "";
  const scheme = pseudo.get(":scheme") ?? "";
  const authority = pseudo.get(":authority") ?? getHeaderValues(fields, "host")[0] ?? "";
  if (!NAME.test(method.toLowerCase())) return undefined;
  if (method === "CONNECT") {
    if (pseudo.has(":scheme") || pseudo.has(":path") || authority === "") return undefined;
  } else if (scheme === "" || path === "") return undefined;
  const lengths = getHeaderValues(fields, "content-length");
  const [length] = lengths;
  if (lengths.some((each) => each !== length || !/^\d{1,15}$/.test(each))) return undefined;
  const grpc = parseGrpcHead(method, fields);
  // HTTP/1.1 would accept a whole URL, whose host need not be the one that a proxy has checked.
  if (grpc === undefined && method !== "CONNECT" && !path.startsWith("/") && path !== "*") return undefined;
  return {
    method,
    path,
    scheme,
    authority,
    fields: grpc === undefined ? fields : selectMetadata(fields),
    contentLength: length === undefined ? undefined : Number(length),
    bytes: getHeaderListBytes(headers),
    grpc,
  };
}

/** Returns all values of a header in order. `name` must be in lower case. */
export function getHeaderValues(fields: readonly string[], name: string): string[] {
  const values: string[] = [];
  for (let at = 0; at < fields.length; at += 2) {
    if (fields[at] === name) values.push(fields[at + 1] ?? "");
  }
  return values;
}

function selectMetadata(fields: readonly string[]): string[] {
  const selected: string[] = [];
  for (let at = 0; at < fields.length; at += 2) {
    const name = METADATA_NAMES.find((known) => known === fields[at]);
    if (name !== undefined) selected.push(name, fields[at + 1] ?? "");
  }
  return selected;
}

function areFieldsValid(fields: readonly string[]): boolean {
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] ?? "";
    const value = fields[at + 1] ?? "";
    if (!NAME.test(name) || BAD_VALUE.test(value) || CONNECTION_FIELDS.has(name)) return false;
    if (name === "te" && value !== "trailers") return false;
  }
  return true;
}

function parseGrpcHead(method: string, fields: readonly string[]): GrpcHead | undefined {
  const [contentType = ""] = getHeaderValues(fields, "content-type");
  const subtype = parseContentSubtype(contentType);
  if (subtype === undefined) return undefined;
  const [timeout] = getHeaderValues(fields, "grpc-timeout");
  const timeoutMs = timeout === undefined ? undefined : parseTimeout(timeout);
  const accepted = getHeaderValues(fields, "grpc-accept-encoding").flatMap((each) => each.split(","));
  return {
    contentType: subtype === "" ? GRPC : `${GRPC}+${subtype}`,
    timeoutMs: typeof timeoutMs === "number" ? timeoutMs : undefined,
    encoding: getHeaderValues(fields, "grpc-encoding").at(-1) ?? "",
    acceptsGzip: accepted.some((each) => each.trim() === "gzip"),
    rejection: findRejection(method, fields, typeof timeoutMs === "string" ? timeoutMs : undefined),
  };
}

/** Returns the subtype, such as `proto` in `application/grpc+proto`, or undefined if the content type is not gRPC. */
function parseContentSubtype(contentType: string): string | undefined {
  if (contentType === GRPC) return "";
  if (!contentType.startsWith(GRPC)) return undefined;
  const separator = contentType[GRPC.length];
  return separator === "+" || separator === ";" ? contentType.slice(GRPC.length + 1) : undefined;
}

function findRejection(
  method: string,
  fields: readonly string[],
  badTimeout: string | undefined,
): HeadRejection | undefined {
  const reject = (httpStatus: string, message: string): HeadRejection => ({
    httpStatus,
    code: Code.internal,
    message,
  });
  const hosts = getHeaderValues(fields, "host").length;
  if (hosts > 1) {
    return reject("400", `num values of host: ${hosts}, must only have 1 value as per HTTP/2 spec`);
  }
  if (badTimeout !== undefined) return reject("400", `malformed grpc-timeout: ${badTimeout}`);
  for (let at = 0; at < fields.length; at += 2) {
    const [name = "", value = ""] = fields.slice(at, at + 2);
    if (name.endsWith("-bin") && decodeBinary(value) === undefined) {
      return reject(
        "400",
        `malformed binary metadata ${JSON.stringify(value)} in header ${JSON.stringify(name)}`,
      );
    }
  }
  if (method !== "POST") {
    const text = `Received a HEADERS frame with :method ${JSON.stringify(method)} which should be POST`;
    return reject("405", text);
  }
  return undefined;
}

/**
 * Decodes metadata whose name ends in `-bin`: base64 with optional padding. Source: gRPC `doc/PROTOCOL-HTTP2.md`.
 * Returns the decoded bytes, or undefined if the text is not valid base64.
 */
export function decodeBinary(text: string): Uint8Array | undefined {
  // Padding must be correct if it is present.
  return decodeBase64(text.endsWith("=") ? text : text.padEnd(Math.ceil(text.length / 4) * 4, "="));
}

const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
/** The length includes the digits and the unit. */
const LENGTH_MIN = 2;
const LENGTH_MAX = 9;

/**
 * Parses `grpc-timeout`. Source: gRPC `doc/PROTOCOL-HTTP2.md`; grpc-go `internal/transport/http_util.go` decodeTimeout.
 * Returns the timeout in milliseconds, or grpc-go's error message if it is invalid.
 */
export function parseTimeout(text: string): number | string {
  const quoted = JSON.stringify(text);
  if (text.length < LENGTH_MIN) return `transport: timeout string is too short: ${quoted}`;
  if (text.length > LENGTH_MAX) return `transport: timeout string is too long: ${quoted}`;
  const unit = UNIT_MS[text.at(-1) ?? ""];
  if (unit === undefined) return `transport: timeout unit is not recognized: ${quoted}`;
  const digits = text.slice(0, -1);
  if (!/^\d+$/.test(digits)) return `strconv.ParseUint: parsing ${JSON.stringify(digits)}: invalid syntax`;
  return Number(digits) * unit;
}

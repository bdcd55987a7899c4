/**
 * Filters the headers that a proxy forwards, and preserves their case, order and repetitions. Pure. Source: etcd
 * `server/proxy/httpproxy/reverse.go`, RFC 9110 §7.6.1.
 */

/** Alternating names and values. */
export type RawHeaders = readonly string[];

const HOP_BY_HOP = new Set([
  "connection",
  "keep-alive",
  "proxy-authenticate",
  "proxy-authorization",
  "proxy-connection",
  "te",
  "trailer",
  "trailers",
  "transfer-encoding",
  "upgrade",
]);

/** The proxy has begun to read the body, so it sets the length itself and needs no 100 Continue. */
const BODY_HEADERS = ["content-length", "expect"];
const DROPPED_FROM_REQUESTS = new Set([...HOP_BY_HOP, ...BODY_HEADERS]);

export interface ForwardedRequest {
  readonly rawHeaders: RawHeaders;
  /** Undefined on a Unix socket. */
  readonly clientAddress: string | undefined;
  /** The Host header for a request that has none. */
  readonly endpointHost: string;
  /** Undefined for a request without a body. */
  readonly bodyBytes: number | "unknown" | undefined;
  /** More headers to drop, in lower case. */
  readonly withheld?: readonly string[];
}

/** Returns alternating names and values, with Host first and the client added to X-Forwarded-For. */
export function filterRequestHeaders({
  rawHeaders,
  clientAddress,
  endpointHost,
  bodyBytes,
  withheld = [],
}: ForwardedRequest): string[] {
  const dropped = listConnectionHeaders(rawHeaders);
  const passed: string[] = [];
  const forwardedFor: string[] = [];
  let host: string | undefined;
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] ?? "";
    const value = rawHeaders[at + 1] ?? "";
    const lower = name.toLowerCase();
    if (lower === "host") host ??= value;
    else if (lower === "x-forwarded-for") forwardedFor.push(value);
    else if (!DROPPED_FROM_REQUESTS.has(lower) && !withheld.includes(lower) && !dropped?.has(lower))
      passed.push(name, value);
  }
  if (clientAddress !== undefined) forwardedFor.push(clientAddress);
  if (forwardedFor.length > 0) passed.push("X-Forwarded-For", forwardedFor.join(", "));
  if (bodyBytes === "unknown") passed.push("Transfer-Encoding", "chunked");
  else if (bodyBytes !== undefined) passed.push("Content-Length", String(bodyBytes));
  return ["Host", host ?? endpointHost, ...passed];
}

/** The proxy's own `--cors` decides. Besides, a browser rejects a response that has these headers twice. */
const CORS_HEADERS = ["origin", "methods", "headers"].map((name) => `access-control-allow-${name}`);
const DROPPED_FROM_RESPONSES = new Set([...HOP_BY_HOP, ...CORS_HEADERS]);

/** Drops the CORS and hop-by-hop headers (RFC 9110 §7.6.1). Returns alternating names and values, like Node's `rawHeaders`. */
export function filterResponseHeaders(rawHeaders: RawHeaders): string[] {
  const dropped = listConnectionHeaders(rawHeaders);
  const passed: string[] = [];
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] ?? "";
    const value = rawHeaders[at + 1] ?? "";
    const lower = name.toLowerCase();
    if (!DROPPED_FROM_RESPONSES.has(lower) && !dropped?.has(lower)) passed.push(name, value);
  }
  return passed;
}

/** Returns the names in the Connection header, which are also hop-by-hop headers. Most messages have no such header. */
function listConnectionHeaders(rawHeaders: RawHeaders): ReadonlySet<string> | undefined {
  let names: Set<string> | undefined;
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] ?? "";
    if (name.length !== "connection".length || name.toLowerCase() !== "connection") continue;
    names ??= new Set();
    for (const each of (rawHeaders[at + 1] ?? "").split(",")) names.add(each.trim().toLowerCase());
  }
  return names;
}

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
const BODY_HEADERS = new Set(["content-length", "expect"]);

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
  const dropped = new Set([
    ...HOP_BY_HOP,
    ...BODY_HEADERS,
    ...withheld,
    ...listConnectionHeaders(rawHeaders),
  ]);
  const passed: string[] = [];
  const forwardedFor: string[] = [];
  let host: string | undefined;
  for (const [name, value] of toPairs(rawHeaders)) {
    const lower = name.toLowerCase();
    if (lower === "host") host ??= value;
    else if (lower === "x-forwarded-for") forwardedFor.push(value);
    else if (!dropped.has(lower)) passed.push(name, value);
  }
  if (clientAddress !== undefined) forwardedFor.push(clientAddress);
  if (forwardedFor.length > 0) passed.push("X-Forwarded-For", forwardedFor.join(", "));
  if (bodyBytes === "unknown") passed.push("Transfer-Encoding", "chunked");
  else if (bodyBytes !== undefined) passed.push("Content-Length", String(bodyBytes));
  return ["Host", host ?? endpointHost, ...passed];
}

/** The proxy's own `--cors` decides. Besides, a browser rejects a response that has these headers twice. */
const CORS_HEADERS = ["origin", "methods", "headers"].map((name) => `access-control-allow-${name}`);

/** Drops the CORS and hop-by-hop headers (RFC 9110 §7.6.1). Returns alternating names and values, like Node's `rawHeaders`. */
export function filterResponseHeaders(rawHeaders: RawHeaders): string[] {
  const dropped = new Set([...HOP_BY_HOP, ...CORS_HEADERS, ...listConnectionHeaders(rawHeaders)]);
  return toPairs(rawHeaders).flatMap(([name, value]) =>
    dropped.has(name.toLowerCase()) ? [] : [name, value],
  );
}

/** Returns the names in the Connection header, which are also hop-by-hop headers. */
function listConnectionHeaders(rawHeaders: RawHeaders): string[] {
  return toPairs(rawHeaders)
    .filter(([name]) => name.toLowerCase() === "connection")
    .flatMap(([, value]) => value.split(",").map((each) => each.trim().toLowerCase()));
}

function toPairs(rawHeaders: RawHeaders): (readonly [name: string, value: string])[] {
  const found: (readonly [string, string])[] = [];
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    found.push([rawHeaders[at] ?? "", rawHeaders[at + 1] ?? ""]);
  }
  return found;
}

/**
 * Which headers pass a proxy. They keep their spelling, their order and their repetitions. Pure. Source: etcd
 * `server/proxy/httpproxy/reverse.go`, RFC 9110 §7.6.1.
 */

/** Names and values in turns, as node gives and takes them. */
export type RawHeaders = readonly string[];

/** About one connection only. */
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

/** What is said anew, since the whole body is there before the request goes on; and the wish to be asked for it. */
const OF_THE_BODY = new Set(["content-length", "expect"]);

export interface Passing {
  readonly rawHeaders: RawHeaders;
  /** The client's; undefined on a socket file. */
  readonly clientAddress: string | undefined;
  /** Where the request goes, for one that says no host. */
  readonly endpointHost: string;
  /** Bytes of the body; undefined: it has none. */
  readonly bodyBytes: number | undefined;
}

/** The headers of a request on its way to a member. */
export function requestHeaders({ rawHeaders, clientAddress, endpointHost, bodyBytes }: Passing): string[] {
  const dropped = new Set([...HOP_BY_HOP, ...OF_THE_BODY, ...namedByConnection(rawHeaders)]);
  const passed: string[] = [];
  const forwardedFor: string[] = [];
  let host: string | undefined;
  for (const [name, value] of pairs(rawHeaders)) {
    const lower = name.toLowerCase();
    if (lower === "host") host ??= value;
    else if (lower === "x-forwarded-for") forwardedFor.push(value);
    else if (!dropped.has(lower)) passed.push(name, value);
  }
  if (clientAddress !== undefined) forwardedFor.push(clientAddress);
  if (forwardedFor.length > 0) passed.push("X-Forwarded-For", forwardedFor.join(", "));
  if (bodyBytes !== undefined) passed.push("Content-Length", String(bodyBytes));
  return ["Host", host ?? endpointHost, ...passed];
}

/** The headers of an answer on its way to the client. */
export function responseHeaders(rawHeaders: RawHeaders): string[] {
  const dropped = new Set([...HOP_BY_HOP, ...namedByConnection(rawHeaders)]);
  return pairs(rawHeaders).flatMap(([name, value]) => (dropped.has(name.toLowerCase()) ? [] : [name, value]));
}

/** A connection may have more headers of its own, and says which. */
function namedByConnection(rawHeaders: RawHeaders): string[] {
  return pairs(rawHeaders)
    .filter(([name]) => name.toLowerCase() === "connection")
    .flatMap(([, value]) => value.split(",").map((each) => each.trim().toLowerCase()));
}

function pairs(rawHeaders: RawHeaders): (readonly [name: string, value: string])[] {
  const found: (readonly [string, string])[] = [];
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    found.push([rawHeaders[at] ?? "", rawHeaders[at + 1] ?? ""]);
  }
  return found;
}

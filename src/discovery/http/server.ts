/**
 * Serves an app and gRPC methods on every listen address. This is the service's interface to the listener, the scheduler
 * and the gRPC transport, so that routes need to know none of them.
 */

import type { IncomingMessage, RequestListener } from "node:http";
import type { Socket } from "node:net";
import { getRequestListener } from "@hono/node-server";
import type { Logger } from "pino";
import { GrpcServer } from "#etcd-api/server/server.ts";
import type { Methods } from "#etcd-api/server/service.ts";
import { must } from "#lib/assert.ts";
import { joinHostPort, unmapIpv4 } from "#lib/host-port.ts";
import { withoutZone } from "#lib/ipv6-zone.ts";
import type { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { type ClientSlots, PerClientLimit } from "#lib/limits/per-client-limit.ts";
import { getLane } from "#lib/limits/scheduler.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { ServerTls } from "#net/pki/tls.ts";
import { divideConnectionLimit, warnIfConnectionLimitLow } from "#net/server/connection-limit.ts";
import {
  getRejectionStatus,
  type HttpRejection,
  type HttpRejectionReason,
} from "#net/server/http-rejection.ts";
import { Listener, type ListenerLimits, type ListenerOptions } from "#net/server/listener.ts";
import { OpenConnections } from "#net/server/open-connections.ts";
import type { ClientAddresses } from "../access/client-address.ts";
import { type HttpAddress } from "../config/flag-values.ts";
import {
  COOKIE_BYTES_MAX,
  GRPC_REQUEST_BYTES_MAX,
  HEADER_BYTES_MAX,
  HEADER_COUNT_MAX,
  STREAMS_PER_CONNECTION_MAX,
} from "../config/limits.ts";
import { isExposed } from "../config/serve-flags.ts";
import type { App } from "./context.ts";
import { formatV2ErrorBody, JSON_TYPE, type V2RejectionName, v2Error } from "./responses.ts";

const HEADERS_TOO_LARGE = `the request has ${HEADER_COUNT_MAX} headers or more, or its line and headers are longer than ${HEADER_BYTES_MAX} bytes`;
const INVALID_URL = "the request's target and host do not form a valid URL";
/** A web Request cannot have such a URL, and RFC 9110 §4.2.4 forbids it. */
const URL_WITH_USER = /^https?:\/+[^/?#]*@/i;
/** How long a client may take to send a request. */
export type RequestTimeouts = Pick<ListenerLimits, "headersMs" | "requestMs" | "checkMs">;

/** These timeouts are generous, since etcd itself gives up on a request after 5 s. */
const TIMEOUTS: RequestTimeouts = { headersMs: 10_000, requestMs: 30_000, checkMs: 2_000 };
/** Longer than the 60 s idle timeout of load balancers, so that they close the connection first. */
const KEEP_ALIVE_MS = 75_000;
/** A connection is closed if its response makes no progress for `--wait-timeout` plus this time. */
const STALLED_MS = 60_000;

/** Allows the pings that etcd's discovery client sends every 10 s, and detects clients that have vanished. */
const GRPC_KEEPALIVE = { minTimeMs: 5_000, intervalMs: 60_000, timeoutMs: 20_000 };

export interface HttpServerOptions {
  readonly app: Pick<App, "fetch">;
  /** Replaces `app` and gRPC on the addresses that other machines reach without TLS. */
  readonly redirectApp?: Pick<App, "fetch"> | undefined;
  /** The value of `Strict-Transport-Security`. */
  readonly hsts?: string | undefined;
  readonly listen: readonly HttpAddress[];
  /** Needed when an address is https. */
  readonly tls: ServerTls | undefined;
  readonly budget?: MemoryBudget;
  readonly clients: Pick<
    ClientAddresses,
    "getDirectAddress" | "getForwardedAddress" | "getForwardedCallAddress"
  >;
  /**
   * The maximum number of connections, and of HTTP/2 requests, that one address may have open. 0 disables the limit.
   */
  readonly clientLimit: number;
  /** Called for each connection or HTTP/2 request that exceeds `clientLimit`. */
  readonly onClientLimit: (of: "connections" | "polls", ip: string) => void;
  readonly grpcMethods: Methods;
  /** The longest time that a long poll stays open. The limit for stalled connections is extended by this time. */
  readonly waitTimeoutMs: number;
  readonly timeouts?: RequestTimeouts;
  /** Returns the registry index for error responses that are sent before routing. */
  readonly index: () => number;
  readonly logger: Logger;
}

export interface HttpServer {
  /** The bound addresses as URLs, such as `http://127.0.0.1:8087`. */
  readonly addresses: readonly string[];
  /** Stops listening and finishes pending requests. Connections are cut after `deadlineMs`. */
  readonly close: (deadlineMs: number) => Promise<void>;
}

/** @throws EnvironmentError if any address cannot be bound, after closing the others. */
export async function startHttpServer(options: HttpServerOptions): Promise<HttpServer> {
  const listeners: Listener[] = [];
  // Any listener of the API can serve the HTTP/2 requests of all addresses, because they have the same limits.
  let apiListener: Listener | undefined;
  const grpc = createGrpcServer(options, () => must(apiListener, () => "HTTP/2 arrived before a listener"));
  const close = async (deadlineMs: number): Promise<void> => {
    await Promise.all([...listeners, grpc].map((server) => server.close(deadlineMs)));
  };

  warnIfConnectionLimitLow(options.logger);
  const shared = buildListenerOptions(options);
  const respond = createRequestHandler(options);
  const redirect = options.redirectApp && createRequestHandler({ ...options, app: options.redirectApp });
  try {
    for (const { scheme, host, port } of options.listen) {
      const secure = scheme === "https";
      const redirects = redirect !== undefined && isExposed({ scheme, host, port });
      const listener = await Listener.open({
        ...shared,
        address: { host, port },
        // An IPv6 address that is listed with the same port could not be bound otherwise.
        ipv4Only: options.listen.some((other) => other.port === port && other.host.includes(":")),
        namedBy: `--listen-http ${quoteForShell(`${scheme}://${joinHostPort(host, port)}`)}`,
        plain: !secure,
        tls: secure ? must(options.tls, () => "an https address without certificate files") : undefined,
        onRequest: redirects ? redirect : respond,
        onHttp2: redirects ? undefined : (socket) => grpc.serve(socket),
        // Hosts in the DNS zone can plant cookies for a public service, and HSTS prevents that only after a browser's
        // first visit.
        checkFirstBytes: secure && options.hsts !== undefined ? rejectExcessCookies : undefined,
      });
      listeners.push(listener);
      if (!redirects) apiListener ??= listener;
    }
  } catch (error) {
    await close(0);
    throw error;
  }
  let closed: Promise<void> | undefined;
  return {
    addresses: listeners.flatMap(({ urls }) => urls),
    close: (deadlineMs) => (closed ??= close(deadlineMs)),
  };
}

function createGrpcServer(options: HttpServerOptions, getListener: () => Listener): GrpcServer {
  const { timeouts = TIMEOUTS, clients, logger } = options;
  return new GrpcServer({
    methods: options.grpcMethods,
    limits: {
      headerBytesMax: HEADER_BYTES_MAX,
      receiveBytesMax: GRPC_REQUEST_BYTES_MAX,
      concurrentStreamsMax: STREAMS_PER_CONNECTION_MAX,
      rejectsGzip: true,
      // The memory budget limits them.
      bridgedRequestsMax: Number.POSITIVE_INFINITY,
    },
    headersTooLargeText: HEADERS_TOO_LARGE,
    keepalive: GRPC_KEEPALIVE,
    idle: { beforeFirstMs: timeouts.headersMs, betweenMs: KEEP_ALIVE_MS },
    getSlots: createClientLimit(options, "polls"),
    forwardedFor: (call) => clients.getForwardedCallAddress(call),
    fallback: (socket, client) => getListener().serveBridged(socket, client),
    logger,
  });
}

/** Returns the options that the listeners of all addresses share. */
function buildListenerOptions(
  options: HttpServerOptions,
): Partial<ListenerOptions> & Pick<ListenerOptions, "limits" | "onRejected" | "logger"> {
  const { timeouts = TIMEOUTS, clients, budget, logger } = options;
  const getSlots = createClientLimit(options, "connections");
  return {
    limits: {
      headerBytesMax: HEADER_BYTES_MAX,
      headerCountMax: HEADER_COUNT_MAX,
      connectionsMax: divideConnectionLimit().main,
      ...timeouts,
      keepAliveMs: KEEP_ALIVE_MS,
      stalledMs: options.waitTimeoutMs + STALLED_MS,
      readMs: 0,
      writeMs: 0,
    },
    connections: new OpenConnections(),
    budget,
    admits(socket) {
      const slots = getSlots(socket);
      if (slots?.take() === false) return false;
      socket.once("close", () => {
        slots?.release();
        getLane(socket).dropWork();
      });
      return true;
    },
    isProxy: (socket) => clients.getDirectAddress(socket) === undefined,
    forwardedFor: (incoming) => clients.getForwardedAddress(incoming),
    // gRPC offers only h2. Browsers and curl offer both, and HTTP/1.1 saves their requests the bridge.
    preferHttp1: true,
    hostOptional: true,
    hasSmallBodies: true,
    buildRejection: (reason) => buildJsonRejection(reason, options.index()),
    onRejected: (fields) => logger.debug(fields, "TLS handshake failed"),
    logger,
  };
}

/** Returns a function that finds a socket's share of `--client-limit`. A trusted proxy has no limit. */
function createClientLimit(
  { clients, clientLimit, onClientLimit }: HttpServerOptions,
  of: "connections" | "polls",
): (socket: Socket) => ClientSlots | undefined {
  const limit = new PerClientLimit(clientLimit);
  return (socket) => {
    const client = clients.getDirectAddress(socket);
    return client === undefined ? undefined : limit.getSlots(client, () => onClientLimit(of, client));
  };
}

/** Returns a handler that validates the headers and normalises Host before it calls the app. */
function createRequestHandler(options: HttpServerOptions): RequestListener {
  const { app, hsts } = options;
  // If the service has no https address of its own, a load balancer in front of it terminates TLS.
  const isBehindBalancer = options.tls === undefined;
  const listener = getRequestListener(app.fetch, {
    // This handles an invalid request target or Host header, before routing.
    errorHandler: () => v2Error("invalidField", INVALID_URL, options.index()),
  });
  return (incoming, outgoing) => {
    const problem = checkHeaders(incoming);
    if (problem !== undefined) {
      const body = formatV2ErrorBody("invalidField", problem.cause, options.index());
      // Respond after any earlier pipelined requests, then close the connection.
      outgoing.shouldKeepAlive = false;
      outgoing.writeHead(problem.status, {
        "Content-Type": JSON_TYPE,
        "Content-Length": Buffer.byteLength(body),
        "X-Etcd-Index": options.index(),
      });
      outgoing.end(body);
      return;
    }
    // Simple health probes use HTTP/1.0 without a Host header, so substitute the local address.
    if (incoming.headers.host === undefined && incoming.httpVersion === "1.0") {
      const { localAddress = "localhost", localPort } = incoming.socket;
      incoming.headers.host = joinHostPort(unmapIpv4(withoutZone(localAddress)), localPort ?? 0);
    }
    // `OPTIONS *` asks about the server as a whole (RFC 9110 §9.3.7).
    if (incoming.url === "*" && incoming.method === "OPTIONS") incoming.url = "/";
    if (hsts !== undefined && (isBehindBalancer || "encrypted" in incoming.socket))
      outgoing.setHeader("Strict-Transport-Security", hsts);
    void listener(incoming, outgoing);
  };
}

/** Returns an error if the request has a user in its URL, too many headers, or not exactly one valid Host header (RFC 9112 §3.2). */
function checkHeaders({
  url = "",
  headers: { host },
  rawHeaders,
  httpVersion,
}: IncomingMessage): { status: number; cause: string } | undefined {
  if (URL_WITH_USER.test(url)) return { status: 400, cause: INVALID_URL };
  // Early releases of Node 26 hide the headers beyond the limit instead of rejecting them, so a client could push out the
  // X-Forwarded-For that a proxy has appended.
  if (rawHeaders.length >= HEADER_COUNT_MAX * 2) return { status: 431, cause: HEADERS_TOO_LARGE };
  let hosts = 0;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at];
    if (name?.length === 4 && name.toLowerCase() === "host") hosts++;
  }
  // A proxy may have routed the request by a different Host header than the one that we would use.
  if (hosts > 1) return { status: 400, cause: `the request has ${hosts} Host headers; send one` };
  if (hosts === 0 && httpVersion !== "1.0")
    return { status: 400, cause: "the request has no Host header; HTTP/1.1 requires one" };
  // hono only checks the characters, which lets names such as 1.2.3.4.5 through.
  if (host !== undefined && !URL.canParse(`http://${host}`)) return { status: 400, cause: INVALID_URL };
  return undefined;
}

/**
 * Makes a browser delete cookies that would lock it out. Any website on the same domain can set cookies for our host,
 * and a browser then sends up to 180 of them, with 4 KiB each.
 * @param firstBytes The first TLS record, which has up to 16 KiB and may end in the middle of a header.
 */
function rejectExcessCookies(firstBytes: Buffer): HttpRejection | undefined {
  if (firstBytes.length <= COOKIE_BYTES_MAX) return undefined;
  const [head = ""] = firstBytes.toString("latin1").split("\r\n\r\n", 1);
  const [, cookies = ""] = /\r\ncookie: ([^\r]*)/i.exec(head) ?? [];
  if (cookies.length <= COOKIE_BYTES_MAX) return undefined;
  return {
    status: getRejectionStatus("headersTooLong"),
    contentType: "text/plain; charset=utf-8",
    headers: 'Clear-Site-Data: "cookies"\r\nCache-Control: no-store\r\nRefresh: 1\r\n',
    body:
      "Your browser sent too many cookies, so we asked it to delete the cookies of this domain.\n" +
      "If this page stays, close the domain's other tabs, and delete its cookies in the browser's settings.\n",
  };
}

/** Builds etcd's JSON error for a malformed, oversized or slow request. */
function buildJsonRejection(reason: HttpRejectionReason, index: number): HttpRejection {
  const [name, cause, headers = ""] = REJECTIONS[reason];
  return {
    status: getRejectionStatus(reason),
    contentType: JSON_TYPE,
    body: formatV2ErrorBody(name, cause, index),
    headers: `X-Etcd-Index: ${index}\r\n${headers}`,
  };
}

const MALFORMED = ["invalidField", "the request is not valid HTTP"] as const;
const REJECTIONS: Readonly<
  Record<HttpRejectionReason, readonly [name: V2RejectionName, cause: string, headers?: string]>
> = {
  malformed: MALFORMED,
  cutShort: MALFORMED,
  noHost: MALFORMED,
  headersTooLong: ["invalidField", HEADERS_TOO_LARGE],
  chunkExtensionsTooLong: ["invalidField", "the body's chunk extensions are too long"],
  tooSlow: ["invalidField", "the request did not arrive in time"],
  connect: [
    "methodNotAllowed",
    "CONNECT is for proxies, and this server is not a proxy",
    // These are the methods of all routes combined.
    "Allow: GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS\r\n",
  ],
};

/**
 * A listening address that serves HTTP/1.1 and HTTP/2, with or without TLS, and detects each from a connection's first
 * bytes. It applies the limits that a public server needs, and closes without interrupting responses.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { assert } from "../../lib/assert.ts";
import { Http1Meter, MeteredResponse } from "../../lib/http1-meter.ts";
import type { LogFields, Logger } from "../../lib/logger.ts";
import { http } from "../../lib/node-http.ts";
import type { SlowClientBudget } from "../../lib/slow-client-budget.ts";
import { throttledLog } from "../../lib/throttled-log.ts";
import type { ServerTls } from "../pki/tls.ts";
import { holdToDeadlines } from "./deadlines.ts";
import { failRequest } from "./fail-request.ts";
import { whenProtocolIsKnown } from "./first-bytes.ts";
import { limitFragments, SMALL_BODIES, STREAMED_BODIES } from "./limit-fragments.ts";
import { boundTo, type DoorAddress, listen } from "./listen.ts";
import { admit, inTurn } from "./pipeline.ts";
import { plainRefusal, type Refusal, type RefusalReason, reasonOf, refuse } from "./refusal.ts";
import { createTlsEnd, rawOf } from "./tls-handshake.ts";
import { CHOOSES_UPGRADES, serveUpgrades } from "./upgrade.ts";

export interface DoorLimits {
  /** The size of the request line and headers together. */
  readonly headerBytesMax: number;
  readonly headerCountMax: number;
  /** Further connections are closed on arrival. */
  readonly connectionsMax: number;
  /**
   * The time to receive the headers, from the connection or a later request's first byte. Also limits TLS handshakes.
   */
  readonly headersMs: number;
  /** The time from a request's first byte to the end of its body. */
  readonly requestMs: number;
  /** How often `headersMs` and `requestMs` are checked. */
  readonly checkMs: number;
  /** How long an idle connection stays open. */
  readonly keepAliveMs: number;
  /** A connection without any traffic for this long is closed; 0 means never. */
  readonly stalledMs: number;
  /** The longest pause in a request body. With 0, only `requestMs` applies. */
  readonly readMs: number;
  /** The longest time that a write may stall; 0 means no limit. */
  readonly writeMs: number;
}

export interface DoorOptions {
  readonly address: DoorAddress;
  /** What named the address, for errors: `--listen-client-urls http://127.0.0.1:2379`. */
  readonly namedBy: string;
  /** Serves without TLS. */
  readonly plain: boolean;
  /** Serves with TLS; with `plain`, the first byte of each connection decides. */
  readonly tls: ServerTls | undefined;
  readonly reusePort?: boolean;
  /** Called for each new connection. If it returns false, the connection is closed. */
  readonly admits?: (socket: Socket) => boolean;
  readonly limits: DoorLimits;
  /** Charged with the bytes that wait for these connections. Connections between members have their own limits. */
  readonly budget?: SlowClientBudget | undefined;
  /** The HTTP/1.1 handler. Without it, HTTP/1.1 connections are closed. */
  readonly onRequest: ((incoming: IncomingMessage, outgoing: ServerResponse) => void) | undefined;
  /**
   * Takes over an unread connection that starts with the HTTP/2 preface or chose h2 by ALPN. Without it, such
   * connections are closed and ALPN does not offer h2.
   */
  readonly onHttp2: ((socket: Socket) => void) | undefined;
  /** Chooses HTTP/1.1 if a TLS client offers both protocols. */
  readonly preferHttp1?: boolean;
  /** Lets handlers accept WebSocket requests with `takeUpgrade`. Otherwise the Upgrade header is ignored. */
  readonly webSockets?: boolean;
  /** Accepts HTTP/1.1 requests without a Host header. HTTP/1.0 never needs one. */
  readonly hostOptional?: boolean;
  /** Saves time on requests without a body: their stream has already ended and emits no events. */
  readonly endsEmptyBodies?: boolean;
  /** No request body is large or endless, so the stricter limit on fragments applies. */
  readonly hasSmallBodies?: boolean;
  /** The response to a request that never reaches the handler. The default is Go's. */
  readonly refusal?: (reason: RefusalReason) => Refusal;
  /** Called with etcd's log fields for each client that fails the TLS handshake. */
  readonly onRejected: (fields: LogFields) => void;
  readonly logger: Logger;
}

export interface Door {
  /** As bound, as URLs, one for each scheme that is served: `http://127.0.0.1:2379`. */
  readonly urls: readonly string[];
  /**
   * Takes no new connection, answers what is in flight, and resolves when all connections are closed. Those that were
   * given away by `onHttp2` are for whoever took them to end.
   * @param deadlineMs What is still open then is cut.
   */
  close(deadlineMs: number): Promise<void>;
}

/** How often a closing listener looks for connections that have become idle. */
const DRAIN_CHECK_MS = 20;
/** A documented option since Node 24, which the types of Node 22 lack. */
const OPTIMIZE_EMPTY_REQUESTS: object = { optimizeEmptyRequests: true };
/** etcd's TCP keep-alive interval. Probes find connections whose client has vanished. */
const PROBE_MS = 30_000;

/** @throws EnvironmentError when the address cannot be listened on. */
export async function openDoor(options: DoorOptions): Promise<Door> {
  const { limits, tls, plain, onHttp2, budget, logger } = options;
  const refusalOf = options.refusal ?? plainRefusal;
  const sockets = new Set<Socket>();
  /** Of those, the ones on which nothing was asked yet, not even in which protocol. */
  const silent = new Set<Socket>();
  let closing = false;

  const serveRequest = (incoming: IncomingMessage, outgoing: ServerResponse): void => {
    try {
      if (options.hostOptional !== true && lacksHost(incoming)) writeRefusal(outgoing, refusalOf("noHost"));
      else options.onRequest?.(incoming, outgoing);
    } catch (error) {
      failRequest(logger, outgoing, error);
    }
  };
  const admitRequest = (incoming: IncomingMessage, outgoing: ServerResponse): boolean => {
    if (options.hasSmallBodies !== true) {
      if (mayBeChunked(incoming, limits)) limitFragments(incoming, incoming.socket, STREAMED_BODIES);
    } else if (mayBeChunked(incoming, limits) || "content-length" in incoming.headers) {
      limitFragments(incoming, incoming.socket, SMALL_BODIES);
    }
    return admit(incoming.socket, outgoing);
  };
  const server = http.createServer(
    {
      ...(options.webSockets === true && CHOOSES_UPGRADES),
      ...(options.endsEmptyBodies === true && OPTIMIZE_EMPTY_REQUESTS),
      ServerResponse: MeteredResponse,
      maxHeaderSize: limits.headerBytesMax,
      headersTimeout: limits.headersMs,
      requestTimeout: limits.requestMs,
      connectionsCheckingInterval: limits.checkMs,
      keepAliveTimeout: limits.keepAliveMs,
      // Refused below, in the words of the API.
      requireHostHeader: false,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: PROBE_MS,
    },
    (incoming, outgoing) => {
      const { socket } = incoming;
      if (!admitRequest(incoming, outgoing)) return;
      if (closing) outgoing.shouldKeepAlive = false;
      if (limits.readMs > 0) reading.set(socket, incoming);
      inTurn(outgoing, () => serveRequest(incoming, outgoing));
    },
  );
  /** The request that a connection brought last. */
  const reading = new WeakMap<Socket, IncomingMessage>();
  const http1 = listenerOf(server);
  if (options.webSockets === true) serveUpgrades(server, serveRequest);
  server.maxHeadersCount = limits.headerCountMax;
  server.maxConnections = limits.connectionsMax;
  server.timeout = limits.stalledMs;

  const serveHttp1 = (socket: Socket): void => {
    if (options.onRequest === undefined) {
      socket.destroy();
      return;
    }
    holdToDeadlines(socket, { ...limits, reading: () => awaitsBody(reading.get(socket)) });
    if (budget !== undefined) Http1Meter.attach(socket, budget.open(socket));
    http1(socket);
    // Looking at the first bytes has paused it; TLS and HTTP/2 take what is there, and then the handle below.
    socket.resume();
  };
  const serveHttp2 = (socket: Socket): void => {
    budget?.open(socket);
    if (onHttp2 === undefined) socket.destroy();
    else onHttp2(socket);
  };
  /** Plain, or what is left when TLS is taken off. */
  const serve = (socket: Socket): void => {
    const raw = rawOf(socket);
    silent.add(raw);
    whenProtocolIsKnown(socket, limits.headersMs, (protocol) => {
      silent.delete(raw);
      if (protocol === "http2") serveHttp2(socket);
      // TLS within TLS is no HTTP either, and HTTP says so.
      else if (protocol === "http1" || socket !== raw || tlsEnd === undefined) serveHttp1(socket);
      else tlsEnd(socket);
    });
  };
  const serveSecure = (socket: TLSSocket): void => {
    silent.delete(rawOf(socket));
    if (socket.alpnProtocol === "h2") serveHttp2(socket);
    else serve(socket);
  };
  const tlsEnd =
    tls &&
    createTlsEnd({
      tls,
      protocols: protocolsOf(options),
      handshakeMs: limits.headersMs,
      onRejected: options.onRejected,
      onSecure: serveSecure,
    });

  server.on("connection", (socket: Socket) => {
    if (options.admits?.(socket) === false) {
      socket.on("error", () => socket.destroy());
      socket.destroy();
      return;
    }
    sockets.add(socket);
    silent.add(socket);
    socket.once("close", () => {
      sockets.delete(socket);
      silent.delete(socket);
    });
    if (plain || tlsEnd === undefined) serve(socket);
    else tlsEnd(socket);
  });
  server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
    if (!socket.writable || error.code === "ECONNRESET") socket.destroy();
    else refuse(socket as Socket, refusalOf(reasonOf(error)));
  });
  // Without a listener, Node sends this response itself, and the request escapes the limits.
  server.on("checkExpectation", (incoming, outgoing) => {
    if (admitRequest(incoming, outgoing)) outgoing.writeHead(417).end();
  });
  server.on("connect", (_incoming, socket) => refuse(socket as Socket, refusalOf("connect")));
  const warnOfDrop = throttledLog((msg, fields) => logger.warn(msg, fields));
  server.on("drop", () =>
    warnOfDrop("too many open connections; new ones are closed", {
      address: options.namedBy,
      "connections-max": limits.connectionsMax,
    }),
  );

  await listen(server, options);
  server.on("error", (error) => logger.error("a listener failed", { address: options.namedBy, error }));

  return {
    urls: schemesOf(options).map((scheme) => `${scheme}://${boundTo(server)}`),
    async close(deadlineMs) {
      closing = true;
      const closed = new Promise((resolve) => server.close(resolve));
      const closeIdle = setInterval(() => {
        server.closeIdleConnections();
        for (const socket of silent) socket.destroy();
      }, DRAIN_CHECK_MS);
      const deadline = setTimeout(() => {
        logger.warn("connections were still open at the end of the shutdown; closing them");
        for (const socket of sockets) socket.destroy();
      }, deadlineMs);
      await closed;
      clearInterval(closeIdle);
      clearTimeout(deadline);
    },
  };
}

function protocolsOf({ onHttp2, preferHttp1 }: DoorOptions): string[] {
  if (onHttp2 === undefined) return ["http/1.1"];
  return preferHttp1 === true ? ["http/1.1", "h2"] : ["h2", "http/1.1"];
}

function schemesOf({ address, plain, tls }: DoorOptions): string[] {
  const [open, secure] = "path" in address ? ["unix", "unixs"] : ["http", "https"];
  return [...(plain ? [open] : []), ...(tls === undefined ? [] : [secure])];
}

/** Takes node's own listener, which serves HTTP/1.1, off the server, so that a choice can be put before it. */
function listenerOf(server: Server): (socket: Socket) => void {
  const [listener, ...others] = server.listeners("connection");
  assert(listener !== undefined && others.length === 0, () => "node serves connections in another way now");
  server.removeAllListeners("connection");
  return listener.bind(server) as (socket: Socket) => void;
}

/** Node drops the headers beyond the limit, but its parser still obeys them. */
function mayBeChunked({ headers, rawHeaders }: IncomingMessage, { headerCountMax }: DoorLimits): boolean {
  return "transfer-encoding" in headers || rawHeaders.length >= headerCountMax * 2;
}

/** RFC 9112 §3.2. */
function lacksHost({ headers, httpVersion }: IncomingMessage): boolean {
  return headers.host === undefined && httpVersion !== "1.0";
}

/** Responds in pipeline order, and then closes the connection. */
function writeRefusal(outgoing: ServerResponse, { status, contentType, body }: Refusal): void {
  outgoing.shouldKeepAlive = false;
  outgoing.writeHead(Number.parseInt(status, 10), {
    "Content-Type": contentType,
    "Content-Length": Buffer.byteLength(body),
  });
  outgoing.end(body);
}

/** True if the body is incomplete and the handler is not applying backpressure. */
function awaitsBody(incoming: IncomingMessage | undefined): boolean {
  return (
    incoming !== undefined && !incoming.complete && incoming.readableLength < incoming.readableHighWaterMark
  );
}

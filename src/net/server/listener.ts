/**
 * A listening address that serves HTTP/1.1 and HTTP/2, with or without TLS, and detects each from a connection's first
 * bytes. It applies the limits that a public server needs, and closes without interrupting responses.
 */

import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Logger } from "pino";
import { assert } from "#lib/assert.ts";
import { unmapIpv4 } from "#lib/host-port.ts";
import { Http1Meter, MeteredResponse } from "#lib/limits/http1-meter.ts";
import { getBudgetAccount, type MemoryBudget, type Meter } from "#lib/limits/memory-budget.ts";
import { SMALL_BYTES } from "#lib/limits/response-room.ts";
import { assignLane, getAddressLane, getLane, Lane, noteNewConnection } from "#lib/limits/scheduler.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { http } from "#lib/node-http.ts";
import type { ServerTls } from "../pki/tls.ts";
import { enforceDeadlines } from "./deadlines.ts";
import { detectProtocol } from "./detect-protocol.ts";
import { failRequest } from "./fail-request.ts";
import {
  buildPlainRejection,
  getRejectionReason,
  type HttpRejection,
  type HttpRejectionReason,
  rejectUnreadRequest,
  sendHttpRejection,
} from "./http-rejection.ts";
import { limitFragments, SMALL_BODIES, STREAMED_BODIES } from "./limit-fragments.ts";
import { getBoundAddress, type ListenOptions, listen } from "./listen.ts";
import { OpenConnections } from "./open-connections.ts";
import { admitPipelined, chargeRequest, hasPendingRequest, runInPipelineOrder } from "./pipeline.ts";
import { getTcpSocket, TlsAcceptor } from "./tls-handshake.ts";
import { serveUpgrades, wantsWebSocket } from "./upgrade.ts";

export interface ListenerLimits {
  /** The size of the request line and headers together. */
  readonly headerBytesMax: number;
  readonly headerCountMax: number;
  /** Beyond this number, each new connection makes the client with the most connections lose one. */
  readonly connectionsMax: number;
  /**
   * The time to receive a request's headers, counted from the start of the connection, or from the first byte of a
   * later request. It also limits TLS handshakes.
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

export interface ListenerOptions extends ListenOptions {
  /** Serves without TLS. */
  readonly plain: boolean;
  /** Serves with TLS; with `plain`, the first byte of each connection decides. */
  readonly tls: ServerTls | undefined;
  /** Called for each new connection. If it returns false, the connection is closed. */
  readonly admits?: (socket: Socket) => boolean;
  /**
   * Listeners that are given the same object share `connectionsMax`, because file descriptors are limited for the whole
   * process.
   */
  readonly connections?: OpenConnections;
  /** Whether a connection comes from a trusted proxy, and so stands for many networks. */
  readonly isProxy?: (socket: Socket) => boolean;
  /** Returns the address of the client behind a trusted proxy, or undefined for a direct request. */
  readonly forwardedFor?: (incoming: IncomingMessage) => string | undefined;
  /** Makes the scheduler account for these connections separately from API clients in the same network. */
  readonly isForPeers?: boolean;
  readonly limits: ListenerLimits;
  /** Charged with the memory of these connections. Connections between members have their own limits. */
  readonly budget?: MemoryBudget | undefined;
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
  /** Builds the response to a request that never reaches the handler. The default is Go's response. */
  readonly buildRejection?: (reason: HttpRejectionReason) => HttpRejection;
  /** May reject an HTTP/1.1 connection by its first bytes, which the parser does not show if they exceed its limit. */
  readonly checkFirstBytes?: ((bytes: Buffer) => HttpRejection | undefined) | undefined;
  /** Called with etcd's log fields for each client that fails the TLS handshake. */
  readonly onRejected: (fields: LogFields) => void;
  readonly logger: Logger;
}

/** How often a closing listener looks for connections that have become idle. */
const DRAIN_CHECK_MS = 20;
/** etcd's TCP keep-alive interval. Probes find connections whose client has vanished. */
const PROBE_MS = 30_000;

export class Listener {
  readonly #options: ListenerOptions;
  readonly #server: Server;
  readonly #parseHttp1: (socket: Socket) => void;
  readonly #tls: TlsAcceptor | undefined;
  readonly #buildRejection: (reason: HttpRejectionReason) => HttpRejection;
  readonly #sockets = new Set<Socket>();
  /** The sockets whose protocol is not known yet. */
  readonly #undetected = new Set<Socket>();
  /** Maps the TCP socket of an HTTP/1.1 connection to the socket that carries its requests, which differs with TLS. */
  readonly #http1Sockets = new WeakMap<Socket, Socket>();
  /** Charges the bytes that a TCP socket receives until a protocol takes over, such as an unfinished TLS handshake. */
  readonly #handshakeMeters = new Map<Socket, Meter>();
  readonly #connections: OpenConnections;
  readonly #warn: ReturnType<typeof createThrottledLog>;
  readonly #latestRequests = new WeakMap<Socket, IncomingMessage>();
  #isClosing = false;
  /** The bound address with each scheme that is served, such as `http://127.0.0.1:2379`. */
  urls: readonly string[] = [];

  /** Creates a listener and binds its address. @throws EnvironmentError if the address cannot be bound. */
  static async open(options: ListenerOptions): Promise<Listener> {
    const listener = new Listener(options);
    const server = listener.#server;
    await listen(server, options);
    server.on("error", (error) =>
      options.logger.error({ address: options.namedBy, error }, "a listener failed"),
    );
    listener.urls = listSchemes(options).map(
      (scheme) => `${scheme}://${getBoundAddress(server, options.address)}`,
    );
    return listener;
  }

  /** Does not bind the address; use `open`. */
  constructor(options: ListenerOptions) {
    const { tls, limits, onRejected, logger } = options;
    const server = createHttp1Server(options);
    this.#options = options;
    this.#server = server;
    this.#connections = options.connections ?? new OpenConnections();
    this.#warn = createThrottledLog((fields, msg) => logger.warn(fields, msg));
    this.#buildRejection = options.buildRejection ?? buildPlainRejection;
    this.#parseHttp1 = takeConnectionHandler(server);
    this.#tls =
      tls &&
      new TlsAcceptor({
        tls,
        protocols: listAlpnProtocols(options),
        handshakeMs: limits.headersMs,
        chargesHello: options.budget?.sizes !== undefined,
        onRejected,
        onSecure: (socket) => this.#serveSecure(socket),
      });

    server.on("connection", (socket: Socket) => this.#accept(socket));
    server.on("request", (incoming, outgoing) => this.#onRequest(incoming, outgoing));
    if (options.webSockets === true)
      serveUpgrades(server, (incoming, outgoing) => {
        this.#http1Sockets.delete(getTcpSocket(incoming.socket));
        chargeRequest(incoming, outgoing);
        this.#handle(incoming, outgoing);
      });
    server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
      if (!socket.writable || error.code === "ECONNRESET") socket.destroy();
      else sendHttpRejection(socket as Socket, this.#buildRejection(getRejectionReason(error)));
    });
    // Without a handler, Node sends this response itself, and the request escapes the limits.
    server.on("checkExpectation", (incoming, outgoing) => {
      if (this.#admit(incoming, outgoing)) outgoing.writeHead(417).end();
    });
    server.on("connect", (_incoming, socket) =>
      sendHttpRejection(socket as Socket, this.#buildRejection("connect")),
    );
  }

  /**
   * Stops accepting, finishes the requests in flight, and resolves when all connections are closed. The `onHttp2`
   * handler must end the connections that it took over.
   * @param deadlineMs Connections that are still open after this time are destroyed.
   */
  async close(deadlineMs: number): Promise<void> {
    this.#isClosing = true;
    const closed = new Promise((resolve) => this.#server.close(resolve));
    const closeIdle = setInterval(() => {
      this.#server.closeIdleConnections();
      for (const socket of this.#undetected) socket.destroy();
    }, DRAIN_CHECK_MS);
    const deadline = setTimeout(() => {
      this.#options.logger.warn("connections were still open at the end of the shutdown; closing them");
      for (const socket of this.#sockets) socket.destroy();
    }, deadlineMs);
    await closed;
    clearInterval(closeIdle);
    clearTimeout(deadline);
  }

  /**
   * Serves an HTTP/2 request that the bridge has turned into an HTTP/1.1 connection (`etcd-api/server/bridge.ts`). It counts
   * towards `connectionsMax`, and has the same limits as any other request.
   * @param client The address of the client behind a trusted proxy.
   */
  serveBridged(socket: Socket, client: string | undefined): void {
    this.#connections.add(socket, this.#isIdle);
    if (client !== undefined) this.#connections.assign(socket, client);
    this.#makeRoom(socket);
    if (!socket.destroyed) this.#parseHttp1(socket);
  }

  #accept(socket: Socket): void {
    noteNewConnection();
    // Nothing else handles the socket's errors while it waits for its turn. They can be ignored, because a `close`
    // event follows every error.
    socket.on("error", ignore);
    // A connection that was reset in the kernel's queue has no address, so it could not be charged to its client.
    const isReset = socket.remoteAddress === undefined && !("path" in this.#options.address);
    if (isReset || this.#options.admits?.(socket) === false) {
      socket.destroy();
      return;
    }
    assignLane(socket, this.#createLane(socket));
    this.#sockets.add(socket);
    this.#undetected.add(socket);
    socket.once("close", () => {
      this.#sockets.delete(socket);
      this.#undetected.delete(socket);
      this.#handshakeMeters.delete(socket);
    });
    this.#connections.add(socket, this.#isIdle);
    this.#makeRoom(socket);
    if (socket.destroyed) return;
    const meter = this.#options.budget?.open(socket).addMeter(() => socket.bytesRead, false);
    if (meter !== undefined) this.#handshakeMeters.set(socket, meter);
    this.#detect(socket);
  }

  #createLane(socket: Socket): Lane {
    const { isProxy, isForPeers } = this.#options;
    const ip = socket.remoteAddress ?? "";
    if (isForPeers === true) return new Lane(ip, "peer");
    return new Lane(ip, isProxy?.(socket) === true ? "proxy" : undefined);
  }

  #makeRoom(newcomer: Socket): void {
    const { limits, namedBy } = this.#options;
    const evicted = this.#connections.makeRoom(newcomer, limits.connectionsMax);
    if (evicted === undefined) return;
    this.#warn(
      {
        address: namedBy,
        "remote-addr": unmapIpv4(evicted.remoteAddress ?? ""),
        "connections-max": limits.connectionsMax,
      },
      "too many open connections; closing those of the client that has the most",
    );
  }

  /** HTTP/2 connections and WebSockets count as busy, because their streams are not visible here. */
  readonly #isIdle = (raw: Socket): boolean => {
    const http1 = this.#http1Sockets.get(raw);
    return http1 === undefined ? this.#undetected.has(raw) : !hasPendingRequest(http1);
  };

  /**
   * Detects the protocol of a new connection, or of the decrypted side of a TLS connection, and passes the socket on.
   */
  #detect(socket: Socket): void {
    const raw = getTcpSocket(socket);
    this.#undetected.add(raw);
    // Pass the socket on in its lane, because the next step can be expensive: a TLS handshake, or parsing everything
    // that has arrived.
    detectProtocol(
      socket,
      this.#options.limits.headersMs,
      (protocol, firstBytes) => {
        // Thousands of connections can wait for their turn, and the budget's sweep would take seconds to find them all.
        if (firstBytes.length >= SMALL_BYTES) this.#handshakeMeters.get(raw)?.update();
        // Checked here, so that only the socket holds these bytes, and an eviction frees them.
        const rejection = protocol === "http1" ? this.#options.checkFirstBytes?.(firstBytes) : undefined;
        getLane(socket).run(() => {
          if (socket.destroyed) return;
          // The HTTP parser rejects TLS inside TLS as a malformed request.
          const tls = socket === raw && (protocol === "tls" || !this.#options.plain) ? this.#tls : undefined;
          if (tls !== undefined) {
            getBudgetAccount(raw)?.startTls();
            return tls.accept(socket);
          }
          this.#undetected.delete(raw);
          return protocol === "http2" ? this.#serveHttp2(socket) : this.#serveHttp1(socket, rejection);
        });
      },
      (isLate) => {
        if (socket === raw && !this.#options.plain) this.#tls?.rejectEarly(socket, isLate);
      },
    );
  }

  #serveSecure(socket: TLSSocket): void {
    socket.on("error", ignore);
    assignLane(socket, getLane(getTcpSocket(socket)));
    getBudgetAccount(getTcpSocket(socket))?.attach(socket);
    this.#undetected.delete(getTcpSocket(socket));
    if (socket.alpnProtocol === "h2") this.#serveHttp2(socket);
    else this.#detect(socket);
  }

  #endHandshake(socket: Socket): void {
    const raw = getTcpSocket(socket);
    this.#handshakeMeters.get(raw)?.close();
    this.#handshakeMeters.delete(raw);
  }

  #serveHttp2(socket: Socket): void {
    const { onHttp2 } = this.#options;
    this.#endHandshake(socket);
    if (onHttp2 === undefined) socket.destroy();
    else onHttp2(socket);
  }

  #serveHttp1(socket: Socket, rejection: HttpRejection | undefined): void {
    const { limits, onRequest } = this.#options;
    this.#endHandshake(socket);
    if (onRequest === undefined) {
      socket.destroy();
      return;
    }
    this.#http1Sockets.set(getTcpSocket(socket), socket);
    if (rejection !== undefined) {
      rejectUnreadRequest(socket, rejection, limits.headersMs);
      return;
    }
    if (limits.readMs > 0 || limits.writeMs > 0)
      enforceDeadlines(socket, {
        ...limits,
        reading: () => isAwaitingBody(this.#latestRequests.get(socket)),
      });
    const account = getBudgetAccount(socket);
    if (account !== undefined) Http1Meter.attach(socket, account);
    this.#parseHttp1(socket);
    // Protocol detection paused the socket. Unlike TLS and HTTP/2, the HTTP/1.1 server does not drain it by itself.
    socket.resume();
  }

  #onRequest(incoming: IncomingMessage, outgoing: ServerResponse): void {
    if (!this.#admit(incoming, outgoing)) return;
    if (this.#isClosing) outgoing.shouldKeepAlive = false;
    if (this.#options.limits.readMs > 0) this.#latestRequests.set(incoming.socket, incoming);
    runInPipelineOrder(outgoing, () => this.#handle(incoming, outgoing));
  }

  #admit(incoming: IncomingMessage, outgoing: ServerResponse): boolean {
    const { limits, hasSmallBodies = false } = this.#options;
    if (mayBeChunked(incoming, limits) || (hasSmallBodies && "content-length" in incoming.headers))
      limitFragments(incoming, outgoing, hasSmallBodies ? SMALL_BODIES : STREAMED_BODIES);
    chargeRequest(incoming, outgoing);
    return admitPipelined(incoming.socket, outgoing);
  }

  #handle(incoming: IncomingMessage, outgoing: ServerResponse): void {
    const { hostOptional, onRequest, forwardedFor, logger } = this.#options;
    const client = forwardedFor?.(incoming);
    getBudgetAccount(incoming.socket)?.renew(client);
    if (client !== undefined) {
      this.#connections.assign(getTcpSocket(incoming.socket), client);
      assignLane(incoming, getAddressLane(client));
    }
    runInLane(incoming, outgoing, () => {
      try {
        if (hostOptional !== true && lacksHost(incoming))
          writeRejection(outgoing, this.#buildRejection("noHost"));
        else onRequest?.(incoming, outgoing);
      } catch (error) {
        failRequest(logger, outgoing, error);
      }
    });
  }
}

const ignore = (): void => undefined;

/** Runs `handle` in the client's lane, or responds with status 429 if too much of its work is already waiting. */
function runInLane(incoming: IncomingMessage, outgoing: ServerResponse, handle: () => void): void {
  const lane = getLane(incoming);
  const seconds = lane.checkBacklog();
  if (seconds > 0) {
    outgoing.statusCode = 429;
    outgoing.setHeader("Content-Type", "text/plain; charset=utf-8");
    outgoing.setHeader("Retry-After", seconds);
    outgoing.end(`too many requests from this address are waiting; try again in ${seconds} s\n`);
    return;
  }
  const { socket } = incoming;
  let state: "waiting" | "paused" | "started" = "waiting";
  lane.run(() => {
    if (state === "paused") socket.resume();
    state = "started";
    if (!socket.destroyed) handle();
  });
  if (state !== "waiting" || "upgrade" in incoming.headers) return;
  // Pause the socket while the request waits, because Node would drop the response if it saw the client half-close.
  // This has to wait for the next tick, because Node's parser undoes an earlier pause.
  process.nextTick(() => {
    if (state === "started") return;
    state = "paused";
    socket.pause();
  });
}

function createHttp1Server({ limits, webSockets, endsEmptyBodies }: ListenerOptions): Server {
  const server = http.createServer({
    ...(webSockets === true && { shouldUpgradeCallback: wantsWebSocket }),
    optimizeEmptyRequests: endsEmptyBodies === true,
    ServerResponse: MeteredResponse,
    maxHeaderSize: limits.headerBytesMax,
    headersTimeout: limits.headersMs,
    requestTimeout: limits.requestMs,
    connectionsCheckingInterval: limits.checkMs,
    keepAliveTimeout: limits.keepAliveMs,
    // The listener checks this itself, so that each API can word the error.
    requireHostHeader: false,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: PROBE_MS,
  });
  server.maxHeadersCount = limits.headerCountMax;
  server.timeout = limits.stalledMs;
  return server;
}

function listAlpnProtocols({ onHttp2, preferHttp1 }: ListenerOptions): string[] {
  if (onHttp2 === undefined) return ["http/1.1"];
  return preferHttp1 === true ? ["http/1.1", "h2"] : ["h2", "http/1.1"];
}

function listSchemes({ address, plain, tls }: ListenerOptions): string[] {
  const open = "path" in address ? "unix" : "http";
  const secure = "path" in address ? "unixs" : "https";
  return [...(plain ? [open] : []), ...(tls === undefined ? [] : [secure])];
}

/**
 * Node internal: removes the server's own connection handler, so that protocol detection can run first. A separate TCP
 * server would not do, because an HTTP server enforces its timeouts only while it listens. The assertion fails every
 * listener test if Node changes this.
 */
function takeConnectionHandler(server: Server): (socket: Socket) => void {
  const [listener, ...others] = server.listeners("connection");
  assert(
    listener !== undefined && others.length === 0,
    () => "this Node version's HTTP server has unexpected connection listeners",
  );
  server.removeAllListeners("connection");
  return listener.bind(server);
}

/**
 * Whether the body may be chunked. Node hides the headers beyond the limit, but its parser still obeys them, so a
 * request at the limit may have a Transfer-Encoding that we cannot see.
 */
function mayBeChunked({ headers, rawHeaders }: IncomingMessage, { headerCountMax }: ListenerLimits): boolean {
  return "transfer-encoding" in headers || rawHeaders.length >= headerCountMax * 2;
}

/** RFC 9112 §3.2. */
function lacksHost({ headers, httpVersion }: IncomingMessage): boolean {
  return headers.host === undefined && httpVersion !== "1.0";
}

/** Responds in pipeline order, and then closes the connection. */
function writeRejection(outgoing: ServerResponse, { status, contentType, body }: HttpRejection): void {
  outgoing.shouldKeepAlive = false;
  outgoing.writeHead(Number.parseInt(status, 10), {
    "Content-Type": contentType,
    "Content-Length": Buffer.byteLength(body),
  });
  outgoing.end(body);
}

/** True if the body is incomplete and the handler is not applying backpressure. */
function isAwaitingBody(incoming: IncomingMessage | undefined): boolean {
  return (
    incoming !== undefined && !incoming.complete && incoming.readableLength < incoming.readableHighWaterMark
  );
}

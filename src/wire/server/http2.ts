/**
 * An HTTP/2 server with the same per-connection limits as HTTP/1.1. node:http2 does framing, header compression and
 * flow control. It also closes connections on CONTINUATION floods, unread acknowledgements and invalid frames.
 */

import {
  constants,
  createServer,
  type Http2ServerRequest,
  type Http2ServerResponse,
  type Http2Session,
  type Http2Server as NodeServer,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import { LRUCache } from "lru-cache";
import { identifyClient } from "#lib/limits/client.ts";
import { ClientBuckets } from "#lib/limits/client-buckets.ts";
import { FairPool } from "#lib/limits/fair-pool.ts";
import type { ClientSlots } from "#lib/limits/per-client-limit.ts";
import { assignLane, getLane } from "#lib/limits/scheduler.ts";
import { shareAccount } from "#lib/limits/slow-client-budget.ts";
import type { Logger } from "#lib/log/logger.ts";
import { INITIAL_WINDOW } from "../grpc/http2/http2.ts";
import { getHeaderListBytes } from "../grpc/request-head.ts";
import { measureLargeHead } from "./held-request.ts";
import { limitFragments, SMALL_BODIES } from "./limit-fragments.ts";
import { type ForwardedFor, runInLane } from "./run-in-lane.ts";

/** Concurrent requests per connection, including long polls. RFC 9113 §6.5.2 recommends at least 100. */
const STREAMS_MAX = 100;
/**
 * One connection's memory for streams, compression tables and unsent responses. Above it, new requests are rejected.
 */
const SESSION_MEGABYTES_MAX = 4;
/**
 * The rate limit on requests that one client abandons, across all of its connections. node:http2 builds a stream for
 * each such request, and its own limit starts afresh with every connection.
 */
const ABANDONED = { burst: 500, perSecond: 50, clientsMax: 10_000 };
/** How many addresses and networks over that limit are remembered, and for how many milliseconds. */
const FLOODERS = { max: 10_000, ttl: 60_000 };
/** How long a client has to close its connection after GOAWAY. */
const LINGER_MS = 2000;

export interface Http2Options {
  /** May return a promise, which resolves when the response has been written. */
  readonly onRequest: (incoming: Http2ServerRequest, outgoing: Http2ServerResponse) => unknown;
  readonly forwardedFor?: ForwardedFor;
  /** Takes the new connections of a client that has abandoned too many requests. It must handle resets cheaply. */
  readonly onFlood?: (socket: Socket) => void;
  /**
   * The most concurrent requests across all connections. Beyond this, the client with the most requests loses its
   * oldest one. If the new request is from that same client, it gets REFUSED_STREAM instead, which is safe to retry
   * (RFC 9113 §8.7).
   */
  readonly requestsMax: number;
  /** The client's share of `requestsMax` across its connections; undefined means no limit. */
  readonly getSlots?: (socket: Socket) => ClientSlots | undefined;
  /** The uncompressed size of a request's headers, plus 32 bytes for each. */
  readonly headerBytesMax: number;
  readonly headerCountMax: number;
  /** The time from the connection to its first request. */
  readonly headersMs: number;
  /** The time from a request's headers to the end of its body. */
  readonly requestMs: number;
  /** How long an idle connection stays open. PING and SETTINGS do not extend it. */
  readonly keepAliveMs: number;
  /** A request without any traffic for this long is canceled. */
  readonly stalledMs: number;
  readonly logger: Logger;
}

export class Http2Server {
  readonly #options: Http2Options;
  /** This server never listens. Connections are passed to it. */
  readonly #server: NodeServer;
  readonly #connections = new WeakMap<Http2Session, { socket: Socket; slots: ClientSlots | undefined }>();
  readonly #abandoned = new ClientBuckets(ABANDONED);
  readonly #flooders = new LRUCache<string, true>(FLOODERS);
  readonly #closers = new Set<() => void>();
  readonly #requests = new FairPool<ServerHttp2Stream>();
  #isClosing = false;

  constructor(options: Http2Options) {
    this.#options = options;
    this.#server = createServer({
      maxSessionMemory: SESSION_MEGABYTES_MAX,
      maxHeaderListPairs: options.headerCountMax,
      settings: { maxConcurrentStreams: STREAMS_MAX, maxHeaderListSize: options.headerBytesMax },
    });
    this.#server.on("request", (incoming, outgoing) => this.#onRequest(incoming, outgoing));
    this.#server.on("sessionError", (error) =>
      options.logger.debug("an HTTP/2 connection failed", { error }),
    );
  }

  /** Takes over an unread connection. */
  serve(socket: Socket): void {
    const ip = socket.remoteAddress ?? "";
    const { address, network } = identifyClient(ip);
    if (this.#options.onFlood !== undefined && (this.#flooders.has(address) || this.#flooders.has(network))) {
      this.#options.onFlood(socket);
      return;
    }
    // HTTP/2 cannot work over a half-closed connection.
    socket.allowHalfOpen = false;
    const onSession = (session: ServerHttp2Session): void => this.#onSession(session, socket, ip);
    this.#server.once("session", onSession);
    this.#server.emit("connection", socket);
    // Node creates no session for a TLS client that did not choose h2, and the next session belongs to another socket.
    this.#server.off("session", onSession);
  }

  /** Stops accepting requests, and closes each connection after its last response. */
  close(): void {
    this.#isClosing = true;
    for (const close of this.#closers) close();
  }

  #onSession(session: ServerHttp2Session, socket: Socket, ip: string): void {
    this.#connections.set(session, { socket, slots: this.#options.getSlots?.(socket) });
    const close = closeWhenIdle(session, socket, this.#options);
    session.on("stream", (stream) =>
      stream.once("close", () => {
        const isAbandoned = stream.aborted || stream.rstCode !== constants.NGHTTP2_NO_ERROR;
        if (isAbandoned && !this.#countAbandoned(ip)) close();
      }),
    );
    this.#closers.add(close);
    socket.once("close", () => this.#closers.delete(close));
    if (this.#isClosing) close();
  }

  #onRequest(incoming: Http2ServerRequest, outgoing: Http2ServerResponse): void {
    const { stream } = outgoing;
    // Node enforces the announced size only after the client has acknowledged it.
    if (getHeaderListBytes(incoming.rawHeaders) > this.#options.headerBytesMax) {
      stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
      return;
    }
    const { socket, slots } = (stream.session && this.#connections.get(stream.session)) ?? {};
    if (slots?.take() === false) {
      stream.close(constants.NGHTTP2_REFUSED_STREAM);
      return;
    }
    this.#requests.add(stream, this.#options.forwardedFor?.(incoming) ?? socket?.remoteAddress ?? "");
    const headBytes = measureLargeHead(incoming);
    const meter = socket && shareAccount(socket, stream)?.addMeter(() => headBytes + getStreamDebt(stream));
    stream.once("close", () => {
      this.#requests.delete(stream);
      slots?.release();
      meter?.close();
    });
    if (this.#requests.size > this.#options.requestsMax) this.#evictRequest(stream);
    if (!this.#requests.has(stream)) return;
    if (socket !== undefined) assignLane(incoming, getLane(socket));
    runInLane(incoming, outgoing, this.#options.forwardedFor, () => {
      void Promise.resolve(this.#options.onRequest(incoming, outgoing)).then(() => meter?.update());
    });
  }

  #evictRequest(newcomer: ServerHttp2Stream): void {
    const { heaviest } = this.#requests;
    const [oldest = newcomer] = heaviest;
    const evicted = heaviest.has(newcomer) ? newcomer : oldest;
    this.#requests.delete(evicted);
    evicted.close(evicted === newcomer ? constants.NGHTTP2_REFUSED_STREAM : constants.NGHTTP2_CANCEL);
  }

  /** Counts an abandoned request. Returns false if the client has abandoned too many. */
  #countAbandoned(ip: string): boolean {
    const now = performance.now();
    if (this.#abandoned.take(ip, now) === 0) return true;
    this.#flooders.set(identifyClient(ip)[this.#abandoned.findEmptyLevel(ip, now)], true);
    return false;
  }
}

/**
 * Returns the memory that a stream holds for its client. node:http2 does not count the bytes that a stream has
 * received, so an unfinished body counts as a full window.
 */
function getStreamDebt(stream: ServerHttp2Stream): number {
  return stream.writableLength + (stream.endAfterHeaders || stream.readableEnded ? 0 : INITIAL_WINDOW);
}

/** Closes the connection when it is idle. @returns a function that starts a graceful close. */
function closeWhenIdle(session: ServerHttp2Session, socket: Socket, options: Http2Options): () => void {
  let streams = 0;
  let idle: NodeJS.Timeout | undefined;
  const setIdleTimer = (ms: number, then: () => void): void => {
    clearTimeout(idle);
    // Streams may briefly outlive their socket, and must not leave a timer behind.
    if (!socket.destroyed) idle = setTimeout(then, ms);
  };
  function close(): void {
    session.close();
    if (streams === 0) setIdleTimer(LINGER_MS, () => socket.destroy());
  }
  session.on("stream", (stream) => {
    streams++;
    clearTimeout(idle);
    limitStreamTime(stream, options);
    if (!stream.endAfterHeaders) limitFragments(stream, socket, SMALL_BODIES);
    stream.once("close", () => {
      streams--;
      if (session.closed) close();
      else if (streams === 0) setIdleTimer(options.keepAliveMs, close);
    });
  });
  setIdleTimer(options.headersMs, close);
  socket.once("close", () => clearTimeout(idle));
  return close;
}

function limitStreamTime(stream: ServerHttp2Stream, { requestMs, stalledMs }: Http2Options): void {
  const cancel = (): void => stream.close(constants.NGHTTP2_CANCEL);
  stream.setTimeout(stalledMs, cancel);
  if (stream.endAfterHeaders) return;
  const late = setTimeout(cancel, requestMs);
  const inTime = (): void => clearTimeout(late);
  stream.once("end", inTime);
  stream.once("close", inTime);
}

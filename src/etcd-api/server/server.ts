/**
 * Serves HTTP/2 on sockets that a listener has accepted: gRPC itself, and other requests through the bridge. This file and
 * `connection.ts` set the transport's limits.
 */
import type { Socket } from "node:net";
import type { Logger } from "pino";
import { assert } from "#lib/assert.ts";
import type { ClientSlots } from "#lib/limits/per-client-limit.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import type { RpcType } from "../proto/rpc-method.ts";
import { Bridge, type Fallback } from "./bridge.ts";
import { BridgedRequest } from "./bridged-request.ts";
import { GrpcCall } from "./call.ts";
import { CallDeadlines, type CallHost, type MethodMetrics, type ServedMethod } from "./call-host.ts";
import { type ConnectionHost, Http2Connection, type IdleTimes } from "./http2/connection.ts";
import { ConnectionError } from "./http2/http2.ts";
import type { KeepaliveTimes } from "./http2/keepalive.ts";
import { Stream } from "./http2/stream.ts";
import { getHeaderValues, type RequestHead } from "./request-head.ts";
import type { Methods, ServerCall } from "./service.ts";

/** Bounds on what a client can make the server keep. */
export interface GrpcLimits {
  /** The largest received message: `--max-request-bytes` + 512 KiB. */
  readonly receiveBytesMax: number;
  /** Calls that one connection may have open: `--max-concurrent-streams`. Never more than 65,536. */
  readonly concurrentStreamsMax: number;
  /** The headers of one request, as HTTP/2 counts them. Default: 64 KiB. */
  readonly headerBytesMax?: number;
  /** Rejects compressed calls, because one compressed byte can cause a thousand times the usual work. */
  readonly rejectsGzip?: boolean;
  /** Replaces the bridge's limit on the open requests of all connections. */
  readonly bridgedRequestsMax?: number;
}

export interface GrpcServerOptions {
  readonly methods: Methods;
  readonly limits: GrpcLimits;
  readonly keepalive: KeepaliveTimes;
  /** Without it, a connection may stay open without requests for as long as it answers pings. */
  readonly idle?: IdleTimes;
  /** Returns the limit on the streams that a client may have open across its connections, if it has one. */
  readonly getSlots?: (socket: Socket) => ClientSlots | undefined;
  /** Returns the address of the client behind a trusted proxy, or undefined for a direct request. */
  readonly forwardedFor?: (call: Pick<ServerCall, "remoteAddress" | "metadataAll">) => string | undefined;
  /** The body of the response to a request that exceeds `headerBytesMax`. By default, it has none. */
  readonly headersTooLargeText?: string;
  /** Handles HTTP/2 requests that are not gRPC. */
  readonly fallback: Fallback;
  /** Called once for each method. */
  readonly metrics?: (path: string, type: RpcType) => MethodMetrics;
  readonly logger: Logger;
}

/** Caps the open streams of one connection regardless of flags, because even an idle stream costs memory. */
const STREAMS_MAX = 65_536;
/**
 * The most open streams across all connections. Further ones get REFUSED_STREAM. An idle watch stream costs about 2 KB.
 */
const ALL_STREAMS_MAX = 400_000;
/** SETTINGS_MAX_HEADER_LIST_SIZE. It is generous because auth tokens can be long. */
const HEADER_LIST_BYTES_MAX = 65_536;
/** Connections check their timers `TICKS` times in the shortest keepalive or idle period, within these bounds. */
const TICK_MS_MAX = 1000;
const TICK_MS_MIN = 10;
const TICKS = 4;

export class GrpcServer {
  readonly #connections = new Set<Http2Connection>();
  readonly #calls: CallHost;
  readonly #bridge: Bridge;
  readonly #forwardedFor: GrpcServerOptions["forwardedFor"];
  readonly #headersTooLargeText: string | undefined;
  readonly #host: ConnectionHost;
  readonly #tickMs: number;
  #ticker: NodeJS.Timeout | undefined;
  /** Set once `close` has been called. */
  #onAllClosed: (() => void) | undefined;

  constructor(options: GrpcServerOptions) {
    const { limits, keepalive, idle } = options;
    const logger = options.logger.child({ caller: "etcd-api/server" });
    const warn = createThrottledLog((fields, msg) => logger.warn(fields, msg));
    const shortestMs = Math.min(
      keepalive.intervalMs || TICK_MS_MAX,
      keepalive.timeoutMs || TICK_MS_MAX,
      ...(idle === undefined ? [] : [idle.beforeFirstMs, idle.betweenMs]),
    );
    this.#tickMs = Math.max(TICK_MS_MIN, Math.min(TICK_MS_MAX, shortestMs / TICKS));
    this.#calls = createCallHost(options);
    this.#bridge = new Bridge(options.fallback, limits.bridgedRequestsMax);
    this.#forwardedFor = options.forwardedFor;
    this.#headersTooLargeText = options.headersTooLargeText;
    this.#host = {
      streamsMax: Math.min(limits.concurrentStreamsMax, STREAMS_MAX),
      headerListBytesMax: limits.headerBytesMax ?? HEADER_LIST_BYTES_MAX,
      keepalive,
      idle,
      open: { streams: 0, streamsMax: ALL_STREAMS_MAX },
      getSlots: options.getSlots,
      accept: (connection, id, head) => this.#accept(connection, id, head),
      onClose: (connection) => this.#remove(connection),
      onBug: (error) => logBug(logger, "an HTTP/2 frame", error),
      onError(connection, error) {
        const remote = connection.client.address;
        if (error instanceof ConnectionError) {
          warn({ "remote-addr": remote, reason: error.message }, "closed an HTTP/2 connection");
        } else logger.debug({ "remote-addr": remote, error }, "lost an HTTP/2 connection");
      },
    };
  }

  /** Takes over a plain or TLS socket whose next bytes are the HTTP/2 preface. */
  serve(socket: Socket): void {
    if (this.#onAllClosed !== undefined) {
      socket.destroy();
      return;
    }
    this.#connections.add(new Http2Connection(socket, this.#host, performance.now()));
    // Tick in an immediate, so that after a pause of this process, pending input is read before any client is
    // considered silent.
    this.#ticker ??= setInterval(() => setImmediate(() => this.#tick()), this.#tickMs);
  }

  #tick(): void {
    const now = performance.now();
    for (const connection of this.#connections) connection.tick(now);
  }

  /**
   * Stops accepting calls, and waits until all connections have closed. Connections that remain after `deadlineMs` are
   * destroyed.
   */
  async close(deadlineMs: number): Promise<void> {
    assert(this.#onAllClosed === undefined, () => "the gRPC server is closed twice");
    const { promise: allClosed, resolve } = Promise.withResolvers<void>();
    this.#onAllClosed = resolve;
    if (this.#connections.size === 0) return;
    for (const connection of this.#connections) connection.drain();
    const deadline = setTimeout(() => {
      for (const connection of this.#connections) connection.destroy();
    }, deadlineMs);
    await allClosed;
    clearTimeout(deadline);
  }

  #accept(connection: Http2Connection, id: number, head: RequestHead | undefined): Stream {
    if (head === undefined)
      return new RejectedRequest(connection, id, HEADERS_TOO_LARGE, this.#headersTooLargeText);
    const { grpc } = head;
    if (grpc !== undefined) return new GrpcCall(connection, id, head, grpc, this.#calls);
    if (head.method === "CONNECT") return new RejectedRequest(connection, id, NO_TUNNEL);
    const client = this.#forwardedFor?.({
      remoteAddress: connection.client.address,
      metadataAll: (name) => getHeaderValues(head.fields, name),
    });
    const request = new BridgedRequest(connection, id, head, this.#bridge, client);
    const seconds = request.lane.checkBacklog();
    if (seconds > 0)
      return new RejectedRequest(connection, id, [":status", "429", "retry-after", `${seconds}`]);
    return this.#bridge.hasRoomFor(connection) ? request : new RejectedRequest(connection, id, BUSY);
  }

  #remove(connection: Http2Connection): void {
    this.#connections.delete(connection);
    if (this.#connections.size > 0) return;
    clearInterval(this.#ticker);
    this.#ticker = undefined;
    this.#onAllClosed?.();
  }
}

const HEADERS_TOO_LARGE: readonly string[] = Object.freeze([":status", "431"]);
const BUSY: readonly string[] = Object.freeze([":status", "503"]);
const NO_TUNNEL: readonly string[] = Object.freeze([":status", "405"]);

function createCallHost({ methods, metrics, limits, forwardedFor, logger }: GrpcServerOptions): CallHost {
  const served = new Map<string, ServedMethod>();
  const services = new Set<string>();
  for (const [path, method] of methods) {
    const [, service] = /^\/([^/]+)\/[^/]+$/.exec(path) ?? [];
    assert(service !== undefined, () => `${path} is not a method path: expected /package.Service/Method`);
    services.add(service);
    served.set(path, { method, metrics: metrics?.(path, method.type) });
  }
  return {
    methods: served,
    services,
    receiveBytesMax: limits.receiveBytesMax,
    encodings: limits.rejectsGzip === true ? ["identity"] : ["identity", "gzip"],
    deadlines: new CallDeadlines(),
    forwardedFor,
    logger,
  };
}

/** A request that gets a fixed response. Its body is ignored. */
export class RejectedRequest extends Stream {
  readonly #headers: readonly string[];
  readonly #text: string | undefined;

  /** @param headers Alternating names and values, `:status` first. */
  constructor(connection: Http2Connection, id: number, headers: readonly string[], text?: string) {
    super(connection, id, undefined);
    this.#text = text;
    this.#headers = headers;
  }

  handleOpen(): void {
    const { sender } = this.connection;
    if (this.#text === undefined) sender.end(this, this.#headers);
    else {
      sender.sendHeaders(this, [...this.#headers, "content-type", "text/plain; charset=utf-8"]);
      sender.sendData(this, Buffer.from(this.#text));
      sender.end(this, "empty");
    }
    this.connection.scheduleFlush();
  }

  handleData(): void {}
  handleEnd(): void {}
  settle(): void {}
  handleAbort(): void {}
  handleDrain(): void {}
  handleClose(): void {}
}

/**
 * A gRPC client's HTTP/2 connection to one endpoint, opened on demand and reopened with backoff. Source: gRPC
 * `doc/connection-backoff.md`, grpc-go `internal/transport/http2_client.go`.
 */

import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from "node:http2";
import type { Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { must } from "#lib/assert.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { clampTimerMs } from "#lib/time/timer-ms.ts";
import { chooseProxyLikeGo } from "#net/client/choose-proxy.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import { dial } from "#net/client/dial.ts";
import { type DialTarget, formatHostHeader, parseGrpcTarget } from "#net/client/dial-target.ts";
import type { HandshakeAllowance } from "#net/client/handshake-allowance.ts";
import { getMethodPath } from "../proto/rpc-method.ts";
import type { OpenCall } from "./check-cluster-id.ts";
import { GrpcClientStream } from "./grpc-client-stream.ts";

export interface GrpcChannelOptions {
  /** Whether endpoints without a scheme use TLS. */
  readonly isSecure: boolean;
  /** Called for each new TLS connection, so that renewed certificates take effect. */
  readonly tls?: { options(target: DialTarget): ConnectionOptions } | undefined;
  /** Pings are off if this is absent or its interval is 0. */
  readonly keepalive?: { readonly intervalMs: number; readonly timeoutMs: number };
  /** Connects directly even if `HTTPS_PROXY` is set. */
  readonly ignoresHttpProxy?: boolean;
  /**
   * Never reconnects after the connection has ended, because by then another server may have taken over the address.
   */
  readonly connectsOnce?: boolean;
  /** Records how long each TLS handshake lasts. */
  readonly allowance?: HandshakeAllowance | undefined;
  /**
   * Checks each new connection before it carries a call. If the promise rejects, that counts as a failure to connect.
   */
  readonly verify?: (open: OpenCall) => Promise<void>;
}

type Metadata = Readonly<Record<string, string | undefined>>;

const BACKOFF = { minMs: 100, maxMs: 1000 };
/** gRPC's limit for one attempt. It includes the wait for the server's SETTINGS frame. */
const CONNECT_TIMEOUT_MS = 20_000;
/** Shorter keepalive intervals are raised to grpc-go's minimum. */
export const KEEPALIVE_MS_MIN = 10_000;
/** The flow control window. It bounds both a snapshot's speed on a long link and the buffer of an unread stream. */
const WINDOW_BYTES = 4 * 1024 * 1024;
/** Stream ids have 31 bits, so a connection is replaced when it passes this one. */
const STREAM_ID_MAX = 2 ** 30;

export class GrpcChannel {
  readonly endpoint: string;
  /** The reason why the last attempt to connect failed. It is cleared when the backoff ends. */
  failure: string | undefined;
  /** The error behind `failure`. */
  cause: unknown;
  readonly #target: DialTarget;
  readonly #options: GrpcChannelOptions;
  readonly #closed: AbortSignal;
  readonly #onChange: () => void;
  #session: ClientHttp2Session | undefined;
  #attempt: AbortController | undefined;
  #backoff: NodeJS.Timeout | undefined;
  #reconnects = 0;
  #keepaliveMs: number;
  #streamCount = 0;
  #hasConnected = false;

  /**
   * Creates a channel that is not connected yet.
   * @param closed When this signal aborts, all connections are destroyed, including those that are still draining.
   * @param onChange Called when an attempt to connect or a backoff ends.
   */
  constructor(endpoint: string, options: GrpcChannelOptions, closed: AbortSignal, onChange: () => void) {
    this.endpoint = endpoint;
    this.#target = parseGrpcTarget(endpoint, options.isSecure);
    this.#options = options;
    this.#closed = closed;
    this.#onChange = onChange;
    this.#keepaliveMs = Math.max(KEEPALIVE_MS_MIN, options.keepalive?.intervalMs ?? 0);
  }

  get isReady(): boolean {
    return this.#session !== undefined && !this.#session.closed && !this.#session.destroyed;
  }

  /** Starts connecting, unless the channel is ready, connecting or backing off. */
  connect(): void {
    if (this.isReady || this.#attempt !== undefined || this.failure !== undefined) return;
    if (this.#options.connectsOnce && this.#hasConnected)
      this.failure = `the connection to ${this.endpoint} has ended`;
    else void this.#tryConnect();
  }

  /** Stops connecting, and closes the connection when its calls have finished. */
  disconnect(): void {
    this.#attempt?.abort();
    this.#attempt = undefined;
    clearTimeout(this.#backoff);
    this.failure = undefined;
    this.#session?.close();
  }

  /** Opens the stream of a call. The channel must be ready. */
  request(path: string, metadata: Metadata): ClientHttp2Stream {
    const session = must(this.#session, () => `the channel to ${this.endpoint} is not ready`);
    return this.#requestOn(session, path, metadata);
  }

  #requestOn(session: ClientHttp2Session, path: string, metadata: Metadata = {}): ClientHttp2Stream {
    const target = this.#target;
    const stream = session.request({
      ":method": "POST",
      ":scheme": target.secure ? "https" : "http",
      ":authority": target.socketPath === undefined ? formatHostHeader(target) : "localhost",
      ":path": path,
      te: "trailers",
      "content-type": "application/grpc",
      "user-agent": "quorate",
      ...metadata,
    });
    if ((stream.id ?? 0) > STREAM_ID_MAX) {
      this.#session = undefined;
      stream.on("close", () => session.close());
    }
    this.#streamCount++;
    return stream.on("close", () => this.#streamCount--);
  }

  async #tryConnect(): Promise<void> {
    const attempt = new AbortController();
    this.#attempt = attempt;
    const timer = new IoTimeout(CONNECT_TIMEOUT_MS, () => attempt.abort());
    try {
      await this.#handshake(await this.#dial(attempt.signal), attempt);
      this.#reconnects = 0;
    } catch (error) {
      if (this.#attempt !== attempt) return;
      // A host with several addresses fails with one error for each.
      const cause: unknown = error instanceof AggregateError ? error.errors[0] : error;
      this.cause = cause;
      this.#backOff(
        attempt.signal.aborted ? `no connection to ${this.endpoint}` : describeNetworkFailure(cause),
      );
    } finally {
      timer.clear();
    }
    this.#attempt = undefined;
    this.#onChange();
  }

  #backOff(failure: string): void {
    this.failure = failure;
    this.#reconnects += 1;
    const delayMs = computeBackoffMs(this.#reconnects, BACKOFF);
    this.#backoff = setTimeout(() => {
      this.failure = undefined;
      this.#onChange();
    }, delayMs);
  }

  #dial(signal: AbortSignal): Promise<Socket> {
    const target = this.#target;
    const isUnix = target.socketPath !== undefined;
    const isDirect = isUnix || this.#options.ignoresHttpProxy === true;
    const proxy = isDirect ? undefined : chooseProxyLikeGo(target.host, target.port, process.env);
    const tls = (): ConnectionOptions => {
      const options = { ...this.#options.tls?.options(target), ALPNProtocols: ["h2"] };
      // A socket file has no host name to look for in the certificate. The chain is still verified.
      return isUnix && !options.servername ? { ...options, checkServerIdentity: () => undefined } : options;
    };
    return dial(target, { tls, proxy, signal, allowance: this.#options.allowance });
  }

  /** Waits for SETTINGS, the first frame of every HTTP/2 server. Takes ownership of the socket. */
  async #handshake(socket: Socket, attempt: AbortController): Promise<void> {
    const session = connect("http://localhost", {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
      // Reaching one of Node's own limits would fail all calls on the connection, not only the large one.
      maxSessionMemory: Number.MAX_SAFE_INTEGER,
      maxSendHeaderBlockLength: Number.MAX_SAFE_INTEGER,
    });
    const destroy = (): void => {
      session.destroy();
      // Destroy the socket too, because the session alone would wait for the peer, which may be gone.
      socket.destroy();
    };
    this.#closed.addEventListener("abort", destroy);
    session.on("close", () => this.#closed.removeEventListener("abort", destroy));
    // Calls learn of errors through their streams.
    session.on("error", () => undefined);
    try {
      const { signal } = attempt;
      // Watch the socket as well. With TLS 1.3, a rejected client certificate is an error on the socket, which the
      // session may never report.
      await Promise.race([
        once(session, "remoteSettings", { signal }),
        once(session, "close"),
        once(socket, "close"),
      ]);
      signal.throwIfAborted();
      if (session.closed || session.destroyed) throw new Error("error reading server preface: EOF");
      const { verify } = this.#options;
      if (verify !== undefined) {
        const limits = {
          timeoutMs: CONNECT_TIMEOUT_MS,
          receiveBytesMax: WINDOW_BYTES,
          signal,
          closed: this.#closed,
        };
        await verify(
          (method) => new GrpcClientStream(method, this.#requestOn(session, getMethodPath(method)), limits),
        );
        signal.throwIfAborted();
        if (session.destroyed) throw new Error("error reading from server: EOF");
      }
    } catch (error) {
      destroy();
      throw error;
    }
    session.setLocalWindowSize(WINDOW_BYTES);
    this.#keepAlive(session, destroy);
    this.#session = session;
    this.#hasConnected = true;
  }

  /** Destroys a connection that does not answer a ping, which fails its calls. Source: gRPC proposal A8. */
  #keepAlive(session: ClientHttp2Session, destroy: () => void): void {
    const { keepalive } = this.#options;
    if (keepalive === undefined || keepalive.intervalMs <= 0) return;
    const interval = setInterval(() => {
      if (session.destroyed || this.#streamCount === 0) return;
      const timeout = new IoTimeout(keepalive.timeoutMs, destroy);
      session.ping(() => timeout.clear());
    }, clampTimerMs(this.#keepaliveMs)).unref();
    session.on("close", () => clearInterval(interval));
    session.on("goaway", (code) => {
      // The server sends this code for too many pings.
      if (code === constants.NGHTTP2_ENHANCE_YOUR_CALM) this.#keepaliveMs *= 2;
    });
  }
}

/**
 * The v2 proxy's connections to members. Source: etcd `client/pkg/transport` `NewTimeoutTransport`,
 * `server/proxy/httpproxy/proxy.go`.
 */
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { getErrorCode } from "#lib/errors.ts";
import { type DialOptions, dial } from "#net/client/dial.ts";
import type { DialTarget } from "#net/client/dial-target.ts";
import {
  ConnectionPool,
  finishRequest,
  type RequestOptions,
  startRequest,
} from "#net/client/http-request.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { enforceDeadlines } from "#net/server/deadlines.ts";

/** The limit on idle connections to each member. */
const IDLE_CONNECTIONS_MAX = 128;
/** The defaults of Go's HTTP transport. */
const IDLE_MS = 90_000;
const HANDSHAKE_MS = 10_000;
const HEADER_BYTES_MAX = 10 * 1024 * 1024;

export interface UpstreamOptions {
  readonly tls: ClientTls;
  readonly dialTimeoutMs: number;
  /** The longest time that a write may stall; 0 means no limit. */
  readonly writeTimeoutMs: number;
  /** The longest pause in a response; 0 means no limit, which watches need. */
  readonly readTimeoutMs: number;
}

export interface Outbound extends Pick<RequestOptions, "method" | "path" | "headers" | "signal"> {
  readonly body: Buffer | undefined;
}

export class Upstream {
  readonly #pool = new ConnectionPool(IDLE_CONNECTIONS_MAX, IDLE_MS);
  readonly #http1: Partial<RequestOptions>;
  readonly #http2: DialOptions;

  constructor({ tls, dialTimeoutMs, writeTimeoutMs: writeMs, readTimeoutMs: readMs }: UpstreamOptions) {
    const buildDialOptions = (protocol: string): DialOptions => ({
      tls: () => ({ ...tls.options(), ALPNProtocols: [protocol] }),
      dialTimeoutMs,
      handshakeTimeoutMs: HANDSHAKE_MS,
    });
    this.#http2 = buildDialOptions("h2");
    this.#http1 = {
      ...buildDialOptions("http/1.1"),
      headerBytesMax: HEADER_BYTES_MAX,
      // Like Go, apply the read deadline to idle connections as well.
      onConnect: (socket) => enforceDeadlines(socket, { writeMs, readMs, reading: () => true }),
    };
  }

  /** Resolves when the response's headers arrive, whatever its status. */
  async send(target: DialTarget, { body, ...head }: Outbound): Promise<IncomingMessage> {
    const options = { ...this.#http1, ...head, target, pool: this.#pool };
    const request = startRequest(options);
    try {
      return await finishRequest(request, body);
    } catch (error) {
      // Retry once on a new connection: a member that has just closed an idle connection may still be healthy.
      const code = getErrorCode(error);
      if (!request.reusedSocket || (code !== "ECONNRESET" && code !== "EPIPE")) throw error;
      return finishRequest(startRequest({ ...options, pool: undefined }), body);
    }
  }

  dialHttp2(target: DialTarget): Promise<Socket> {
    return dial(target, this.#http2);
  }

  close(): void {
    this.#pool.close();
  }
}

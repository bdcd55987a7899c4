/**
 * The bridge serves each HTTP/2 request that is not gRPC as an HTTP/1.1 connection inside this process, so that handlers
 * and limits need to know only one kind of request. This file has the side that the HTTP/1.1 server sees, and
 * `bridged-request.ts` has the HTTP/2 stream.
 */
import type { RequestListener } from "node:http";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import { MeteredResponse } from "#lib/limits/http1-meter.ts";
import { http } from "#lib/node-http.ts";

/** The most open requests on one connection. Further ones get status 503. */
const CONNECTION_REQUESTS_MAX = 1000;
/**
 * Once this many requests are open across all connections, a connection may only open another if it has fewer than
 * `FAIR_REQUESTS`.
 */
const REQUESTS_MAX = 2000;
const FAIR_REQUESTS = 4;

/**
 * Hands the connection of one request to an HTTP/1.1 server. Destroying it at once refuses the request.
 * @param client The address of the client behind a trusted proxy, or undefined for a direct request.
 */
export type Fallback = (socket: Socket, client: string | undefined) => void;

/** Creates a fallback without timeouts, for handlers whose requests may be idle or unfinished for any length of time. */
export function createFallback(listener: RequestListener): Fallback {
  const server = http.createServer(
    {
      // The HTTP/2 connection has already limited the headers.
      maxHeaderSize: 128 * 1024,
      requireHostHeader: false,
      requestTimeout: 0,
      headersTimeout: 0,
      ServerResponse: MeteredResponse,
    },
    listener,
  );
  server.maxHeadersCount = 0;
  // The request has a method or characters that HTTP/1.1 cannot carry.
  server.on("clientError", (_error, socket) => {
    if (socket.writable) socket.end("HTTP/1.1 400 Bad Request\r\n\r\n");
  });
  return (socket) => server.emit("connection", socket);
}

/** Counts the open requests of all connections. */
export class Bridge {
  readonly #fallback: Fallback;
  readonly #requestsMax: number;
  readonly #openByConnection = new WeakMap<object, number>();
  #open = 0;

  constructor(fallback: Fallback, requestsMax = REQUESTS_MAX) {
    this.#fallback = fallback;
    this.#requestsMax = requestsMax;
  }

  hasRoomFor(connection: object): boolean {
    const own = this.#openByConnection.get(connection) ?? 0;
    return own < (this.#open < this.#requestsMax ? CONNECTION_REQUESTS_MAX : FAIR_REQUESTS);
  }

  /** Serves the connection of a request that has started. */
  serve(socket: BridgeSocket, client: string | undefined): void {
    this.#fallback(socket as unknown as Socket, client);
  }

  /** Counts a request that has opened (1) or closed (-1). */
  count(connection: object, change: number): void {
    this.#open += change;
    this.#openByConnection.set(connection, (this.#openByConnection.get(connection) ?? 0) + change);
  }
}

/** The HTTP/2 stream behind a `BridgeSocket`. */
export interface BridgeStream {
  readonly bodyBytes: number;
  /** The server is ready for more of the request. */
  handleServerRead(): void;
  /** @param done Must be called when the stream is ready for more of the response. */
  handleServerWrite(bytes: Buffer, done: () => void): void;
  /** @param isOrderly False if the server has destroyed the connection instead of ending it. */
  handleServerClose(isOrderly: boolean): void;
}

/**
 * The HTTP/1.1 server's end of one request. node:http accepts any Duplex as a connection. This one also has the
 * addresses and the certificate of the real socket, and the methods of a socket that servers call.
 */
export class BridgeSocket extends Duplex {
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
  readonly localAddress: string | undefined;
  readonly localPort: number | undefined;
  readonly #stream: BridgeStream;
  #timeout: NodeJS.Timeout | undefined;

  constructor(stream: BridgeStream, socket: Socket | TLSSocket) {
    // An unread body has to wait in the stream, which merges its pieces. Here, each byte could be a Buffer of its own.
    super({ readableHighWaterMark: 1 });
    this.#stream = stream;
    this.remoteAddress = socket.remoteAddress;
    this.remotePort = socket.remotePort;
    this.localAddress = socket.localAddress;
    this.localPort = socket.localPort;
    if ("encrypted" in socket) {
      const getPeerCertificate = socket.getPeerCertificate.bind(socket);
      Object.assign(this, { encrypted: true, authorized: socket.authorized, getPeerCertificate });
    }
  }

  get bytesRead(): number {
    return this.#stream.bodyBytes;
  }

  /** Emits `timeout` after this long without a call of `markProgress`. 0 means never. */
  setTimeout(ms: number): this {
    clearTimeout(this.#timeout);
    this.#timeout = ms > 0 ? setTimeout(() => this.emit("timeout"), ms).unref() : undefined;
    return this;
  }

  markProgress(): void {
    this.#timeout?.refresh();
  }

  /** The stream destroys this socket once it has sent the whole response. */
  destroySoon(): void {
    if (this.writable) this.end();
  }

  override _read(): void {
    this.#stream.handleServerRead();
  }

  override _write(bytes: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.#stream.handleServerWrite(bytes, done);
  }

  override _final(done: () => void): void {
    done();
    this.#stream.handleServerClose(true);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.setTimeout(0);
    this.#stream.handleServerClose(false);
    done(error);
  }
}

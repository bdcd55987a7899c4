/** Serves the HTTP/2 requests that are not gRPC with an HTTP/1.1 server in this process, and limits their number. */
import type { RequestListener, Server } from "node:http";
import type { Duplex } from "node:stream";
import { MeteredResponse } from "#lib/limits/http1-meter.ts";
import { http } from "#lib/node-http.ts";

/**
 * The most open requests on one connection. Further ones get status 503. Each request needs its own HTTP/1.1 client and
 * server, which take about 30 KB.
 */
const CONNECTION_REQUESTS_MAX = 1000;
/**
 * Once this many requests are open across all connections, a connection may only open another if it has fewer than
 * `FAIR_REQUESTS`.
 */
const REQUESTS_MAX = 2000;
const FAIR_REQUESTS = 4;

export class Bridge {
  readonly #server: Server;
  readonly #openByConnection = new WeakMap<object, number>();
  #open = 0;

  constructor(listener: RequestListener, headerListBytesMax: number) {
    this.#server = http.createServer(
      {
        maxHeaderSize: headerListBytesMax * 2,
        requireHostHeader: false,
        keepAliveTimeout: 1,
        ServerResponse: MeteredResponse,
      },
      listener,
    );
    this.#server.maxHeadersCount = 0;
    // No timeouts here: the HTTP/2 stream has its own limits, and may be idle for any length of time.
    this.#server.requestTimeout = 0;
    this.#server.headersTimeout = 0;
  }

  hasRoomFor(connection: object): boolean {
    const own = this.#openByConnection.get(connection) ?? 0;
    return own < (this.#open < REQUESTS_MAX ? CONNECTION_REQUESTS_MAX : FAIR_REQUESTS);
  }

  /** Serves the connection of a request that has started. */
  serve(socket: Duplex): void {
    this.#server.emit("connection", socket);
  }

  /** Counts a request that has opened (1) or closed (-1). */
  count(connection: object, change: number): void {
    this.#open += change;
    this.#openByConnection.set(connection, (this.#openByConnection.get(connection) ?? 0) + change);
  }
}

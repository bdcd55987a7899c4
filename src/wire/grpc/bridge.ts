/** Admits the HTTP/2 requests that are not gRPC to an HTTP/1.1 server in this process, in fair order. */
import type { RequestListener, Server } from "node:http";
import type { Duplex } from "node:stream";
import { MeteredResponse } from "#lib/limits/http1-meter.ts";
import { http } from "#lib/node-http.ts";

/** Open requests of one connection; more get 503. Each costs an HTTP/1.1 client and server, about 30 KB. */
const CONNECTION_REQUESTS_MAX = 1000;
/** Open requests of all connections. Beyond it, only connections with fewer than `FAIR_REQUESTS` get another. */
const REQUESTS_MAX = 2000;
const FAIR_REQUESTS = 4;

export interface QueuedRequest {
  readonly connection: object;
  start(): void;
}

export class Bridge {
  readonly #server: Server;
  /** Requests that have not started, by connection. The first connection is next. */
  readonly #queues = new Map<object, Set<QueuedRequest>>();
  readonly #openByConnection = new WeakMap<object, number>();
  #open = 0;
  #isScheduled = false;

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
    // The stream has its own limits, and may be quiet for any time.
    this.#server.requestTimeout = 0;
    this.#server.headersTimeout = 0;
  }

  hasRoomFor(connection: object): boolean {
    const own = this.#openByConnection.get(connection) ?? 0;
    return own < (this.#open < REQUESTS_MAX ? CONNECTION_REQUESTS_MAX : FAIR_REQUESTS);
  }

  add(request: QueuedRequest): void {
    this.#count(request.connection, 1);
    this.enqueue(request);
  }

  /**
   * Queues a request. One request starts per turn of the event loop, so a flood delays other clients by one start, and a
   * request that is reset at once costs almost nothing (CVE-2023-44487).
   */
  enqueue(request: QueuedRequest): void {
    const { connection } = request;
    this.#queues.set(connection, (this.#queues.get(connection) ?? new Set()).add(request));
    this.#schedule();
  }

  /** Removes a request, whether or not it has started. */
  delete(request: QueuedRequest): void {
    this.#count(request.connection, -1);
    const queue = this.#queues.get(request.connection);
    queue?.delete(request);
    if (queue?.size === 0) this.#queues.delete(request.connection);
  }

  /** Serves the connection of a request that has started. */
  serve(socket: Duplex): void {
    this.#server.emit("connection", socket);
  }

  #count(connection: object, change: number): void {
    this.#open += change;
    this.#openByConnection.set(connection, (this.#openByConnection.get(connection) ?? 0) + change);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#queues.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => this.#startNext());
  }

  #startNext(): void {
    this.#isScheduled = false;
    const [queue] = this.#queues.values();
    const [request] = queue ?? [];
    if (queue === undefined || request === undefined) return;
    queue.delete(request);
    this.#queues.delete(request.connection);
    if (queue.size > 0) this.#queues.set(request.connection, queue);
    this.#schedule();
    request.start();
  }
}

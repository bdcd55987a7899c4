/**
 * Holds the requests and connections that arrive before their handler is ready. etcd leaves them in the kernel's accept
 * queue.
 */
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import type { Socket } from "node:net";

/** The limit on held requests. Any more get a 503 at once. */
const REQUESTS_MAX = 1024;

const respondNotStarted: RequestListener = (_incoming, outgoing) => {
  outgoing.writeHead(503, { "Content-Type": "text/plain", Connection: "close" }).end("not started\n");
};

export class HeldRequests {
  readonly #held = new Map<ServerResponse, IncomingMessage>();
  #handler: RequestListener | undefined;
  #rejectedPath: string | undefined;

  readonly onRequest: RequestListener = (incoming, outgoing) => {
    if (this.#handler !== undefined) {
      this.#handler(incoming, outgoing);
    } else if (this.#held.size >= REQUESTS_MAX || this.#isRejected(incoming)) {
      respondNotStarted(incoming, outgoing);
    } else {
      this.#held.set(outgoing, incoming);
      outgoing.once("close", () => this.#held.delete(outgoing));
    }
  };

  /** Passes the held requests, and all later ones, to `handler`. */
  release(handler: RequestListener): void {
    this.#handler = handler;
    for (const [outgoing, incoming] of this.#held) handler(incoming, outgoing);
    this.#held.clear();
  }

  /** Responds with 503 to the requests that are currently held. */
  rejectHeld(): void {
    for (const [outgoing, incoming] of this.#held) respondNotStarted(incoming, outgoing);
    this.#held.clear();
  }

  /** Responds with 503 to the requests for a path, whether they are held or arrive before the result is disposed. */
  rejectPath(path: string): Disposable {
    this.#rejectedPath = path;
    for (const [outgoing, incoming] of this.#held) {
      if (!this.#isRejected(incoming)) continue;
      this.#held.delete(outgoing);
      respondNotStarted(incoming, outgoing);
    }
    return { [Symbol.dispose]: () => (this.#rejectedPath = undefined) };
  }

  /** Responds with 503 to the held requests and all later ones, unless `release` was called. */
  close(): void {
    if (this.#handler === undefined) this.release(respondNotStarted);
  }

  #isRejected({ url }: IncomingMessage): boolean {
    return this.#rejectedPath !== undefined && url === this.#rejectedPath;
  }
}

/** The limit on held connections. Any more are closed at once. */
const CONNECTIONS_MAX = 1024;

/** Holds the HTTP/2 connections that arrive before the gRPC server is ready. */
export class HeldConnections {
  readonly #held = new Set<Socket>();
  #serve: ((socket: Socket) => void) | undefined;

  readonly onHttp2 = (socket: Socket): void => {
    if (this.#serve !== undefined) {
      this.#serve(socket);
    } else if (this.#held.size >= CONNECTIONS_MAX) {
      socket.destroy();
    } else {
      this.#held.add(socket);
      socket.once("close", () => this.#held.delete(socket));
      socket.once("error", ignoreError);
    }
  };

  /** Passes the held connections, and all later ones, to `serve`. */
  release(serve: (socket: Socket) => void): void {
    this.#serve = serve;
    for (const socket of this.#held) {
      socket.removeListener("error", ignoreError);
      serve(socket);
    }
    this.#held.clear();
  }

  /** Closes the held connections and all later ones, unless `release` was called. */
  close(): void {
    this.#serve ??= (socket) => socket.destroy();
    for (const socket of this.#held) socket.destroy();
    this.#held.clear();
  }
}

/** A "close" event follows every error. */
function ignoreError(): void {}

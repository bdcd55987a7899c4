/** Holds the requests that arrive before their handler is ready. etcd leaves them in the kernel's accept queue. */
import type { IncomingMessage, ServerResponse } from "node:http";

export type RequestHandler = (incoming: IncomingMessage, outgoing: ServerResponse) => void;

/** The limit on held requests. Any more get a 503 at once. */
const HELD_MAX = 1024;

const respondNotStarted: RequestHandler = (_incoming, outgoing) => {
  outgoing.writeHead(503, { "Content-Type": "text/plain", Connection: "close" }).end("not started\n");
};

export class HeldRequests {
  readonly #held = new Map<ServerResponse, IncomingMessage>();
  #handler: RequestHandler | undefined;

  readonly onRequest: RequestHandler = (incoming, outgoing) => {
    if (this.#handler !== undefined) {
      this.#handler(incoming, outgoing);
    } else if (this.#held.size >= HELD_MAX) {
      respondNotStarted(incoming, outgoing);
    } else {
      this.#held.set(outgoing, incoming);
      outgoing.once("close", () => this.#held.delete(outgoing));
    }
  };

  /** Passes the held requests, and all later ones, to `handler`. */
  release(handler: RequestHandler): void {
    this.#handler = handler;
    for (const [outgoing, incoming] of this.#held) handler(incoming, outgoing);
    this.#held.clear();
  }

  /** Responds with 503 to the requests that are currently held. */
  rejectHeld(): void {
    for (const [outgoing, incoming] of this.#held) respondNotStarted(incoming, outgoing);
    this.#held.clear();
  }

  /** Responds with 503 to the held requests and all later ones, unless `release` was called. */
  close(): void {
    if (this.#handler === undefined) this.release(respondNotStarted);
  }
}

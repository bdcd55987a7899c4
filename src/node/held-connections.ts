/** Holds the HTTP/2 connections that arrive before the gRPC server is ready. */
import type { Socket } from "node:net";

/** The limit on held connections. Any more are closed at once. */
const HELD_MAX = 1024;

export class HeldConnections {
  readonly #held = new Set<Socket>();
  #serve: ((socket: Socket) => void) | undefined;

  readonly onHttp2 = (socket: Socket): void => {
    if (this.#serve !== undefined) {
      this.#serve(socket);
    } else if (this.#held.size >= HELD_MAX) {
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

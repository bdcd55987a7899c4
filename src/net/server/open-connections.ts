/** The connections of one or more listeners. When there are too many, the client that has the most loses one. */
import type { Socket } from "node:net";
import { FairPool } from "#lib/limits/fair-pool.ts";

/** The search for an idle connection ends after this many, because one address may have thousands. */
const SEARCHED_MAX = 256;

export class OpenConnections {
  readonly #pool = new FairPool<Socket>();
  readonly #idleChecks = new WeakMap<Socket, (socket: Socket) => boolean>();

  /**
   * Starts tracking a connection.
   * @param isIdle Whether the connection can be closed without interrupting anything.
   */
  add(socket: Socket, isIdle: (socket: Socket) => boolean): void {
    this.#pool.add(socket, socket.remoteAddress ?? "");
    this.#idleChecks.set(socket, isIdle);
    socket.once("close", () => this.#pool.delete(socket));
  }

  /** Counts a proxy's connection for the client whose request it carries. */
  assign(socket: Socket, ip: string): void {
    if (this.#pool.has(socket)) this.#pool.add(socket, ip);
  }

  /**
   * Closes a connection of the heaviest network's heaviest address if there are more than `max`.
   * @returns the closed connection, which may be the newcomer.
   */
  makeRoom(newcomer: Socket, max: number): Socket | undefined {
    if (this.#pool.size <= max) return undefined;
    const evicted = this.#choose(newcomer);
    // Remove it now. The `close` event only comes later, and until then a burst of new connections would all evict this
    // same one.
    this.#pool.delete(evicted);
    return evicted.destroy();
  }

  #choose(newcomer: Socket): Socket {
    const { heaviest } = this.#pool;
    let searched = 0;
    for (const socket of heaviest) {
      if (this.#idleChecks.get(socket)?.(socket) === true) return socket;
      if (++searched === SEARCHED_MAX) break;
    }
    // If the new connection belongs to the heaviest address, close the new one. Otherwise that address would evict its
    // own busy connections, and each of them would reconnect and evict the next.
    const [oldest = newcomer] = heaviest;
    return heaviest.has(newcomer) ? newcomer : oldest;
  }
}

/**
 * Opens connections in advance while clients connect in quick succession. Asking a member for its cluster costs more
 * than the connection itself, and one answer vouches for all connections that were established before the question.
 */
import type { Socket } from "node:net";

/**
 * Demand is counted over this time, and an unused connection is closed after it. It is short, because a member may
 * hang at any time, and only a new connection would reveal that.
 */
const WINDOW_MS = 250;
/** A smaller batch would not be worth the connections that are left over. */
const BATCH_MIN = 4;
const BATCH_MAX = 16;

/** The spare connections to one member. */
export class SpareConnections {
  readonly #open: (count: number) => Promise<readonly Socket[]>;
  readonly #ready = new Set<Socket>();
  /** When the latest clients have asked. */
  #askedAtMs: readonly number[] = [];
  #isOpening = false;

  /** @param open Establishes that many connections, and verifies the member afterwards. */
  constructor(open: (count: number) => Promise<readonly Socket[]>) {
    this.#open = open;
  }

  /** Returns a verified connection, if there is one. */
  take(): Socket | undefined {
    const nowMs = performance.now();
    const recent = [...this.#askedAtMs.filter((atMs) => nowMs - atMs < WINDOW_MS), nowMs];
    this.#askedAtMs = recent.slice(-2 * BATCH_MAX);
    for (const socket of this.#ready) if (socket.destroyed) this.#ready.delete(socket);
    const [socket] = this.#ready;
    if (socket !== undefined) this.#ready.delete(socket);
    const count = Math.floor(this.#askedAtMs.length / 2);
    if (!this.#isOpening && count >= BATCH_MIN && this.#ready.size < count / 2) void this.#refill(count);
    return socket;
  }

  async #refill(count: number): Promise<void> {
    this.#isOpening = true;
    // After a failure, the next client opens its own connection, and reports what is wrong.
    const sockets = await this.#open(count).catch(() => []);
    this.#isOpening = false;
    for (const socket of sockets) this.#ready.add(socket);
    setTimeout(() => {
      for (const socket of sockets) if (this.#ready.delete(socket)) socket.destroy();
    }, WINDOW_MS).unref();
  }
}

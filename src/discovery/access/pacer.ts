/**
 * Limits expensive answers to a share of the event loop's time, so that cheap requests mostly find it idle. Anybody can
 * fill a token with long values and then read it from hundreds of connections.
 */

import { EnvironmentError } from "#lib/errors.ts";
import { clientKey } from "#lib/limits/per-client-limit.ts";
import type { Cluster } from "../rules/cluster.ts";

/** The share of time for paced work. */
const TIME_SHARE = 0.15;
/** Pauses are skipped until they add up to this, so that an occasional request does not wait. */
const BURST_MS = 20;
/** The longest pause. It matters when the process was suspended in the middle of a turn. */
const PAUSE_MS_MAX = 200;
/** Waiting requests. Beyond this number, the client with the longest queue loses its oldest request. */
const WAITING_MAX = 2000;
/** Answers above this size are paced. A cluster reaches it with about 60 ordinary members. */
export const LARGE_ANSWER_BYTES = 8192;
/** The approximate size of a listed member without its value. */
const MEMBER_OVERHEAD_BYTES = 100;

const BUSY = new EnvironmentError("busy", "too many requests for large responses are waiting; try again");

export class Pacer {
  /** A queue for each client. The first client is served next and then moves to the end. */
  readonly #queues = new Map<string, PromiseWithResolvers<void>[]>();
  #waiting = 0;
  #isRunning = false;
  /** When the pauses for all work so far are over, by `performance.now()`. */
  #restedAt = 0;

  /**
   * Resolves when the caller may work. The turn lasts until the caller next yields to the event loop.
   * @throws EnvironmentError when too many requests are waiting.
   */
  turn(address: string): Promise<void> {
    const client = clientKey(address);
    const waiter = Promise.withResolvers<void>();
    const queue = this.#queues.get(client) ?? [];
    queue.push(waiter);
    this.#queues.set(client, queue);
    if (++this.#waiting > WAITING_MAX) this.#take(this.#busiestClient())?.reject(BUSY);
    if (!this.#isRunning) this.#schedule();
    return waiter.promise;
  }

  #schedule(): void {
    this.#isRunning = this.#waiting > 0;
    if (!this.#isRunning) return;
    const pauseMs = this.#restedAt - BURST_MS - performance.now();
    if (pauseMs > 0) setTimeout(() => this.#run(), pauseMs);
    else this.#run();
  }

  /** Between two adjacent immediates, Node runs only the continuations of the first. That measures the caller's work. */
  #run(): void {
    let startedAt = 0;
    setImmediate(() => {
      startedAt = performance.now();
      const [client = ""] = this.#queues.keys();
      this.#take(client)?.resolve();
    });
    setImmediate(() => {
      const costMs = (performance.now() - startedAt) / TIME_SHARE;
      this.#restedAt = Math.max(this.#restedAt, startedAt) + Math.min(costMs, PAUSE_MS_MAX);
      this.#schedule();
    });
  }

  #take(client: string): PromiseWithResolvers<void> | undefined {
    const queue = this.#queues.get(client) ?? [];
    this.#queues.delete(client);
    if (queue.length > 1) this.#queues.set(client, queue);
    this.#waiting--;
    return queue.shift();
  }

  #busiestClient(): string {
    let [busiest, most] = ["", 0];
    for (const [client, { length }] of this.#queues) if (length > most) [busiest, most] = [client, length];
    return busiest;
  }
}

/** The pacer of HTTP and gRPC. DNS has its own, so that a flood of queries does not delay pages. */
export const pacer = new Pacer();

/** Returns whether answers that list this cluster's members must wait for the pacer. */
export function isLarge({ members, signed }: Cluster): boolean {
  const messages = signed === undefined ? 0 : JSON.stringify(signed).length;
  return (
    members.reduce((sum, { value }) => sum + value.length + MEMBER_OVERHEAD_BYTES, messages) >
    LARGE_ANSWER_BYTES
  );
}

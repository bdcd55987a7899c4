/**
 * Queues reads of the whole database (hashes and client snapshots), because each needs a thread and its memory. Views
 * for peer snapshots and compaction hashes bypass the queue.
 */

import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { BackendView } from "#etcd-core/storage/backend.ts";

/**
 * How many reads may run at once. A backend allows eight views, and the rest are left for peer snapshots and
 * compactions.
 */
const RUNNING_MAX = 3;

/** The maximum queue length. Further reads fail with tooManyRequests. */
const WAITING_MAX = 200;

type Use<T> = (view: BackendView, machine: V3Machine) => Promise<T>;

export class DatabaseReads {
  readonly #machine: () => V3Machine;
  #waiting: PromiseWithResolvers<void>[] = [];
  #running = 0;
  #isStopped = false;

  constructor(machine: () => V3Machine) {
    this.#machine = machine;
  }

  /**
   * Runs `use` on a view of the database, then closes the view.
   * @param signal Skips the read if aborted before it starts.
   * @throws RpcError tooManyRequests, stopped; RefusedError too_many_views; any error of `use`; the reason of `signal`.
   */
  async read<T>(use: Use<T>, signal?: AbortSignal): Promise<T> {
    await this.#acquire();
    try {
      signal?.throwIfAborted();
      const machine = this.#machine();
      const view = machine.backend.takeView();
      try {
        return await use(view, machine);
      } finally {
        view.close();
      }
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running -= 1;
      else next.resolve();
    }
  }

  /** Rejects queued and future reads. Call before the database is closed. */
  stop(): void {
    this.#isStopped = true;
    for (const { reject } of this.#waiting) reject(RPC_ERRORS.stopped);
    this.#waiting = [];
  }

  async #acquire(): Promise<void> {
    if (this.#isStopped) throw RPC_ERRORS.stopped;
    if (this.#running < RUNNING_MAX) {
      this.#running += 1;
      return;
    }
    if (this.#waiting.length >= WAITING_MAX) throw RPC_ERRORS.tooManyRequests;
    const turn = Promise.withResolvers<void>();
    this.#waiting.push(turn);
    // A read that finishes passes its slot on, so `running` does not change.
    await turn.promise;
  }
}

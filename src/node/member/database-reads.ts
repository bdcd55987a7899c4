/**
 * What reads the whole database: hashes, and snapshots for clients. Each takes a thread and its memory, so a few are at
 * it and the others wait, in order; what is kept for other members and for compactions goes on beside.
 */

import { RPC_ERRORS } from "../../wire/proto/rpc-error.ts";
import type { V3Machine } from "../state/v3-machine.ts";
import type { BackendView } from "../storage/backend/backend.ts";

/** A backend has eight views at a time; members that are behind and compactions need some. */
const AT_ONCE = 3;

/** Each is a call that waits for its answer: beyond that it is told to come later. */
const WAITING_MAX = 200;

type Use<T> = (view: BackendView, machine: V3Machine) => Promise<T>;

export class DatabaseReads {
  private readonly machine: () => V3Machine;
  /** Each is given a turn, or the reason why there is none. */
  private waiting: PromiseWithResolvers<void>[] = [];
  private running = 0;
  private isStopped = false;

  constructor(machine: () => V3Machine) {
    this.machine = machine;
  }

  /**
   * Lets `use` read from a view of the database, which ends with it.
   * @param signal Nobody waits for it any more: it is not begun.
   * @throws RpcError tooManyRequests, stopped; RefusedError too_many_views; what `use` throws, and the reason of `signal`.
   */
  async read<T>(use: Use<T>, signal?: AbortSignal): Promise<T> {
    await this.turn();
    try {
      signal?.throwIfAborted();
      const machine = this.machine();
      const view = machine.backend.takeView();
      try {
        return await use(view, machine);
      } finally {
        view.close();
      }
    } finally {
      const next = this.waiting.shift();
      if (next === undefined) this.running -= 1;
      else next.resolve();
    }
  }

  /** The database is about to be closed: whoever waits is told. */
  stop(): void {
    this.isStopped = true;
    for (const { reject } of this.waiting) reject(RPC_ERRORS.stopped);
    this.waiting = [];
  }

  private async turn(): Promise<void> {
    if (this.isStopped) throw RPC_ERRORS.stopped;
    if (this.running < AT_ONCE) {
      this.running += 1;
      return;
    }
    if (this.waiting.length >= WAITING_MAX) throw RPC_ERRORS.tooManyRequests;
    const turn = Promise.withResolvers<void>();
    this.waiting.push(turn);
    // Whoever is done hands it on.
    await turn.promise;
  }
}

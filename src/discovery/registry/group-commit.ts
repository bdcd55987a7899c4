/**
 * Writes all changes from one turn of the event loop as one durable batch. Batches are written one at a time, in order.
 *
 * If a batch fails, the changes staged after it also fail, because they were decided on top of it. If the store rejects
 * a single change, only that change and the later changes of the same token fail.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { assert } from "#lib/assert.ts";
import { InvariantError } from "#lib/errors.ts";
import type { Token } from "../rules/cluster.ts";
import type { SqliteStore } from "./sqlite/sqlite.ts";
import { RejectedChangeError, type StoreChange } from "./store.ts";

/** Callbacks that run at the end of a batch, before its promises settle. */
export interface BatchCallbacks {
  readonly committed: (changes: readonly StoreChange[]) => void;
  /** These changes were not stored, and their tokens have no staged changes left. */
  readonly failed: (changes: readonly StoreChange[], error: unknown) => void;
}

interface StagedChange extends PromiseWithResolvers<void> {
  readonly change: StoreChange;
}

export class GroupCommit {
  readonly #store: SqliteStore;
  readonly #callbacks: BatchCallbacks;
  #nextBatch: StagedChange[] = [];
  /** Set from when a batch is scheduled until no change is left. */
  #flushing: Promise<void> | undefined;
  /** The last index assigned to an event. Indexes are never reused, so a failed batch leaves a gap. */
  #assigned: number;
  #durable: number;

  constructor(store: SqliteStore, callbacks: BatchCallbacks) {
    this.#store = store;
    this.#assigned = store.lastIndex;
    this.#durable = store.lastIndex;
    this.#callbacks = callbacks;
  }

  /** The index of the last durable event. */
  get durable(): number {
    return this.#durable;
  }

  get nextIndex(): number {
    return this.#assigned + 1;
  }

  /**
   * Adds a change to the next batch, and resolves when that batch is durable.
   * @param lastIndex The index of the change's last event, or `nextIndex - 1` if it has no events.
   * @throws EnvironmentError if the batch could not be stored.
   */
  stage(change: StoreChange, lastIndex: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    // Not every change has a caller that waits for it. The `failed` callback reports every failure.
    promise.catch(() => {});
    this.#nextBatch.push({ change, promise, resolve, reject });
    if (lastIndex > this.#assigned) this.#assigned = lastIndex;
    this.#flushing ??= this.#flushAll();
    return promise;
  }

  /** Resolves when every staged change is stored or has failed. */
  async settled(): Promise<void> {
    await this.#flushing;
  }

  async #flushAll(): Promise<void> {
    while (this.#nextBatch.length > 0) {
      // Wait for the end of the poll phase, so that the batch includes every request received in this turn.
      await nextTurn();
      await this.#flush(this.#nextBatch.splice(0), this.#assigned);
    }
    this.#flushing = undefined;
  }

  async #flush(batch: readonly StagedChange[], index: number): Promise<void> {
    const rejections = new Map<Token, RejectedChangeError>();
    let stored: readonly StagedChange[];
    try {
      stored = await this.#commit(batch, index, rejections);
    } catch (error) {
      // The changes that were staged meanwhile must fail too, because they were decided on top of the failed batch.
      this.#fail([...batch, ...this.#nextBatch.splice(0)], error);
      // A broken invariant of the store stops the process on purpose: further writes could damage the registry.
      if (error instanceof InvariantError) throw error;
      return;
    }
    this.#durable = index;
    this.#callbacks.committed(stored.map(({ change }) => change));
    for (const { resolve } of stored) resolve();
    for (const [token, error] of rejections) {
      const isLost = (staged: StagedChange): boolean =>
        staged.change.token === token && !stored.includes(staged);
      this.#fail([...batch, ...this.#nextBatch].filter(isLost), error);
      this.#nextBatch = this.#nextBatch.filter((staged) => !isLost(staged));
    }
  }

  /** Commits the changes that the store accepts and returns them. Adds the other changes' errors to `rejections`. */
  async #commit(
    batch: readonly StagedChange[],
    index: number,
    rejections: Map<Token, RejectedChangeError>,
  ): Promise<readonly StagedChange[]> {
    const changes = batch.map(({ change }) => change);
    try {
      await this.#store.commit(changes, index);
      return batch;
    } catch (error) {
      if (!(error instanceof RejectedChangeError)) throw error;
      const token = error.change.token;
      const position = changes.indexOf(error.change);
      assert(position >= 0, () => "the store rejected a change that is not in the batch");
      rejections.set(token, error);
      const rest = batch.filter(({ change }, at) => at < position || change.token !== token);
      return this.#commit(rest, index, rejections);
    }
  }

  #fail(lost: readonly StagedChange[], error: unknown): void {
    this.#callbacks.failed(
      lost.map(({ change }) => change),
      error,
    );
    for (const { reject } of lost) reject(error);
  }
}

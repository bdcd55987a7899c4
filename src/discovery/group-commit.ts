/**
 * Group commit: all changes of one turn of the event loop become one durable batch. Batches never overlap and stay in
 * order; what arrives while one is being written gathers for the next. Nothing is acknowledged before its batch is
 * durable, and a batch that fails takes with it what was decided on top of it. If the store rejects a single change,
 * only that change and the later changes of the same token fail.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { assert } from "../lib/assert.ts";
import { InvariantError } from "../lib/errors.ts";
import type { Token } from "./cluster.ts";
import { type Change, RejectedChangeError, type Store, tokenOfChange } from "./store.ts";

/** What the owner does when a batch has ended, before anybody who waits for it hears of it. */
export interface Outcomes {
  /** The batch is durable, and so is the index of its last event. */
  readonly committed: (changes: readonly Change[]) => void;
  /** These changes were not stored, and their tokens have no staged changes left. */
  readonly failed: (changes: readonly Change[], error: unknown) => void;
}

interface StagedChange extends PromiseWithResolvers<void> {
  readonly change: Change;
}

export class GroupCommit {
  readonly #store: Store;
  readonly #outcomes: Outcomes;
  #gathering: StagedChange[] = [];
  /** Set from when a batch is scheduled until no change is left. */
  #flushing: Promise<void> | undefined;
  /** The last index given to an event. After a failure there is a gap: an index is never given twice. */
  #assigned: number;
  #durable: number;

  constructor(store: Store, lastIndex: number, outcomes: Outcomes) {
    this.#store = store;
    this.#assigned = lastIndex;
    this.#durable = lastIndex;
    this.#outcomes = outcomes;
  }

  /** The last durable event. */
  get durable(): number {
    return this.#durable;
  }

  /** The first index that no event has. */
  get nextIndex(): number {
    return this.#assigned + 1;
  }

  /**
   * Adds a change to the batch that is gathering.
   * @param lastIndex Of the events that this change makes; unchanged when it makes none.
   * @returns settles with the batch.
   * @throws EnvironmentError (as a rejection) when the store could not keep the batch.
   */
  stage(change: Change, lastIndex: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    // Not every change has a caller that waits for it. The `failed` callback reports every failure.
    promise.catch(() => {});
    this.#gathering.push({ change, promise, resolve, reject });
    if (lastIndex > this.#assigned) this.#assigned = lastIndex;
    this.#flushing ??= this.#flushAll();
    return promise;
  }

  /** Resolves when every staged change is stored or has failed. */
  async settled(): Promise<void> {
    await this.#flushing;
  }

  async #flushAll(): Promise<void> {
    while (this.#gathering.length > 0) {
      // After the poll phase: every request whose bytes have arrived this turn has been read by then.
      await nextTurn();
      await this.#flush(this.#gathering.splice(0), this.#assigned);
    }
    this.#flushing = undefined;
  }

  async #flush(batch: readonly StagedChange[], index: number): Promise<void> {
    const rejections = new Map<Token, RejectedChangeError>();
    let stored: readonly StagedChange[];
    try {
      stored = await this.#commit(batch, index, rejections);
    } catch (error) {
      // The changes that gathered meanwhile were decided on top of the lost batch.
      this.#fail([...batch, ...this.#gathering.splice(0)], error);
      // A broken invariant of the store stops the process on purpose: further writes could damage the registry.
      if (error instanceof InvariantError) throw error;
      return;
    }
    this.#durable = index;
    this.#outcomes.committed(stored.map(({ change }) => change));
    for (const { resolve } of stored) resolve();
    for (const [token, error] of rejections) {
      const isLost = (staged: StagedChange): boolean =>
        tokenOfChange(staged.change) === token && !stored.includes(staged);
      this.#fail([...batch, ...this.#gathering].filter(isLost), error);
      this.#gathering = this.#gathering.filter((staged) => !isLost(staged));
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
      const [token, position] = [tokenOfChange(error.change), changes.indexOf(error.change)];
      assert(position >= 0, () => "the store rejected a change that is not in the batch");
      rejections.set(token, error);
      const rest = batch.filter(({ change }, at) => at < position || tokenOfChange(change) !== token);
      return this.#commit(rest, index, rejections);
    }
  }

  #fail(lost: readonly StagedChange[], error: unknown): void {
    this.#outcomes.failed(
      lost.map(({ change }) => change),
      error,
    );
    for (const { reject } of lost) reject(error);
  }
}

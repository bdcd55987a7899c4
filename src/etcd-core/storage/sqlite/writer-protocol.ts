/** The messages and shared memory between a backend and its writer. */

import type { SqliteFailure } from "./sqlite-failure.ts";
import type { ThreadReply } from "./thread-calls.ts";

export interface WriterData {
  readonly folder: string;
  readonly generation: number;
  readonly shared: SharedState;
  readonly unsafeNoFsync: boolean;
}

/** The writer executes commands in order. */
export type WriterCommand =
  /** Part of a transaction. */
  | { readonly type: "chunk"; readonly bytes: Uint8Array<ArrayBuffer> }
  | { readonly type: "commit"; readonly batch: number }
  | { readonly type: "sync"; readonly call: number }
  | { readonly type: "defragment"; readonly call: number }
  /** Pauses the writer until a view has started its read transaction at the current commit. */
  | { readonly type: "view"; readonly barrier: SharedArrayBuffer; readonly shouldCheckpoint: boolean }
  | { readonly type: "close" };

export type WriterMessage =
  /** The thread has opened the file. Until then, it has executed no command. */
  | { readonly type: "ready" }
  /** `seconds` is the duration of the commit. */
  | { readonly type: "committed"; readonly seconds: number }
  | ({ readonly type: "done" } & ThreadReply<void>)
  /** The writer has stopped writing. */
  | { readonly type: "failed"; readonly failure: SqliteFailure }
  | { readonly type: "closed" };

/** Indexes into `SharedState.words`. */
export const SHARED_WORD = {
  /** The number of the last committed batch. */
  committed: 0,
  generation: 1,
  failed: 2,
} as const;
const WORDS = 4;

/** Indexes into `SharedState.numbers`. */
export const SHARED_NUMBER = { size: 0, sizeInUse: 1 } as const;
const NUMBERS = 2;

export interface SharedState {
  readonly words: Int32Array;
  readonly numbers: Float64Array;
}

export const createSharedState = (): SharedState => ({
  words: new Int32Array(new SharedArrayBuffer(WORDS * Int32Array.BYTES_PER_ELEMENT)),
  numbers: new Float64Array(new SharedArrayBuffer(NUMBERS * Float64Array.BYTES_PER_ELEMENT)),
});

/** The states of the barrier at which the writer waits for a new view. */
export const BARRIER = {
  /** The writer has not reached the barrier. */
  requested: 0,
  /** The writer is waiting, and has stored its generation in the barrier. */
  ready: 1,
  /** The view has its snapshot, so the writer may continue. */
  begun: 2,
  /** The view was closed or could not be opened. */
  ended: 3,
} as const;
/** Indexes into a barrier's three 32-bit words. */
export const BARRIER_STATE = 0;
export const BARRIER_GENERATION = 1;
/**
 * This word is 1 if all commits have been copied from SQLite's log into the file. No checkpoint can then change the
 * file while the view is open.
 */
export const BARRIER_CHECKPOINTED = 2;

export const createBarrier = (): SharedArrayBuffer => new SharedArrayBuffer(3 * Int32Array.BYTES_PER_ELEMENT);

/** Tells the view which generation to open. Returns false if the view is already closed. */
export function markReady(barrier: Int32Array, generation: number): boolean {
  barrier[BARRIER_GENERATION] = generation;
  return (
    Atomics.compareExchange(barrier, BARRIER_STATE, BARRIER.requested, BARRIER.ready) === BARRIER.requested
  );
}

/** The writer abandons a view that takes longer to start. */
export const BARRIER_WAIT_MS = 30_000;

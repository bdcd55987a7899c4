/** What the thread that owns a backend's files and the thread that uses it say to each other. */
import type { Failure } from "./sqlite-failure.ts";

export interface WriterData {
  readonly folder: string;
  readonly generation: number;
  readonly shared: SharedArrayBuffer;
  readonly unsafeNoFsync: boolean;
}

/** To the writer, done in order. */
export type WriterOrder =
  /** Part of a transaction. */
  | { readonly type: "piece"; readonly bytes: Uint8Array }
  | { readonly type: "commit"; readonly batch: number }
  | { readonly type: "sync"; readonly call: number }
  | { readonly type: "defragment"; readonly call: number }
  /** What is committed now is what a view is to see: wait until it does. */
  | { readonly type: "view"; readonly gate: SharedArrayBuffer }
  | { readonly type: "close" };

export type WriterMessage =
  | { readonly type: "ready" }
  /** @property seconds That the writing of it to the file took. */
  | { readonly type: "committed"; readonly seconds: number }
  | { readonly type: "done"; readonly call: number; readonly failure: Failure | undefined }
  /** Nothing is written any more. */
  | { readonly type: "failed"; readonly failure: Failure }
  | { readonly type: "closed" };

/** Places in the first part of `shared`, as Int32Array. */
export const WORD = {
  /** Number of the last batch that is committed. */
  committed: 0,
  generation: 1,
  failed: 2,
} as const;
const WORDS = 4;

/** Places in the second part, as Float64Array. */
export const NUMBER = { size: 0, sizeInUse: 1 } as const;
const NUMBERS = 2;

export interface SharedState {
  readonly words: Int32Array;
  readonly numbers: Float64Array;
}

export function makeShared(): SharedArrayBuffer {
  return new SharedArrayBuffer(
    WORDS * Int32Array.BYTES_PER_ELEMENT + NUMBERS * Float64Array.BYTES_PER_ELEMENT,
  );
}

export function sharedState(buffer: SharedArrayBuffer): SharedState {
  const wordsBytes = WORDS * Int32Array.BYTES_PER_ELEMENT;
  return {
    words: new Int32Array(buffer, 0, WORDS),
    numbers: new Float64Array(buffer, wordsBytes, NUMBERS),
  };
}

/** A gate: how far a view and the writer are with each other. First place of an Int32Array; the second is a generation. */
export const GATE = {
  /** The writer has not come to it. */
  asked: 0,
  /** The writer waits; the second place says for which file. */
  ready: 1,
  /** The view sees what it is to see: the writer may go on. */
  begun: 2,
  /** Nobody wants it any more, or it could not be opened. */
  ended: 3,
} as const;
export const GATE_STATE = 0;
export const GATE_GENERATION = 1;

export const makeGate = (): SharedArrayBuffer => new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT);

/** How long the writer waits for a view before it goes on without it. */
export const GATE_WAIT_MS = 30_000;

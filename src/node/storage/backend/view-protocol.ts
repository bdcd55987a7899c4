/** What a view's thread and the thread that asks it say to each other. */
import type { Failure } from "./sqlite-failure.ts";

export interface ViewData {
  readonly folder: string;
  readonly barrier: SharedArrayBuffer;
}

export type ViewQuestion =
  /** Writes the bbolt file to this path. */
  | { readonly type: "bbolt"; readonly path: string }
  | { readonly type: "hash" }
  | {
      readonly type: "hashKv";
      readonly revision: number;
      readonly compactRevision: number;
      readonly isCompaction: boolean;
    };

export type ViewOrder =
  | { readonly type: "ask"; readonly call: number; readonly question: ViewQuestion }
  | { readonly type: "close" };

export interface ViewAnswer {
  readonly call: number;
  /** A hash, or the bytes of a file. */
  readonly value: number;
  readonly failure: Failure | undefined;
}

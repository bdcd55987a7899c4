/** The v2 keyspace as the rest of the node sees it. `tree-store.ts` is the implementation. Pure: time is an argument. */
import type { Event } from "./event.ts";
import type { V2Error } from "./v2-error.ts";

/** Nanoseconds since 1970. */
export type Nanoseconds = bigint;

/** What a write does with the time to live. */
export interface TtlOptions {
  /** Undefined: permanent. */
  readonly expiration: Nanoseconds | undefined;
  /** Renews the time to live only: keeps the value, and no watcher is told. */
  readonly refresh: boolean;
}

/**
 * One watch. Events arrive by `onEvent`, in order; when `onEnd` is called no more will come: the watch was one of a
 * single event, or the store was recovered from a snapshot. A reader that is slow keeps its events itself, up to a bound.
 */
export interface Watch {
  /** The store's index when it began. */
  readonly startIndex: number;
  cancel(): void;
}

export interface WatchRequest {
  readonly path: string;
  readonly recursive: boolean;
  readonly stream: boolean;
  /** 0: from now on. */
  readonly since: number;
  readonly onEvent: (event: Event) => void;
  /** `recovered`: the store was replaced by a snapshot's (code 400). */
  readonly onEnd: (reason: "done" | "recovered") => void;
}

export interface OperationCount {
  readonly succeeded: number;
  readonly failed: number;
}

/** Counted since the start of the process, unlike `stats()`, whose numbers are part of the saved store. */
export interface StoreMetrics {
  readonly reads: Readonly<Record<"get" | "getRecursive", OperationCount>>;
  readonly writes: Readonly<
    Record<"set" | "create" | "update" | "delete" | "compareAndSwap" | "compareAndDelete", OperationCount>
  >;
  readonly expires: number;
  readonly watchRequests: number;
  /** Open now. */
  readonly watchers: number;
}

/** Paths carry their root (`/1/foo`); every method cleans them as etcd does. `now` is for the TTLs that are shown. */
export interface V2Store {
  /** Of the last change. */
  readonly index: number;
  get(path: string, recursive: boolean, sorted: boolean, now: Nanoseconds): Event | V2Error;
  set(path: string, dir: boolean, value: string, ttl: TtlOptions, now: Nanoseconds): Event | V2Error;
  update(path: string, value: string, ttl: TtlOptions, now: Nanoseconds): Event | V2Error;
  create(
    path: string,
    dir: boolean,
    value: string,
    unique: boolean,
    ttl: TtlOptions,
    now: Nanoseconds,
  ): Event | V2Error;
  compareAndSwap(
    path: string,
    prevValue: string,
    prevIndex: number,
    value: string,
    ttl: TtlOptions,
    now: Nanoseconds,
  ): Event | V2Error;
  delete(path: string, dir: boolean, recursive: boolean, now: Nanoseconds): Event | V2Error;
  compareAndDelete(path: string, prevValue: string, prevIndex: number, now: Nanoseconds): Event | V2Error;
  /** Removes what is due at `cutoff`, with an `expire` event each. */
  deleteExpired(cutoff: Nanoseconds): void;
  /** True while something has a time to live: the leader then proposes SYNC. */
  readonly hasTtlKeys: boolean;
  /** An event from history may come before it returns. */
  watch(request: WatchRequest): Watch | V2Error;
  /** The whole store as etcd's JSON (facts: storage.md §3), of this moment; what is changed later is not in it. */
  save(): Uint8Array;
  /**
   * The same in pieces of some 64 KiB, still of the moment of the call, made as they are asked for: a big store is saved
   * without blocking whoever asks with pauses. One at a time: another one makes the rest of this at once.
   */
  saveChunks(): IterableIterator<Uint8Array>;
  /**
   * Replaces everything by a saved store; all watches end.
   * @throws RefusedError v2_snapshot where the bytes are not such JSON.
   */
  recover(saved: Uint8Array): void;
  /** JSON of `/v2/stats/store`. */
  stats(): string;
  readonly metrics: StoreMetrics;
}

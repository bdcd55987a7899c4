/** The v2 keyspace as the rest of the node sees it. `tree-store.ts` is the implementation. Pure: time is an argument. */
import type { Event } from "./event.ts";
import type { V2Error } from "./v2-error.ts";

/** Nanoseconds since 1970. */
export type Nanoseconds = bigint;

export interface TtlOptions {
  /** Undefined: permanent. */
  readonly expiration: Nanoseconds | undefined;
  /** Renews only the TTL. The value stays, and watchers are not notified. */
  readonly refresh: boolean;
}

/**
 * Events arrive through `onEvent` in order, until `onEnd`. A watch ends after its first event unless it is a stream,
 * and when the store recovers from a snapshot. A slow reader must keep its own bounded buffer.
 */
export interface Watch {
  /** The store's index when the watch began. */
  readonly startIndex: number;
  cancel(): void;
}

export interface WatchRequest {
  readonly path: string;
  readonly recursive: boolean;
  readonly stream: boolean;
  /** The first index to report, or 0 for the next change. */
  readonly since: number;
  readonly onEvent: (event: Event) => void;
  /** `recovered` means that a snapshot has replaced the store (code 400). */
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
  /** The number of open watches. */
  readonly watchers: number;
}

/** Paths include their root (`/1/foo`) and are cleaned as in etcd. `now` is only for the TTLs in responses. */
export interface V2Store {
  /** The index of the last change. */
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
  /** Deletes the nodes that have expired by `cutoff`, each with an `expire` event. */
  deleteExpired(cutoff: Nanoseconds): void;
  /** The leader proposes SYNC while this is true. */
  readonly hasTtlKeys: boolean;
  /** May deliver events from the history before it returns. */
  watch(request: WatchRequest): Watch | V2Error;
  /** Returns a snapshot of the store as etcd's JSON. */
  save(): Uint8Array;
  /**
   * Like `save`, but lazily and in chunks of about 64 KiB, so that a large store does not block. The snapshot shows the
   * state at the call. A second call first buffers the rest of an unfinished snapshot.
   */
  saveChunks(): IterableIterator<Uint8Array>;
  /** Replaces the store with a snapshot and ends all watches. @throws RefusedError v2_snapshot */
  recover(saved: Uint8Array): void;
  /** Returns the body of `/v2/stats/store`. */
  stats(): string;
  readonly metrics: StoreMetrics;
}

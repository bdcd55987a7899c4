/** The interface of the write-ahead log. The file format is etcd's (`server/storage/wal`). */

import type { Metadata } from "#etcd-api/proto/metadata.ts";
import type { ConfState } from "#raft/conf.ts";
import type { Entry, HardState } from "#raft/message.ts";

/** The log's reference to a snapshot file. */
export interface SnapshotMark {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState | undefined;
}

export interface WalContents {
  readonly metadata: Metadata;
  /** The last hard state written. */
  readonly hardState: HardState;
  /** The entries after the requested snapshot, without gaps. */
  readonly entries: readonly Entry[];
}

/** One write: first the entries, then the hard state. */
export interface WalWrite {
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
}

export interface Wal {
  /**
   * Writes in call order. With `mustSync`, it resolves when this write and all earlier ones are durable. Otherwise it
   * resolves once the write is buffered for the next flush. Calls during a sync share the next sync.
   * @param isAlone Whether no other client could be waiting for this thread. Only then may a sync block the thread.
   * @throws EnvironmentError wal_write: no further write is possible, and the node must stop.
   */
  append(writes: readonly WalWrite[], mustSync: boolean, isAlone?: boolean): Promise<void>;
  /** Durably records a snapshot, whose file must already be durable. */
  mark(snapshot: SnapshotMark): Promise<void>;
  /** Allows `purge` to remove the segments that end before `index`. */
  release(index: number): void;
  /** Removes the oldest released segments until `keep` segments remain; 0 keeps all. */
  purge(keep: number): Promise<void>;
  close(): Promise<void>;
}

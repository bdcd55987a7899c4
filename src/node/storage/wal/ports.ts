/** What the log on disk gives at its start, and takes while it runs. The files are etcd's (`server/storage/wal`). */
import type { ConfState } from "../../raft/conf.ts";
import type { Entry, HardState } from "../../raft/message.ts";

/** Who the files belong to (etcdserverpb.Metadata), written at the head of each. */
export interface WalMetadata {
  readonly nodeId: bigint;
  readonly clusterId: bigint;
}

/** A snapshot that exists as a file of its own, as the log mentions it. */
export interface SnapshotMark {
  readonly index: number;
  readonly term: number;
  readonly confState: ConfState | undefined;
}

export interface WalContents {
  readonly metadata: WalMetadata;
  /** The last one written. */
  readonly hardState: HardState;
  /** After the mark that was asked for, without gaps. */
  readonly entries: readonly Entry[];
}

/** What is to be written in one piece: the entries, then the state. */
export interface WalWrite {
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
}

export interface Wal {
  /**
   * Writes in the order of the calls. Resolves when this write and all before it are durable (`mustSync`), or in line:
   * then they are written with the next that must be durable, or within a moment. Calls that come while a sync is under
   * way share the next one.
   * @throws EnvironmentError wal_write: nothing can be written any more; the node has to stop.
   */
  append(writes: readonly WalWrite[], mustSync: boolean): Promise<void>;
  /** Notes a snapshot whose file is durable already. Durable when it resolves. */
  mark(snapshot: SnapshotMark): Promise<void>;
  /** Segments that end before `index` are needed no longer: `purge` may remove them. */
  release(index: number): void;
  /** Removes the oldest released segments beyond `keep` in all; 0 keeps all. */
  purge(keep: number): Promise<void>;
  close(): Promise<void>;
}

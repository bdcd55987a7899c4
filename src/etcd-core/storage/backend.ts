/**
 * Storage for the v3 state machines, with etcd's buckets and ordering: the revisions of the keyspace (bucket `key`) and
 * nine small buckets. Pure.
 *
 * Every write is visible to the next read. `commit` ends a transaction. After a crash a transaction is either complete,
 * with its last consistent index, or absent. The Raft log replays the missing ones.
 *
 * Source: etcd `server/mvcc/backend`, `server/mvcc/buckets/bucket.go`, `server/etcdserver/cindex/cindex.go`.
 */
import type { EnvironmentError } from "#lib/errors.ts";

/** The version of the SQLite schema. Members send each other their files only if they have the same version. */
export const SQLITE_FORMAT = 1;

export const KEY_BUCKET = "key";
/** All buckets except `key`. */
export const BUCKETS = [
  "alarm",
  "auth",
  "authRoles",
  "authUsers",
  "cluster",
  "lease",
  "members",
  "members_removed",
  "meta",
] as const;
export type BackendBucket = (typeof BUCKETS)[number];

/** Identifies a change: `main` is the store's revision, and `sub` is the change's position in its transaction. */
export interface RevisionId {
  readonly main: number;
  readonly sub: number;
}

export interface SizedRevision extends RevisionId {
  /** The exact length of its value. */
  readonly bytes: number;
}

export interface StoredRevision extends RevisionId {
  readonly isTombstone: boolean;
  /** An encoded mvccpb.KeyValue. A tombstone has only its key. */
  readonly value: Uint8Array;
}

/** A "borrowed" value is valid only until the next one is requested, which saves time and memory. */
export type ValueLifetime = "owned" | "borrowed";

/** Key and value of an item in a small bucket. The key is a latin1 string: one character for each byte. */
export type BucketEntry = readonly [key: string, value: Uint8Array];

export interface Backend {
  /**
   * Stores a revision, which must be greater than all earlier ones.
   * @param value Not copied, so the caller must not modify it. Its whole underlying buffer stays in memory.
   */
  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void;
  /** The caller must not modify the result. */
  getRevision(main: number, sub: number): Uint8Array | undefined;
  /** Like `getRevision` for each, but faster and without caching. None may have been deleted. Values may share a buffer. */
  getRevisions(wanted: readonly SizedRevision[]): readonly (Uint8Array | undefined)[];
  deleteRevisions(revisions: Iterable<RevisionId>): void;
  /**
   * Iterates in order and reads lazily, so concurrent changes may or may not be visible. Values are views into shared
   * buffers: copy a value to keep it for long.
   */
  revisions(fromMain: number, lifetime?: ValueLifetime): Iterable<StoredRevision>;

  /** @param key A non-empty latin1 string. */
  get(bucket: BackendBucket, key: string): Uint8Array | undefined;
  /** @param value Not copied, so the caller must not modify it. */
  put(bucket: BackendBucket, key: string, value: Uint8Array): void;
  delete(bucket: BackendBucket, key: string): void;
  /** Returns the current items in byte order of their keys. */
  entries(bucket: BackendBucket): readonly BucketEntry[];

  /** The index of the last Raft entry applied to this backend, initially 0. */
  readonly consistentIndex: number;
  /** Call it after all writes of the entry. A transaction can end only here or in `commit`. */
  setConsistentIndex(index: number, term: number): void;

  /** The number of changes since the last commit. */
  readonly changes: number;
  /** Ends the transaction, which may be empty. Does not wait for the disk; see `makeDurable`. */
  commit(): void;
  /**
   * Ensures that neither the open transaction nor any later one is stored, not even by `close`. Call it after a failure
   * that may have interrupted an entry. The next start then replays that entry, as it would after a crash. From then
   * on, `makeDurable` rejects.
   */
  stopCommitting(): void;

  /** The file size in bytes, which the quota limits. Only `defragment` reduces it. */
  readonly size: number;
  /** The part of `size` that holds data. */
  readonly sizeInUse: number;

  /**
   * Commits, and resolves when all earlier writes would survive a power failure.
   * @returns the consistent index that is now durable.
   * @throws EnvironmentError backend_write, disk_full: no further write is possible.
   */
  makeDurable(): Promise<number>;
  /**
   * Commits, and returns a view that later writes do not affect. The caller must close it.
   * @param isForPeer Runs a checkpoint first, so that `streamSqliteFile` usually does not need to make a copy.
   * @throws RefusedError too_many_views
   */
  takeView(isForPeer?: boolean): BackendView;
  /** The number of open views. */
  readonly viewCount: number;
  /**
   * Rewrites the file without its free pages. Reads and writes continue; writes are buffered in memory.
   * @throws EnvironmentError backend_write, disk_full: the file is unchanged.
   */
  defragment(): Promise<void>;
  /** Resolves with the reason when no further write is possible and the node must stop. Never rejects. */
  readonly failed: Promise<EnvironmentError>;
  /** Commits, syncs, and closes the file and all views. Reports errors through `failed`. Idempotent. */
  close(): Promise<void>;
}

/** A point-in-time view of the backend, read off the main thread. It closes after one idle minute. */
export interface BackendView {
  /**
   * Streams the equivalent bbolt file. Once it has resolved, `chunks` stays readable after the view is closed.
   * @param onStart May get the same stream earlier, while the view is still being read. Its `chunks` then throw any
   * later error too.
   * @throws EnvironmentError backend_read, disk_full.
   */
  streamBboltFile(onStart?: (stream: BboltStream) => void): Promise<BboltStream>;
  /**
   * Streams the SQLite file, including its free pages. Only a backend in SQLite has this method.
   * @throws EnvironmentError disk_full, view_too_old …, also while it streams.
   */
  streamSqliteFile?(): Promise<SqliteStream>;
  /** The CRC-32C for Maintenance.Hash. It covers everything except `consistent_index` and `term`. */
  hash(): Promise<number>;
  /**
   * The CRC-32C for Maintenance.HashKV.
   * @param revision The last revision to include, between `compactRevision` and the current one.
   * @param compactRevision The key index's compact revision when the view was taken, or -1.
   * @param isCompaction Whether to hash the way a compaction to `revision` does, rather than a HashKV request.
   */
  hashKv(revision: number, compactRevision: number, isCompaction?: boolean): Promise<number>;
  /** Idempotent. */
  close(): void;
}

export interface SqliteStream {
  /** If set, `chunks` reads the backend's own file, so the view must stay open. Otherwise it reads a copy. */
  readonly isInPlace: boolean;
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface BboltStream {
  /** The total length of `chunks` in bytes. */
  readonly size: number;
  readonly chunks: AsyncIterable<Uint8Array>;
}

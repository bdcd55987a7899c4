/**
 * What the v3 state machines keep, in etcd's buckets and order: the revisions of the keyspace (bucket `key`), and nine
 * small buckets. Pure.
 *
 * Everything that is put is seen by the next read. `commit` ends a transaction: after a crash either all of it is there,
 * with the consistent index that was set last before it, or nothing of it; the log of raft replays what is missing.
 *
 * Source: etcd `server/mvcc/backend`, `server/mvcc/buckets/bucket.go`, `server/etcdserver/cindex/cindex.go`.
 */
import type { EnvironmentError } from "../../../lib/errors.ts";

/** All but `key`. */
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
export type Bucket = (typeof BUCKETS)[number];

/** Of one change: the store's revision, and the place of the change in its transaction. */
export interface RevisionId {
  readonly main: number;
  readonly sub: number;
}

export interface StoredRevision extends RevisionId {
  readonly isTombstone: boolean;
  /** An encoded mvccpb.KeyValue; of a tombstone one that has nothing but its key. */
  readonly value: Uint8Array;
}

/** Key and value of an item in a small bucket. The key is a latin1 string: one character for each byte. */
export type BucketEntry = readonly [key: string, value: Uint8Array];

export interface Backend {
  /**
   * Keeps a revision, which is greater than all before it.
   * @param value Is kept as it is: nobody changes it from now on. What it is a view of stays in memory with it.
   */
  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void;
  /** The value of a revision, not to be changed; undefined where there is none. */
  getRevision(main: number, sub: number): Uint8Array | undefined;
  deleteRevisions(revisions: Iterable<RevisionId>): void;
  /**
   * In order, read in slices as one goes: what is put or deleted meanwhile may be seen or not. Values are views of slices
   * of a megabyte: who keeps one for long copies it.
   * @param toMain Exclusive; all by default.
   */
  revisions(fromMain: number, toMain?: number): Iterable<StoredRevision>;

  /** @param key A latin1 string, of 1 character or more. */
  get(bucket: Bucket, key: string): Uint8Array | undefined;
  /** @param value Is kept as it is: nobody changes it from now on. */
  put(bucket: Bucket, key: string, value: Uint8Array): void;
  delete(bucket: Bucket, key: string): void;
  /** All, in the order of the keys' bytes, as they are now. */
  entries(bucket: Bucket): readonly BucketEntry[];

  /** Of the last entry of raft's log whose effects are here; 0 before any. */
  readonly consistentIndex: number;
  /** Of that entry; 0 where it is not known: etcd 3.4 does not keep it. */
  readonly consistentTerm: number;
  /** To be said when all effects of the entry were put: a transaction may end here, and never elsewhere but in `commit`. */
  setConsistentIndex(index: number, term: number): void;

  /** Changes since the last commit. */
  readonly changes: number;
  /** Ends the transaction; there may be nothing in it. Does not wait for the disk, see `makeDurable`. */
  commit(): void;

  /** Bytes that the file takes: what a quota is held against. Does not fall before `defragment`. */
  readonly size: number;
  /** Bytes of it that hold something. */
  readonly sizeInUse: number;

  /**
   * Commits; resolves when all that was put before is on the disk, also after a loss of power.
   * @returns the consistent index that is durable now.
   * @throws EnvironmentError backend_write, disk_full: nothing can be written any more.
   */
  makeDurable(): Promise<number>;
  /**
   * Commits; the view is of this very moment, whatever is put later. To be closed.
   * @throws RefusedError too_many_views
   */
  takeView(): BackendView;
  /** Views that are open. */
  readonly viewCount: number;
  /**
   * Writes everything anew, without holes. Reads and puts go on meanwhile; puts wait in memory for the disk.
   * @throws EnvironmentError backend_write, disk_full: all stays as it was.
   */
  defragment(): Promise<void>;
  /** Resolves with the reason when nothing can be written any more: the node is to stop. Never rejects. */
  readonly failed: Promise<EnvironmentError>;
  /** Commits, makes durable and lets go of the file; what fails in it is told by `failed`. Views are closed. Again: the same. */
  close(): Promise<void>;
}

/**
 * Everything, as it was at one moment. Read off the main thread, where there is a file. A view that is asked nothing for a
 * minute is closed.
 */
export interface BackendView {
  /**
   * The bbolt file that an etcd would have, with its exact size. `chunks` can be read when the view is closed, too.
   * @throws EnvironmentError backend_read, disk_full.
   */
  bboltFile(): Promise<BboltStream>;
  /** Of Maintenance.Hash: all buckets but for `consistent_index` and `term`. CRC-32C. */
  hash(): Promise<number>;
  /**
   * Of Maintenance.HashKV. CRC-32C.
   * @param revision The newest that counts; not above the newest there is, not below `compactRevision`.
   * @param compactRevision Of the last compaction, -1 before any: as the key index had it when the view was taken.
   * @param isCompaction As it is counted by a compaction to `revision`, and not by who asks.
   */
  hashKv(revision: number, compactRevision: number, isCompaction?: boolean): Promise<number>;
  /** Again: nothing. */
  close(): void;
}

export interface BboltStream {
  readonly size: number;
  readonly chunks: AsyncIterable<Uint8Array>;
}

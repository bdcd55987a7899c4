/** The keys of an etcd cluster, as UTF-8 text, behind an interface that a simulation can implement. */

/** One key, or the keys from `key` up to but excluding `end`. */
export interface KeySpan {
  readonly key: string;
  readonly end?: string;
}

export interface KeyspacePair {
  readonly key: string;
  readonly value: string;
  readonly modRevision: number;
}

export interface RangeQuery extends KeySpan {
  /** The most pairs to return. Absent or 0 means no limit. */
  readonly limit?: number;
  /** Reads a past revision, which fails after a compaction. Absent or 0 reads the current one. */
  readonly revision?: number;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
}

export interface RangeResult {
  /** The cluster's current revision. */
  readonly revision: number;
  /** Sorted by key. */
  readonly pairs: readonly KeyspacePair[];
  /** The number of keys in the span, regardless of `limit`. */
  readonly count: number;
  /** Whether `limit` left out some pairs. */
  readonly more: boolean;
}

/** Compares the mod revision of every key in the span with `modRevision`. A missing key has revision 0. */
export interface TxnCondition extends KeySpan {
  readonly modRevision: number;
  /** The default is `equal`. */
  readonly is?: "equal" | "less" | "greater";
}

export type TxnOperation =
  | { readonly type: "put"; readonly key: string; readonly value: string; readonly lease?: bigint }
  | ({ readonly type: "delete" } & KeySpan)
  | ({ readonly type: "range" } & RangeQuery)
  | ({ readonly type: "txn" } & Txn);

/** By default, etcd accepts 128 items in each list, and 1.5 MiB in total. */
export interface Txn {
  readonly compare: readonly TxnCondition[];
  readonly success: readonly TxnOperation[];
  readonly failure?: readonly TxnOperation[];
}

export interface TxnResult {
  readonly revision: number;
  readonly succeeded: boolean;
  /** One result for each `range` operation of the branch that ran. */
  readonly ranges: readonly RangeResult[];
  /** One result for each `txn` operation of the branch that ran. */
  readonly nested: readonly TxnResult[];
}

export interface KeyEvent extends KeyspacePair {
  readonly type: "put" | "delete";
  readonly isCreation: boolean;
  /** Undefined for a new key, and if the previous revision has been compacted. */
  readonly previous: KeyspacePair | undefined;
}

/** Every method throws EtcdError. `timeoutMs` covers failover and retries. */
export interface Keyspace {
  /** A linearizable read. */
  range(query: RangeQuery, timeoutMs: number): Promise<RangeResult>;
  /** A transaction that writes is sent again only if it was certainly not applied. */
  txn(txn: Txn, timeoutMs: number): Promise<TxnResult>;
  /**
   * Yields an empty batch when the watch is established, and then the events of whole revisions. Returns when `signal`
   * aborts. Throws after a compaction or a failover, so that the caller knows when it is out of date.
   */
  watch(span: KeySpan, startRevision: number, signal: AbortSignal): AsyncIterable<readonly KeyEvent[]>;
  /** Takes a lock without waiting for it. Returns undefined if another client holds it. */
  tryLock(key: string, ttlSeconds: number, timeoutMs: number): Promise<HeldLock | undefined>;
  /** Returns the bytes in use in one member's database, and its quota, which may be infinite, if the member reveals it. */
  space?(timeoutMs: number): Promise<{ readonly used: number; readonly capacity: number | undefined }>;
  close(): void;
}

/** A key with a lease that is renewed in the background. */
export interface HeldLock {
  /**
   * A condition that is true while the lock is held. Writes must include it, because a paused process may not know yet
   * that it has lost the lock.
   */
  readonly fence: TxnCondition;
  /** Aborts when the lease may have expired, or was released. */
  readonly lost: AbortSignal;
  /** Releases the lock. It never throws, because a lease that cannot be revoked will expire anyway. */
  release(): Promise<void>;
}

/** All keys that start with `prefix`, whose last character must be ASCII. */
export function prefixSpan(prefix: string): Required<KeySpan> {
  return {
    key: prefix,
    end: prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1),
  };
}

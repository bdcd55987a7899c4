/**
 * The state that requests read and change: the index, the current and compact revisions, and the changes of the entry
 * being applied. Pure. Source: etcd `server/mvcc/kvstore.go`, `kvstore_txn.go`.
 */

import type { KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import type { KeyRange } from "#etcd-api/proto/key-range.ts";
import { decodeKeyValue } from "#etcd-api/proto/kv/kv-decoders.ts";
import { encodeKeyValue } from "#etcd-api/proto/kv/kv-encoders.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { Backend, SizedRevision } from "#etcd-core/storage/backend.ts";
import { must } from "#lib/assert.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import type { StepMeter, Steps } from "#lib/limits/steps.ts";
import { ALL_CHANGES, type KeyHistory, type RevisionView } from "./key-history.ts";
import { KeyIndex } from "./key-index.ts";

export const NEVER_COMPACTED = -1;
/** The revision of a new keyspace. */
const FIRST_REVISION = 1;
/**
 * Counting adds up the index's chunks, so it gets a little slower with more keys. A `StepMeter` is charged one byte for
 * this many keys.
 */
const KEYS_PER_COUNTED_BYTE = 32;
/** Reading a value from the backend charges a `StepMeter` this much, on top of the value's size. */
export const READ_BYTES = 2048;

/** One change of one key, as input for watches. */
export interface KeyChange {
  readonly key: string;
  readonly main: number;
  readonly isTombstone: boolean;
  /** Whether this put created the key. */
  readonly isCreate: boolean;
  /** The encoded KeyValue. */
  readonly stored: Uint8Array;
}

/** The keyspace's interface to the lessor. Keys are latin1 strings. */
export interface KeyLeases {
  exists(lease: bigint): boolean;
  /** Moves the key to `lease`, which must exist. */
  attach(lease: bigint, key: string): void;
  /** Removes the key from its lease, if it has one. */
  detach(key: string): void;
}

/** Operation counters for metrics. */
export interface OpCounts {
  ranges: number;
  puts: number;
  deletes: number;
  /** Transactions with more than one operation. */
  txns: number;
  /** The total size of the keys and values put. */
  putBytes: number;
}

export class KeyStore {
  readonly counts: OpCounts = { ranges: 0, puts: 0, deletes: 0, txns: 0, putBytes: 0 };
  readonly backend: Backend;
  readonly leases: KeyLeases;
  readonly index = new KeyIndex();
  /** The revision of the last entry that changed a key. */
  revision = FIRST_REVISION;
  compactRevision = NEVER_COMPACTED;
  /** Called for each change, before the entry ends. */
  onChange: ((change: KeyChange) => void) | undefined;
  /** The number of changes in the entry being applied. */
  #changes = 0;

  constructor(backend: Backend, leases: KeyLeases) {
    this.backend = backend;
    this.leases = leases;
  }

  /** The revision that a read sees. After an entry's first change, this is already the next revision. */
  get visibleRevision(): number {
    return this.#changes === 0 ? this.revision : this.revision + 1;
  }

  get currentView(): RevisionView {
    return { revision: this.visibleRevision, changes: this.#changes || ALL_CHANGES };
  }

  /** Advances the revision if the entry changed anything. */
  endEntry(): void {
    if (this.#changes === 0) return;
    this.revision += 1;
    this.#changes = 0;
  }

  /** Resolves a requested revision; 0 or less means the current one. @throws RpcError futureRevision, compacted */
  resolveRevision(requested: number): number {
    const { visibleRevision: visible } = this;
    if (requested > visible) throw RPC_ERRORS.futureRevision;
    const revision = requested <= 0 ? visible : requested;
    if (revision < this.compactRevision) throw RPC_ERRORS.compacted;
    return revision;
  }

  /** Counts the current keys of a range without visiting them. */
  countLive({ start, end }: KeyRange): number {
    return end !== undefined && end <= start ? 0 : this.index.countLive(start, end);
  }

  *count(range: KeyRange, view: RevisionView, meter: StepMeter): Steps<number> {
    const { start, end } = range;
    meter.add(this.index.live / KEYS_PER_COUNTED_BYTE);
    const isCurrent = view.revision === this.visibleRevision && view.changes === ALL_CHANGES;
    if (isCurrent || (end !== undefined && end <= start)) return this.countLive(range);
    return yield* this.index.countAt(start, end, view, meter);
  }

  /**
   * Calls `visit` for each key of the range that exists in the view, in order, until it returns false.
   * @param visit Gets the position of the key's value in its history, which is valid until the step ends.
   */
  *walk(
    { start, end }: KeyRange,
    { revision, changes }: RevisionView,
    meter: StepMeter,
    visit: (history: KeyHistory, at: number) => boolean,
  ): Steps<void> {
    for (let next: string | undefined = start; next !== undefined;) {
      const from: string = next;
      next = undefined;
      this.index.visit(from, end, (history) => {
        if (meter.shouldYield()) next = history.key;
        if (next !== undefined) return false;
        const at = history.findLivePosition(revision, changes);
        return at === -1 || visit(history, at);
      });
      if (next !== undefined) yield;
    }
  }

  /** Returns the keys of the range that currently exist. */
  listLive(range: KeyRange): readonly KeyHistory[] {
    if (range.isSingle) {
      const history = this.index.get(range.start);
      return history?.isLive === true ? [history] : [];
    }
    const found: KeyHistory[] = [];
    const add = (history: KeyHistory): boolean => {
      if (history.isLive) found.push(history);
      return true;
    };
    this.index.visit(range.start, range.end, add, true);
    return found;
  }

  /** Returns the encoded KeyValue of a revision, which must be in the index. */
  readStored(main: number, sub: number): Uint8Array {
    return must(
      this.backend.getRevision(main, sub),
      () =>
        `the backend has no revision ${main}/${sub}, which the index has: was the file changed by another program?`,
    );
  }

  /** Like `readStored` for each revision, for values that are unlikely to be read again soon. */
  readAllStored(wanted: readonly SizedRevision[]): Uint8Array[] {
    const values = this.backend.getRevisions(wanted);
    return wanted.map(({ main, sub }, at) => values[at] ?? this.readStored(main, sub));
  }

  /** Reads the current KeyValue of a key, which must exist. */
  readCurrent(history: KeyHistory): KeyValue {
    return decodeKeyValue(this.readStored(history.main, history.sub));
  }

  /**
   * Stores a new revision of a key.
   * @param keyBytes `key` as bytes.
   * @param lease An existing lease, or 0n.
   */
  put(key: string, keyBytes: Uint8Array, value: Uint8Array, lease: bigint): void {
    const main = this.revision + 1;
    const sub = this.#changes;
    const before = this.index.get(key);
    const wasLive = before?.isLive === true;
    // Asking the lessor would make V8 intern the key, which takes 2 % of a put.
    const wasLeased = wasLive && before.lease !== 0n;
    const stored = encodeKeyValue({
      key: keyBytes,
      createRevision: BigInt(wasLive ? before.created : main),
      modRevision: BigInt(main),
      version: BigInt(wasLive ? before.version + 1 : 1),
      value,
      lease,
    });
    this.backend.putRevision(main, sub, false, stored);
    if (before !== undefined) this.index.put(before, main, sub, stored.length);
    const history = before ?? this.index.add(key, main, sub, stored.length);
    history.lease = lease;
    this.#changes += 1;
    if (lease !== 0n) this.leases.attach(lease, key);
    else if (wasLeased) this.leases.detach(key);
    this.onChange?.({ key, main, isTombstone: false, isCreate: !wasLive, stored });
  }

  /** Deletes a key, which must exist. */
  delete(history: KeyHistory): void {
    const { key } = history;
    const main = this.revision + 1;
    const sub = this.#changes;
    const stored = encodeKeyValue({
      key: encodeLatin1(key),
      createRevision: 0n,
      modRevision: 0n,
      version: 0n,
      value: EMPTY_BYTES,
      lease: 0n,
    });
    this.backend.putRevision(main, sub, true, stored);
    this.index.addTombstone(history, main, sub);
    this.#changes += 1;
    this.leases.detach(key);
    this.onChange?.({ key, main, isTombstone: true, isCreate: false, stored });
  }
}

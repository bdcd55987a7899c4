/**
 * The keyspace's state: the index, the revisions that are current and compacted, and the entry of the log that is being
 * done. What requests mean is said elsewhere; here is what they read and change. Pure.
 *
 * Source: etcd `server/mvcc/kvstore.go`, `kvstore_txn.go`.
 */

import { must } from "../../../lib/assert.ts";
import { bytesOfLatin1 } from "../../../lib/latin1.ts";
import { decodeKeyValue, encodeKeyValue, type KeyValue } from "../../../wire/proto/gen/kv.ts";
import type { KeyRange } from "../../../wire/proto/key-range.ts";
import { RPC_ERRORS } from "../../../wire/proto/rpc-error.ts";
import { EMPTY_BYTES } from "../../../wire/proto/wire.ts";
import type { Backend } from "../../storage/backend/backend.ts";
import type { KeyHistory } from "./key-history.ts";
import { KeyIndex } from "./key-index.ts";
import type { KeyLeases } from "./leases.ts";

/** Before any compaction. */
export const NEVER_COMPACTED = -1;
/** Of a keyspace that nothing was put into. */
const FIRST_REVISION = 1;

/** One change of one key, for those who watch it. */
export interface Change {
  readonly key: string;
  readonly main: number;
  readonly isTombstone: boolean;
  /** A put that made the key. */
  readonly isCreate: boolean;
  /** As it is stored. */
  readonly stored: Uint8Array;
}

/** What was done since the process began, for who watches over it. */
export interface OpCounts {
  ranges: number;
  puts: number;
  deletes: number;
  /** Of more than one operation. */
  txns: number;
  /** Of keys and values that were put. */
  putBytes: number;
}

export class KeyStore {
  readonly counts: OpCounts = { ranges: 0, puts: 0, deletes: 0, txns: 0, putBytes: 0 };
  readonly backend: Backend;
  readonly leases: KeyLeases;
  readonly index: KeyIndex = new KeyIndex();
  /** Of the last entry that changed something. */
  revision: number = FIRST_REVISION;
  compactRevision: number = NEVER_COMPACTED;
  /** The cost of reads since a transaction reset it: bytes of stored values, and a fixed amount for each visited key. */
  readBytes = 0;
  /** Told of each change when it is made, before the entry ends. */
  onChange: ((change: Change) => void) | undefined;
  /** Changes of the entry that is being done. */
  #changes = 0;

  constructor(backend: Backend, leases: KeyLeases) {
    this.backend = backend;
    this.leases = leases;
  }

  /** The revision that a read sees: within an entry that has changed something, already the next one. */
  get visible(): number {
    return this.#changes === 0 ? this.revision : this.revision + 1;
  }

  /** Ends the entry: its changes have become a revision, if there are any. */
  endEntry(): void {
    if (this.#changes === 0) return;
    this.revision += 1;
    this.#changes = 0;
  }

  /**
   * The revision to read at.
   * @param asked 0 or less: the current one.
   * @throws RpcError futureRevision, compacted
   */
  readable(asked: number): number {
    const { visible } = this;
    if (asked > visible) throw RPC_ERRORS.futureRevision;
    const revision = asked <= 0 ? visible : asked;
    if (revision < this.compactRevision) throw RPC_ERRORS.compacted;
    return revision;
  }

  /** Keys of the range that are there at `revision`. */
  count(range: KeyRange, revision: number): number {
    if (range.isSingle) return (this.index.get(range.start)?.liveAt(revision) ?? -1) === -1 ? 0 : 1;
    if (range.end !== undefined && range.end <= range.start) return 0;
    if (revision === this.visible) return this.index.countLive(range.start, range.end);
    let count = 0;
    this.index.visit(range.start, range.end, (history) => {
      if (history.liveAt(revision) !== -1) count += 1;
      return true;
    });
    return count;
  }

  /** Keys of the range that are there now. */
  live(range: KeyRange): readonly KeyHistory[] {
    if (range.isSingle) {
      const history = this.index.get(range.start);
      return history?.isLive === true ? [history] : [];
    }
    const found: KeyHistory[] = [];
    this.index.visit(range.start, range.end, (history) => {
      if (history.isLive) found.push(history);
      return true;
    });
    return found;
  }

  /** The stored KeyValue of a revision that the index has. */
  stored(main: number, sub: number): Uint8Array {
    const stored = must(
      this.backend.getRevision(main, sub),
      () =>
        `the backend has no revision ${main}/${sub}, which the index has: was the file changed by another program?`,
    );
    this.readBytes += stored.length;
    return stored;
  }

  /** Of a key that is there. */
  current(history: KeyHistory): KeyValue {
    return decodeKeyValue(this.stored(history.main, history.sub));
  }

  /** @param keyBytes The same as `key`. @param lease One that exists, or 0n. */
  put(key: string, keyBytes: Uint8Array, value: Uint8Array, lease: bigint): void {
    const main = this.revision + 1;
    const sub = this.#changes;
    const before = this.index.get(key);
    const wasLive = before?.isLive === true;
    const stored = encodeKeyValue({
      key: keyBytes,
      createRevision: wasLive ? before.created : main,
      modRevision: main,
      version: wasLive ? before.version + 1 : 1,
      value,
      lease,
    });
    this.backend.putRevision(main, sub, false, stored);
    if (before === undefined) this.index.add(key, main, sub);
    else this.index.put(before, main, sub);
    this.#changes += 1;
    if (lease !== 0n) this.leases.attach(lease, key);
    else if (wasLive) this.leases.detach(key);
    this.onChange?.({ key, main, isTombstone: false, isCreate: !wasLive, stored });
  }

  /** Of a key that is there. */
  delete(history: KeyHistory): void {
    const { key } = history;
    const main = this.revision + 1;
    const sub = this.#changes;
    const stored = encodeKeyValue({
      key: bytesOfLatin1(key),
      createRevision: 0,
      modRevision: 0,
      version: 0,
      value: EMPTY_BYTES,
      lease: 0n,
    });
    this.backend.putRevision(main, sub, true, stored);
    this.index.tombstone(history, main, sub);
    this.#changes += 1;
    this.leases.detach(key);
    this.onChange?.({ key, main, isTombstone: true, isCreate: false, stored });
  }
}

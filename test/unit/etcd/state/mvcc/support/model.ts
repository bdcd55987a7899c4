/**
 * A simple reference model of the keyspace. It keeps the whole history in one list, never removes anything, and scans
 * that list for every read.
 */

import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import type { KeyValue } from "#wire/proto/gen/kv.ts";
import {
  type CompactionResponse,
  type Compare,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  newResponseHeader,
  newResponseOp,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";

export interface ModelChange {
  readonly key: string;
  readonly main: number;
  readonly sub: number;
  /** Undefined if the key was deleted. */
  readonly kv: KeyValue | undefined;
}

const EMPTY = new Uint8Array(0);

function isIn(key: string, start: string, end: string): boolean {
  if (end === "") return key === start;
  return key >= start && (end === "\0" || key < end);
}

export class Model {
  readonly history: ModelChange[] = [];
  revision = 1;
  compactRevision = -1;
  readonly leases: ReadonlySet<bigint>;
  #changed = 0;

  constructor(leases: ReadonlySet<bigint>) {
    this.leases = leases;
  }

  /** The newest change of a key at a revision. */
  newest(key: string, revision: number): ModelChange | undefined {
    return this.history.findLast((change) => change.key === key && change.main <= revision);
  }

  /** Returns the keys that exist at a revision, in key order. */
  all(revision: number, start = "", end = "\0"): KeyValue[] {
    const keys = [...new Set(this.history.map(({ key }) => key))]
      .filter((key) => isIn(key, start, end))
      .toSorted();
    return keys.map((key) => this.newest(key, revision)?.kv).filter((kv) => kv !== undefined);
  }

  /** Returns the changes up to `revision` that survive a compaction there, by etcd's rule. */
  kept(revision: number): ModelChange[] {
    return this.history.filter((change) => {
      if (change.main > revision) return true;
      // Each key's newest change up to that revision stays. A tombstone only stays if it has exactly that revision.
      return (
        this.newest(change.key, revision) === change && (change.kv !== undefined || change.main === revision)
      );
    });
  }

  range(request: RangeRequest): RangeResponse {
    this.checkRange(request);
    const visible = this.#visible();
    const revision = request.revision <= 0 ? visible : request.revision;
    let kvs = this.all(revision, decodeLatin1(request.key), decodeLatin1(request.rangeEnd));
    const header = newResponseHeader({ revision: visible });
    const count = kvs.length;
    if (request.countOnly) return { header, kvs: [], more: false, count };
    const filters = [
      request.minModRevision,
      request.maxModRevision,
      request.minCreateRevision,
      request.maxCreateRevision,
    ];
    // etcd sorts only what it fetched.
    if (request.sortOrder === 0 && filters.every((filter) => filter === 0) && request.limit > 0)
      kvs = kvs.slice(0, request.limit + 1);
    if (request.minModRevision !== 0) kvs = kvs.filter((kv) => kv.modRevision >= request.minModRevision);
    if (request.maxModRevision !== 0) kvs = kvs.filter((kv) => kv.modRevision <= request.maxModRevision);
    if (request.minCreateRevision !== 0)
      kvs = kvs.filter((kv) => kv.createRevision >= request.minCreateRevision);
    if (request.maxCreateRevision !== 0)
      kvs = kvs.filter((kv) => kv.createRevision <= request.maxCreateRevision);
    const order = request.sortOrder === 0 && request.sortTarget !== 0 ? 1 : request.sortOrder;
    if (order === 1 || order === 2) kvs = sortKvs(kvs, request.sortTarget, order === 1);
    const more = request.limit > 0 && kvs.length > request.limit;
    if (more) kvs = kvs.slice(0, request.limit);
    if (request.keysOnly) kvs = kvs.map((kv) => ({ ...kv, value: EMPTY }));
    return { header, kvs, more, count };
  }

  checkRange(request: RangeRequest): void {
    if (request.sortTarget < 0 || request.sortTarget > 4) throw RPC_ERRORS.invalidSortOption;
    if (request.revision > this.#visible()) throw RPC_ERRORS.futureRevision;
    const revision = request.revision <= 0 ? this.#visible() : request.revision;
    if (revision < this.compactRevision) throw RPC_ERRORS.compacted;
  }

  /** In a transaction, a negative revision counts as a past revision, and not as the current one. */
  #checkRangeOp(request: RangeRequest): void {
    if (request.revision < 0 && request.revision < this.compactRevision) throw RPC_ERRORS.compacted;
    this.checkRange(request);
  }

  put(request: PutRequest): PutResponse {
    if (request.lease !== 0n && !this.leases.has(request.lease)) throw RPC_ERRORS.leaseNotFound;
    this.#checkIgnored(request);
    const response = this.#put(request);
    this.#end();
    return response;
  }

  deleteRange(request: DeleteRangeRequest): DeleteRangeResponse {
    const response = this.#deleteRange(request);
    this.#end();
    return response;
  }

  deleteKeys(keys: readonly string[]): void {
    for (const key of keys.toSorted())
      if (this.newest(key, this.#visible())?.kv !== undefined) this.#change(key, undefined);
    this.#end();
  }

  /**
   * Applies a transaction. Returns the response, or the error of a read that failed although the writes were applied.
   */
  txn(request: TxnRequest, isServing: boolean): { response: TxnResponse } | { error: unknown } {
    const chosen = new Map<TxnRequest, boolean>();
    this.#choose(request, chosen);
    const path: { readonly op: RequestOp; readonly isOutermost: boolean }[] = [];
    const gather = (ops: readonly RequestOp[], isOutermost: boolean): void => {
      for (const op of ops)
        if (op.requestTxn === undefined) path.push({ op, isOutermost });
        else gather(getChosenOps(op.requestTxn, chosen), false);
    };
    gather(getChosenOps(request, chosen), true);
    for (const { requestPut } of path.map(({ op }) => op)) {
      if (requestPut === undefined) continue;
      this.#checkIgnored(requestPut);
      if (requestPut.lease !== 0n && !this.leases.has(requestPut.lease)) throw RPC_ERRORS.leaseNotFound;
    }
    for (const { op, isOutermost } of path)
      if (op.requestRange !== undefined && !isOutermost) this.#checkRangeOp(op.requestRange);
    let error: unknown;
    let isSkipping = !isServing;
    if (isServing)
      try {
        for (const { op, isOutermost } of path)
          if (op.requestRange !== undefined && isOutermost) this.#checkRangeOp(op.requestRange);
      } catch (thrown) {
        error = thrown;
        isSkipping = true;
      }
    const responses = this.#do(request, chosen, isSkipping);
    const header = newResponseHeader({ revision: this.#visible() });
    this.#end();
    if (error !== undefined) return { error };
    return { response: { header, succeeded: chosen.get(request) === true, responses } };
  }

  compact(revision: number): CompactionResponse {
    if (revision <= this.compactRevision) throw RPC_ERRORS.compacted;
    if (revision > this.revision) throw RPC_ERRORS.futureRevision;
    this.compactRevision = revision;
    return { header: newResponseHeader({ revision: this.revision }) };
  }

  #visible(): number {
    return this.#changed > 0 ? this.revision + 1 : this.revision;
  }

  #end(): void {
    this.revision = this.#visible();
    this.#changed = 0;
  }

  #change(key: string, kv: KeyValue | undefined): void {
    this.history.push({ key, main: this.revision + 1, sub: this.#changed, kv });
    this.#changed += 1;
  }

  #checkIgnored(request: PutRequest): void {
    if (!request.ignoreValue && !request.ignoreLease) return;
    if (this.newest(decodeLatin1(request.key), this.#visible())?.kv === undefined)
      throw RPC_ERRORS.keyNotFound;
  }

  #put(request: PutRequest): PutResponse {
    const key = decodeLatin1(request.key);
    const before = this.newest(key, this.#visible())?.kv;
    const main = this.revision + 1;
    this.#change(key, {
      key: request.key,
      createRevision: before?.createRevision ?? main,
      modRevision: main,
      version: (before?.version ?? 0) + 1,
      value: request.ignoreValue ? (before?.value ?? EMPTY) : request.value,
      lease: request.ignoreLease ? (before?.lease ?? 0n) : request.lease,
    });
    return { header: newResponseHeader({ revision: main }), prevKv: request.prevKv ? before : undefined };
  }

  #deleteRange(request: DeleteRangeRequest): DeleteRangeResponse {
    const kvs = this.all(this.#visible(), decodeLatin1(request.key), decodeLatin1(request.rangeEnd));
    for (const { key } of kvs) this.#change(decodeLatin1(key), undefined);
    const header = newResponseHeader({ revision: this.#visible() });
    return { header, deleted: kvs.length, prevKvs: request.prevKv ? kvs : [] };
  }

  #choose(request: TxnRequest, chosen: Map<TxnRequest, boolean>): void {
    chosen.set(
      request,
      request.compare.every((compare) => this.#holds(compare)),
    );
    for (const { requestTxn } of getChosenOps(request, chosen))
      if (requestTxn !== undefined) this.#choose(requestTxn, chosen);
  }

  #holds(compare: Compare): boolean {
    const kvs = this.all(this.revision, decodeLatin1(compare.key), decodeLatin1(compare.rangeEnd));
    if (kvs.length > 0) return kvs.every((kv) => isMet(compare, kv));
    const missing = { key: EMPTY, createRevision: 0, modRevision: 0, version: 0, value: EMPTY, lease: 0n };
    return compare.target !== 3 && isMet(compare, missing);
  }

  #do(request: TxnRequest, chosen: Map<TxnRequest, boolean>, isSkipping: boolean): ResponseOp[] {
    return getChosenOps(request, chosen).map((op) => {
      if (op.requestRange !== undefined)
        return isSkipping ? newResponseOp() : newResponseOp({ responseRange: this.range(op.requestRange) });
      if (op.requestPut !== undefined) return newResponseOp({ responsePut: this.#put(op.requestPut) });
      if (op.requestDeleteRange !== undefined)
        return newResponseOp({ responseDeleteRange: this.#deleteRange(op.requestDeleteRange) });
      if (op.requestTxn === undefined) return newResponseOp();
      const responses = this.#do(op.requestTxn, chosen, false);
      const succeeded = chosen.get(op.requestTxn) === true;
      return newResponseOp({ responseTxn: { header: newResponseHeader(), succeeded, responses } });
    });
  }
}

const getChosenOps = (request: TxnRequest, chosen: Map<TxnRequest, boolean>): readonly RequestOp[] =>
  chosen.get(request) === true ? request.success : request.failure;

function sortKvs(kvs: readonly KeyValue[], target: number, isAscending: boolean): KeyValue[] {
  const fields = [
    (kv: KeyValue) => decodeLatin1(kv.key),
    (kv: KeyValue) => kv.version,
    (kv: KeyValue) => kv.createRevision,
    (kv: KeyValue) => kv.modRevision,
    (kv: KeyValue) => decodeLatin1(kv.value),
  ];
  const field = fields[target] ?? (() => 0);
  const order = (a: KeyValue, b: KeyValue): number => {
    if (field(a) === field(b)) return 0;
    return field(a) < field(b) === isAscending ? -1 : 1;
  };
  return kvs.toSorted(order);
}

function isMet(compare: Compare, kv: KeyValue): boolean {
  const pairs: readonly (readonly [number | bigint | string, number | bigint | string])[] = [
    [kv.version, compare.version ?? 0],
    [kv.createRevision, compare.createRevision ?? 0],
    [kv.modRevision, compare.modRevision ?? 0],
    [decodeLatin1(kv.value), decodeLatin1(compare.value ?? EMPTY)],
    [kv.lease, compare.lease ?? 0n],
  ];
  const [has, wants] = pairs[compare.target] ?? [0, 0];
  return [has === wants, has > wants, has < wants, has !== wants][compare.result] ?? true;
}

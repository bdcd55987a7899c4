/**
 * A simple reference model of the keyspace. It keeps the whole history in one list, never removes anything, and scans
 * that list for every read.
 */

import { create } from "@bufbuild/protobuf";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { type KeyValue, KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import {
  type CompactionResponse,
  CompactionResponseSchema,
  type Compare,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  DeleteRangeResponseSchema,
  type PutRequest,
  type PutResponse,
  PutResponseSchema,
  type RangeRequest,
  type RangeResponse,
  RangeResponseSchema,
  type RequestOp,
  type ResponseOp,
  ResponseOpSchema,
  type TxnRequest,
  type TxnResponse,
  TxnResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";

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
    const revision = request.revision <= 0 ? visible : toNumber(request.revision);
    let kvs = this.all(revision, decodeLatin1(request.key), decodeLatin1(request.rangeEnd));
    const header = { revision: BigInt(visible) };
    const count = BigInt(kvs.length);
    const limit = toNumber(request.limit);
    if (request.countOnly) return create(RangeResponseSchema, { header, count });
    const filters = [
      request.minModRevision,
      request.maxModRevision,
      request.minCreateRevision,
      request.maxCreateRevision,
    ];
    // etcd sorts only what it fetched.
    if (request.sortOrder === 0 && filters.every((filter) => filter === 0n) && limit > 0)
      kvs = kvs.slice(0, limit + 1);
    if (request.minModRevision !== 0n) kvs = kvs.filter((kv) => kv.modRevision >= request.minModRevision);
    if (request.maxModRevision !== 0n) kvs = kvs.filter((kv) => kv.modRevision <= request.maxModRevision);
    if (request.minCreateRevision !== 0n)
      kvs = kvs.filter((kv) => kv.createRevision >= request.minCreateRevision);
    if (request.maxCreateRevision !== 0n)
      kvs = kvs.filter((kv) => kv.createRevision <= request.maxCreateRevision);
    const order = request.sortOrder === 0 && request.sortTarget !== 0 ? 1 : request.sortOrder;
    if (order === 1 || order === 2) kvs = sortKvs(kvs, request.sortTarget, order === 1);
    const more = limit > 0 && kvs.length > limit;
    if (more) kvs = kvs.slice(0, limit);
    if (request.keysOnly) kvs = kvs.map((kv) => ({ ...kv, value: EMPTY }));
    return create(RangeResponseSchema, { header, kvs, more, count });
  }

  checkRange(request: RangeRequest): void {
    if (request.sortTarget < 0 || request.sortTarget > 4) throw RPC_ERRORS.invalidSortOption;
    if (request.revision > this.#visible()) throw RPC_ERRORS.futureRevision;
    const revision = request.revision <= 0 ? this.#visible() : toNumber(request.revision);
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
    const path: { readonly op: RequestOp["request"]; readonly isOutermost: boolean }[] = [];
    const gather = (ops: readonly RequestOp[], isOutermost: boolean): void => {
      for (const { request: op } of ops)
        if (op.case !== "requestTxn") path.push({ op, isOutermost });
        else gather(getChosenOps(op.value, chosen), false);
    };
    gather(getChosenOps(request, chosen), true);
    for (const { op } of path) {
      if (op.case !== "requestPut") continue;
      this.#checkIgnored(op.value);
      if (op.value.lease !== 0n && !this.leases.has(op.value.lease)) throw RPC_ERRORS.leaseNotFound;
    }
    for (const { op, isOutermost } of path)
      if (op.case === "requestRange" && !isOutermost) this.#checkRangeOp(op.value);
    let error: unknown;
    let isSkipping = !isServing;
    if (isServing)
      try {
        for (const { op, isOutermost } of path)
          if (op.case === "requestRange" && isOutermost) this.#checkRangeOp(op.value);
      } catch (thrown) {
        error = thrown;
        isSkipping = true;
      }
    const responses = this.#do(request, chosen, isSkipping);
    const header = { revision: BigInt(this.#visible()) };
    this.#end();
    if (error !== undefined) return { error };
    return {
      response: create(TxnResponseSchema, { header, succeeded: chosen.get(request) === true, responses }),
    };
  }

  compact(revision: number): CompactionResponse {
    if (revision <= this.compactRevision) throw RPC_ERRORS.compacted;
    if (revision > this.revision) throw RPC_ERRORS.futureRevision;
    this.compactRevision = revision;
    return create(CompactionResponseSchema, { header: { revision: BigInt(this.revision) } });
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
    const main = BigInt(this.revision + 1);
    this.#change(
      key,
      create(KeyValueSchema, {
        key: request.key,
        createRevision: before?.createRevision ?? main,
        modRevision: main,
        version: (before?.version ?? 0n) + 1n,
        value: request.ignoreValue ? (before?.value ?? EMPTY) : request.value,
        lease: request.ignoreLease ? (before?.lease ?? 0n) : request.lease,
      }),
    );
    return create(PutResponseSchema, {
      header: { revision: main },
      prevKv: request.prevKv ? before : undefined,
    });
  }

  #deleteRange(request: DeleteRangeRequest): DeleteRangeResponse {
    const kvs = this.all(this.#visible(), decodeLatin1(request.key), decodeLatin1(request.rangeEnd));
    for (const { key } of kvs) this.#change(decodeLatin1(key), undefined);
    const header = { revision: BigInt(this.#visible()) };
    return create(DeleteRangeResponseSchema, {
      header,
      deleted: BigInt(kvs.length),
      prevKvs: request.prevKv ? kvs : [],
    });
  }

  #choose(request: TxnRequest, chosen: Map<TxnRequest, boolean>): void {
    chosen.set(
      request,
      request.compare.every((compare) => this.#holds(compare)),
    );
    for (const { request: op } of getChosenOps(request, chosen))
      if (op.case === "requestTxn") this.#choose(op.value, chosen);
  }

  #holds(compare: Compare): boolean {
    const kvs = this.all(this.revision, decodeLatin1(compare.key), decodeLatin1(compare.rangeEnd));
    if (kvs.length > 0) return kvs.every((kv) => isMet(compare, kv));
    return compare.target !== 3 && isMet(compare, create(KeyValueSchema));
  }

  #do(request: TxnRequest, chosen: Map<TxnRequest, boolean>, isSkipping: boolean): ResponseOp[] {
    return getChosenOps(request, chosen).map(({ request: op }) => {
      if (op.case === "requestRange")
        return isSkipping
          ? create(ResponseOpSchema)
          : create(ResponseOpSchema, { response: { case: "responseRange", value: this.range(op.value) } });
      if (op.case === "requestPut")
        return create(ResponseOpSchema, { response: { case: "responsePut", value: this.#put(op.value) } });
      if (op.case === "requestDeleteRange")
        return create(ResponseOpSchema, {
          response: { case: "responseDeleteRange", value: this.#deleteRange(op.value) },
        });
      if (op.case !== "requestTxn") return create(ResponseOpSchema);
      const responses = this.#do(op.value, chosen, false);
      const succeeded = chosen.get(op.value) === true;
      return create(ResponseOpSchema, {
        response: { case: "responseTxn", value: { header: {}, succeeded, responses } },
      });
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
  const { targetUnion: operand } = compare;
  const pairs: readonly (readonly [bigint | string, bigint | string])[] = [
    [kv.version, operand.case === "version" ? operand.value : 0n],
    [kv.createRevision, operand.case === "createRevision" ? operand.value : 0n],
    [kv.modRevision, operand.case === "modRevision" ? operand.value : 0n],
    [decodeLatin1(kv.value), operand.case === "value" ? decodeLatin1(operand.value) : ""],
    [kv.lease, operand.case === "lease" ? operand.value : 0n],
  ];
  const [has, wants] = pairs[compare.target] ?? [0, 0];
  return [has === wants, has > wants, has < wants, has !== wants][compare.result] ?? true;
}

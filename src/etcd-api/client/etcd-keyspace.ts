/** Implements Keyspace with etcd's v3 API. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import { MethodOptions_IdempotencyLevel } from "@bufbuild/protobuf/wkt";
import { utf8Decode } from "#lib/bytes/utf8.ts";
import { toNumber } from "../proto/codec.ts";
import { Event_EventType, type KeyValue } from "../proto/gen/kv_pb.ts";
import * as rpc from "../proto/gen/rpc_pb.ts";
import { Code, RPC_ERRORS } from "../proto/rpc-error.ts";
import type { EtcdClient } from "./etcd-client.ts";
import { createUnavailableError, EtcdError } from "./etcd-error.ts";
import { holdLease } from "./hold-lease.ts";
import type {
  HeldLock,
  KeyEvent,
  KeySpan,
  Keyspace,
  KeyspacePair,
  RangeQuery,
  RangeResult,
  Txn,
  TxnCondition,
  TxnOperation,
  TxnResult,
} from "./keyspace.ts";

const QUOTA_METRIC = /^etcd_server_quota_backend_bytes (\S+)$/m;
const USED_METRIC = /^etcd_mvcc_db_total_size_in_use_in_bytes (\S+)$/m;
const QUOTA_KEPT_MS = 60_000;
const READ_ONLY_TXN = { ...rpc.KV.method.txn, idempotency: MethodOptions_IdempotencyLevel.NO_SIDE_EFFECTS };
const COMPARE_RESULTS = {
  equal: rpc.Compare_CompareResult.EQUAL,
  less: rpc.Compare_CompareResult.LESS,
  greater: rpc.Compare_CompareResult.GREATER,
};

type Client = Pick<EtcdClient, "call" | "stream" | "close"> & Partial<Pick<EtcdClient, "fetchMetrics">>;

export class EtcdKeyspace implements Keyspace {
  readonly #client: Client;
  /** The cached quota. It only changes when a member restarts, so it is read once a minute. */
  #quota: { readonly bytes: number | undefined; readonly until: number } | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  async range(query: RangeQuery, timeoutMs: number): Promise<RangeResult> {
    const response = await this.#client.call(rpc.KV.method.range, toRangeRequest(query), { timeoutMs });
    return toRangeResult(response, toNumber(response.header?.revision ?? 0n));
  }

  async txn({ compare, success, failure = [] }: Txn, timeoutMs: number): Promise<TxnResult> {
    const method = [...success, ...failure].every(({ type }) => type === "range")
      ? READ_ONLY_TXN
      : rpc.KV.method.txn;
    const response = await this.#client.call(method, toTxnRequest({ compare, success, failure }), {
      timeoutMs,
    });
    return toTxnResult(response, toNumber(response.header?.revision ?? 0n));
  }

  async *watch(
    span: KeySpan,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncGenerator<readonly KeyEvent[], void, void> {
    const value = { ...encodeSpan(span), startRevision: BigInt(startRevision), prevKv: true };
    const responses = this.#client.stream(
      rpc.Watch.method.watch,
      { requestUnion: { case: "createRequest", value } },
      signal,
    );
    for await (const { canceled, cancelReason, compactRevision, events } of responses) {
      if (compactRevision > 0n) throw new EtcdError("rejected", RPC_ERRORS.compacted);
      if (canceled) throw new EtcdError("rejected", { code: Code.canceled, message: cancelReason });
      yield events.map(({ type, kv, prevKv }) => ({
        type: type === Event_EventType.DELETE ? "delete" : "put",
        ...toKeyspacePair(kv),
        isCreation: kv?.version === 1n,
        previous: prevKv && toKeyspacePair(prevKv),
      }));
    }
    if (!signal.aborted) throw createUnavailableError("the member ended the watch");
  }

  async tryLock(key: string, ttlSeconds: number, timeoutMs: number): Promise<HeldLock | undefined> {
    const deadline = performance.now() + timeoutMs;
    // Check with a read first. That saves the cluster three writes for each client that would not get the lock.
    if ((await this.range({ key, countOnly: true }, timeoutMs)).count > 0) return undefined;
    const { id, lost, release } = await holdLease(this.#client, ttlSeconds, deadline - performance.now());
    let lock: HeldLock | undefined;
    try {
      const { succeeded, revision } = await this.txn(
        { compare: [{ key, modRevision: 0 }], success: [{ type: "put", key, value: "", lease: id }] },
        deadline - performance.now(),
      );
      if (succeeded) lock = { fence: { key, modRevision: revision }, lost, release };
      return lock;
    } finally {
      // If the transaction's outcome is unknown, it may have taken the lock. Revoking the lease frees the lock in that
      // case too.
      if (lock === undefined) void release();
    }
  }

  async space(timeoutMs: number): Promise<{ used: number; capacity: number | undefined }> {
    const status = await this.#client
      .call(rpc.Maintenance.method.status, {}, { timeoutMs })
      .catch((error) => {
        // etcd 3.4.42 to 45, 3.5.28 to 31 and 3.6.0 to 11 only show the status to root, but their metrics to everybody.
        if (error instanceof EtcdError && error.outcome === "rejected") return undefined;
        throw error;
      });
    let used = status && toNumber(status.dbSizeInUse || status.dbSize);
    if (used !== undefined && status?.dbSizeQuota) return { used, capacity: toCapacity(status.dbSizeQuota) };
    // Before etcd 3.6, only the metrics have the quota.
    if (used === undefined || this.#quota === undefined || performance.now() > this.#quota.until) {
      const page = (await this.#client.fetchMetrics?.(timeoutMs).catch(() => undefined)) ?? "";
      const bytes = toCapacity(Number(QUOTA_METRIC.exec(page)?.[1])) ?? this.#quota?.bytes;
      this.#quota = { bytes, until: performance.now() + QUOTA_KEPT_MS };
      used ??= Number(USED_METRIC.exec(page)?.[1]);
    }
    if (Number.isFinite(used)) return { used, capacity: this.#quota.bytes };
    const message =
      "etcd denies its status, and its /metrics cannot be read; let the service read /metrics at the store's endpoints, or set --storage-limit to at most half of etcd's quota";
    throw new EtcdError("rejected", { code: Code.permissionDenied, message });
  }

  close(): void {
    this.#client.close();
  }
}

/** A negative quota turns the limit off. */
function toCapacity(quota: number | bigint): number | undefined {
  return quota < 0 ? Number.POSITIVE_INFINITY : Number(quota) || undefined;
}

/**
 * Encodes text as UTF-8. Buffer takes small arrays from a pool, whereas TextEncoder allocates each one, which costs
 * five times as much.
 */
function encodeText(text: string): Uint8Array {
  return Buffer.from(text);
}

function encodeSpan({ key, end = "" }: KeySpan): { key: Uint8Array; rangeEnd: Uint8Array } {
  return { key: encodeText(key), rangeEnd: encodeText(end) };
}

function toRangeRequest(query: RangeQuery): MessageInitShape<typeof rpc.RangeRequestSchema> {
  const { limit = 0, revision = 0, keysOnly = false, countOnly = false } = query;
  return { ...encodeSpan(query), limit: BigInt(limit), revision: BigInt(revision), keysOnly, countOnly };
}

function toCompare(condition: TxnCondition): MessageInitShape<typeof rpc.CompareSchema> {
  const { modRevision, is = "equal" } = condition;
  return {
    ...encodeSpan(condition),
    target: rpc.Compare_CompareTarget.MOD,
    result: COMPARE_RESULTS[is],
    targetUnion: { case: "modRevision", value: BigInt(modRevision) },
  };
}

function toTxnRequest({
  compare,
  success,
  failure = [],
}: Txn): MessageInitShape<typeof rpc.TxnRequestSchema> {
  return {
    compare: compare.map(toCompare),
    success: success.map(toRequestOp),
    failure: failure.map(toRequestOp),
  };
}

function toTxnResult({ succeeded, responses }: rpc.TxnResponse, revision: number): TxnResult {
  const ranges: RangeResult[] = [];
  const nested: TxnResult[] = [];
  for (const { response } of responses) {
    if (response.case === "responseRange") ranges.push(toRangeResult(response.value, revision));
    if (response.case === "responseTxn") nested.push(toTxnResult(response.value, revision));
  }
  return { revision, succeeded, ranges, nested };
}

function toRequestOp(operation: TxnOperation): MessageInitShape<typeof rpc.RequestOpSchema> {
  if (operation.type === "txn") return { request: { case: "requestTxn", value: toTxnRequest(operation) } };
  if (operation.type === "range")
    return { request: { case: "requestRange", value: toRangeRequest(operation) } };
  if (operation.type === "delete")
    return { request: { case: "requestDeleteRange", value: encodeSpan(operation) } };
  const { key, value, lease = 0n } = operation;
  return {
    request: { case: "requestPut", value: { key: encodeText(key), value: encodeText(value), lease } },
  };
}

function toRangeResult({ kvs, count, more }: rpc.RangeResponse, revision: number): RangeResult {
  return { revision, pairs: kvs.map(toKeyspacePair), count: toNumber(count), more };
}

function toKeyspacePair(kv: KeyValue | undefined): KeyspacePair {
  if (kv === undefined) throw createUnavailableError("the member sent an event without a key");
  return { key: utf8Decode(kv.key), value: utf8Decode(kv.value), modRevision: toNumber(kv.modRevision) };
}

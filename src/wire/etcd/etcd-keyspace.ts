/** Implements Keyspace with etcd's v3 API. */
import { utf8Decode } from "#lib/bytes/utf8.ts";
import { EventType, type KeyValue } from "../proto/gen/kv.ts";
import * as rpc from "../proto/gen/rpc.ts";
import { Code, RPC_ERRORS } from "../proto/rpc-error.ts";
import { decoded, type Encoded } from "../proto/wire.ts";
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
const QUOTA_KEPT_MS = 60_000;
const READ_ONLY_TXN = { ...rpc.KV.Txn, isRepeatable: true };

type Client = Pick<EtcdClient, "call" | "stream" | "close"> & Partial<Pick<EtcdClient, "fetchMetrics">>;

export class EtcdKeyspace implements Keyspace {
  readonly #client: Client;
  /** The cached quota. It only changes when a member restarts, so the metrics are read at most once a minute. */
  #quota: { readonly bytes: number | undefined; readonly until: number } | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  async range(query: RangeQuery, timeoutMs: number): Promise<RangeResult> {
    const response = await this.#client.call(rpc.KV.Range, toRangeRequest(query), { timeoutMs });
    return toRangeResult(response, response.header?.revision ?? 0);
  }

  async txn({ compare, success, failure = [] }: Txn, timeoutMs: number): Promise<TxnResult> {
    const method = [...success, ...failure].every(({ type }) => type === "range")
      ? READ_ONLY_TXN
      : rpc.KV.Txn;
    const response = await this.#client.call(method, toTxnRequest({ compare, success, failure }), {
      timeoutMs,
    });
    return toTxnResult(response, response.header?.revision ?? 0);
  }

  async *watch(
    span: KeySpan,
    startRevision: number,
    signal: AbortSignal,
  ): AsyncGenerator<readonly KeyEvent[], void, void> {
    const createRequest = rpc.newWatchCreateRequest({ ...encodeSpan(span), startRevision, prevKv: true });
    const responses = this.#client.stream(rpc.Watch.Watch, rpc.newWatchRequest({ createRequest }), signal);
    for await (const { canceled, cancelReason, compactRevision, events } of responses) {
      if (compactRevision > 0) throw new EtcdError("rejected", RPC_ERRORS.compacted);
      if (canceled) throw new EtcdError("rejected", { code: Code.canceled, message: cancelReason });
      yield events.map(({ type, kv, prevKv }) => ({
        type: type === EventType.delete ? "delete" : "put",
        ...toKeyspacePair(kv),
        isCreation: decoded(kv)?.version === 1,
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
    const status = await this.#client.call(rpc.Maintenance.Status, {}, { timeoutMs });
    const used = status.dbSizeInUse || status.dbSize;
    if (status.dbSizeQuota > 0) return { used, capacity: status.dbSizeQuota };
    // Before etcd 3.6, only the metrics have the quota.
    if (this.#quota === undefined || performance.now() > this.#quota.until) {
      const page = await this.#client.fetchMetrics?.(timeoutMs).catch(() => undefined);
      const bytes = Number(QUOTA_METRIC.exec(page ?? "")?.[1]);
      this.#quota = {
        bytes: bytes > 0 ? bytes : this.#quota?.bytes,
        until: performance.now() + QUOTA_KEPT_MS,
      };
    }
    return { used, capacity: this.#quota.bytes };
  }

  close(): void {
    this.#client.close();
  }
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

function toRangeRequest(query: RangeQuery): rpc.RangeRequest {
  const { limit = 0, revision = 0, keysOnly = false, countOnly = false } = query;
  return rpc.newRangeRequest({ ...encodeSpan(query), limit, revision, keysOnly, countOnly });
}

function toCompare(condition: TxnCondition): rpc.Compare {
  const { modRevision, is = "equal" } = condition;
  return rpc.newCompare({
    ...encodeSpan(condition),
    target: rpc.CompareTarget.mod,
    result: rpc.CompareResult[is],
    modRevision,
  });
}

function toTxnRequest({ compare, success, failure = [] }: Txn): rpc.TxnRequest {
  return {
    compare: compare.map(toCompare),
    success: success.map(toRequestOp),
    failure: failure.map(toRequestOp),
  };
}

function toTxnResult({ succeeded, responses }: rpc.TxnResponse, revision: number): TxnResult {
  const ranges: RangeResult[] = [];
  const nested: TxnResult[] = [];
  for (const { responseRange, responseTxn } of responses) {
    if (responseRange !== undefined) ranges.push(toRangeResult(responseRange, revision));
    if (responseTxn !== undefined) nested.push(toTxnResult(responseTxn, revision));
  }
  return { revision, succeeded, ranges, nested };
}

function toRequestOp(operation: TxnOperation): rpc.RequestOp {
  if (operation.type === "txn") return rpc.newRequestOp({ requestTxn: toTxnRequest(operation) });
  if (operation.type === "range") return rpc.newRequestOp({ requestRange: toRangeRequest(operation) });
  if (operation.type === "delete")
    return rpc.newRequestOp({ requestDeleteRange: rpc.newDeleteRangeRequest(encodeSpan(operation)) });
  const { key, value, lease = 0n } = operation;
  return rpc.newRequestOp({
    requestPut: rpc.newPutRequest({ key: encodeText(key), value: encodeText(value), lease }),
  });
}

function toRangeResult({ kvs, count, more }: rpc.RangeResponse, revision: number): RangeResult {
  return { revision, pairs: kvs.map(toKeyspacePair), count, more };
}

function toKeyspacePair(kv: KeyValue | Encoded | undefined): KeyspacePair {
  const pair = decoded(kv);
  if (pair === undefined) throw createUnavailableError("the member sent an event without a key");
  return { key: utf8Decode(pair.key), value: utf8Decode(pair.value), modRevision: pair.modRevision };
}

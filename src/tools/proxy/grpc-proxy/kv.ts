/**
 * The proxy's KV service. It caches serializable reads, and optionally keeps the revisions of reads from going backwards.
 * Source: etcd `server/proxy/grpcproxy/kv.go`, `client/v3/ordering/kv.go`.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { GrpcClient } from "#wire/client/grpc-client.ts";
import type { Call } from "#wire/grpc/service.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { forwardedOptions, type RawMethod, rawMethod } from "./forward.ts";
import type { GrpcProxyMetrics } from "./metrics.ts";
import { RangeCache } from "./range-cache.ts";

const RANGE = rawMethod(rpc.KV.Range);
const PUT = rawMethod(rpc.KV.Put);
const DELETE_RANGE = rawMethod(rpc.KV.DeleteRange);
const TXN = rawMethod(rpc.KV.Txn);
const READ_ONLY_TXN = { ...TXN, isRepeatable: true, changesData: false };
const COMPACT = rawMethod(rpc.KV.Compact);

const NO_KEY = new Uint8Array();
const RECOVERY_RETRY_MS = 1000;
/** An ordered read fails after this many stale responses per endpoint. */
const STALE_READS_MAX = 5;
const NO_GREATER_REVISION = new RpcError(
  Code.unknown,
  "etcdclient: no cluster members have a revision higher than the previously received revision",
);

/** The handlers return encoded responses and throw RpcError. */
export class KvProxy {
  readonly #upstream: GrpcClient;
  readonly #counts: GrpcProxyMetrics;
  readonly #cache = new RangeCache();
  /** The newest revision in any response, or undefined while ordering is off. */
  #revision: number | undefined;

  constructor(upstream: GrpcClient, counts: GrpcProxyMetrics) {
    this.#upstream = upstream;
    this.#counts = counts;
  }

  /** Starts from a linearizable read, because the revisions that clients saw before a restart are unknown. */
  async enableOrdering(logger: Logger): Promise<void> {
    logger.info("waiting for linearized read from cluster to recover ordering");
    const request = rpc.newRangeRequest({ key: utf8Encode("_"), keysOnly: true });
    while (this.#revision === undefined) {
      try {
        this.#revision = (await this.#upstream.call(rpc.KV.Range, request, {})).header?.revision ?? 0;
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        logger.warn("ordering recovery failed, retrying in 1s", { error });
        await sleep(RECOVERY_RETRY_MS);
      }
    }
  }

  async range(request: rpc.RangeRequest, call: Call): Promise<Uint8Array> {
    const cache = this.#cache;
    const token = call.metadata("token") ?? call.metadata("authorization") ?? "";
    if (request.serializable) {
      const cached = cache.get(request, token, performance.now());
      if (cached !== undefined) {
        this.#counts.cacheHits++;
        return cached;
      }
      this.#counts.cacheMisses++;
    }
    const { writes } = cache;
    const response = await this.#send(RANGE, rpc.encodeRangeRequest(request), call);
    cache.add(request, token, response, writes, performance.now());
    this.#counts.cacheKeys = cache.size;
    return response;
  }

  put(request: rpc.PutRequest, call: Call): Promise<Uint8Array> {
    return this.#write(PUT, rpc.encodePutRequest(request), call, () => this.#invalidate(request.key, NO_KEY));
  }

  deleteRange(request: rpc.DeleteRangeRequest, call: Call): Promise<Uint8Array> {
    const bytes = rpc.encodeDeleteRangeRequest(request);
    return this.#write(DELETE_RANGE, bytes, call, () => this.#invalidate(request.key, request.rangeEnd));
  }

  txn(request: rpc.TxnRequest, call: Call): Promise<Uint8Array> {
    const bytes = rpc.encodeTxnRequest(request);
    return [...request.success, ...request.failure].every(({ requestRange }) => requestRange !== undefined)
      ? this.#send(READ_ONLY_TXN, bytes, call)
      : this.#write(TXN, bytes, call, () => this.#invalidateTxn(request));
  }

  async compact(request: rpc.CompactionRequest, call: Call): Promise<Uint8Array> {
    const response = await this.#send(COMPACT, rpc.encodeCompactionRequest(request), call);
    this.#cache.compact(request.revision);
    this.#counts.cacheKeys = this.#cache.size;
    return response;
  }

  /** With ordering on, repeats a read until its revision is at least the newest one seen before. */
  async #send(method: RawMethod, request: Uint8Array, call: Call): Promise<Uint8Array> {
    for (let staleReads = 0; ; staleReads++) {
      const seen = this.#revision ?? 0;
      const response = await this.#upstream.call(method, request, forwardedOptions(call));
      if (this.#revision === undefined) return response;
      // Every response has its header in field 1, and a CompactionResponse has nothing else.
      const revision = rpc.decodeCompactionResponse(response).header?.revision ?? 0;
      this.#revision = Math.max(this.#revision, revision);
      if (revision >= seen || method.changesData) return response;
      if (staleReads >= STALE_READS_MAX * this.#upstream.endpoints.length) throw NO_GREATER_REVISION;
    }
  }

  /** Invalidates again afterwards to drop concurrent reads. Even a failed write may have been applied. */
  async #write(
    method: RawMethod,
    request: Uint8Array,
    call: Call,
    invalidate: () => void,
  ): Promise<Uint8Array> {
    invalidate();
    try {
      return await this.#send(method, request, call);
    } finally {
      invalidate();
    }
  }

  #invalidate(key: Uint8Array, rangeEnd: Uint8Array): void {
    this.#cache.invalidate(key, rangeEnd);
    this.#counts.cacheKeys = this.#cache.size;
  }

  #invalidateTxn({ success, failure }: rpc.TxnRequest): void {
    for (const { requestPut, requestDeleteRange, requestTxn } of [...success, ...failure]) {
      if (requestPut !== undefined) this.#invalidate(requestPut.key, NO_KEY);
      if (requestDeleteRange !== undefined)
        this.#invalidate(requestDeleteRange.key, requestDeleteRange.rangeEnd);
      if (requestTxn !== undefined) this.#invalidateTxn(requestTxn);
    }
  }
}

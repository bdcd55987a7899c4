/** The KV service as clients see it: serializable reads are cached. Source: etcd `server/proxy/grpcproxy/kv.go`. */
import type * as rpc from "../../../wire/proto/gen/rpc.ts";
import type { KvCalls } from "./member-kv.ts";
import type { ProxyCounts } from "./metrics.ts";
import { RangeCache } from "./range-cache.ts";
import { type Passed, tokenOf } from "./upstream.ts";

const NO_KEY = new Uint8Array();

export class Kv implements KvCalls {
  readonly #keys: KvCalls;
  readonly #counts: ProxyCounts;
  readonly #cache = new RangeCache();

  constructor(keys: KvCalls, counts: ProxyCounts) {
    this.#keys = keys;
    this.#counts = counts;
  }

  async range(request: rpc.RangeRequest, call: Passed): Promise<Uint8Array> {
    const cache = this.#cache;
    const token = tokenOf(call) ?? "";
    if (request.serializable) {
      const cached = cache.get(request, token, performance.now());
      if (cached !== undefined) {
        this.#counts.cacheHits++;
        return cached;
      }
      this.#counts.cacheMisses++;
    }
    const { writes } = cache;
    const answer = await this.#keys.range(request, call);
    cache.add(request, token, answer, writes, performance.now());
    this.#counts.cacheKeys = cache.size;
    return answer;
  }

  put(request: rpc.PutRequest, call: Passed): Promise<Uint8Array> {
    return this.#write(
      () => this.#keys.put(request, call),
      () => this.#invalidate(request.key, NO_KEY),
    );
  }

  deleteRange(request: rpc.DeleteRangeRequest, call: Passed): Promise<Uint8Array> {
    return this.#write(
      () => this.#keys.deleteRange(request, call),
      () => this.#invalidate(request.key, request.rangeEnd),
    );
  }

  txn(request: rpc.TxnRequest, call: Passed): Promise<Uint8Array> {
    return this.#write(
      () => this.#keys.txn(request, call),
      () => this.#invalidateTxn(request),
    );
  }

  async compact(request: rpc.CompactionRequest, call: Passed): Promise<Uint8Array> {
    const answer = await this.#keys.compact(request, call);
    this.#cache.compact(request.revision);
    this.#counts.cacheKeys = this.#cache.size;
    return answer;
  }

  /** Whether it is done or not known: what was cached before, or read meanwhile, counts no more. */
  async #write(write: () => Promise<Uint8Array>, invalidate: () => void): Promise<Uint8Array> {
    invalidate();
    try {
      return await write();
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

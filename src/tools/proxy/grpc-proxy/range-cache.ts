/**
 * An LRU cache of range responses for serializable reads, which may be stale. A write through this proxy invalidates the
 * ranges it touches, and other writes show when an entry expires. Pure: the time is an argument. Source: etcd
 * `server/proxy/grpcproxy/cache/store.go`, whose entries never expire and are shared between users.
 */
import { latin1Of } from "#lib/bytes/latin1.ts";
import type { RangeRequest } from "#wire/proto/gen/rpc.ts";
import { encodeRangeRequest } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";

interface Cached {
  readonly request: RangeRequest;
  readonly start: string;
  /** Empty for a single key. */
  readonly end: string;
  readonly response: Uint8Array;
  readonly storedAt: number;
}

/** etcd's limit. Beyond it or `BYTES_MAX`, the least recently used entries are evicted. */
const ENTRIES_MAX = 2048;
const BYTES_MAX = 64 * 1024 * 1024;
/** Larger responses are not cached. */
const RESPONSE_BYTES_MAX = 1024 * 1024;
/** Entries expire at this age, which bounds how stale a read can be. */
const AGE_MS_MAX = 5000;
const NO_END = "\0";

export class RangeCache {
  /**
   * Keyed by token and request, in the order of last use. Every write scans all entries, which takes 50 µs with a full Map
   * and 220 µs with `lru-cache`.
   */
  readonly #cached = new Map<string, Cached>();
  #bytes = 0;
  #compactRevision = -1;
  /** Counts invalidations, to detect responses that a concurrent write may have outdated. */
  #writes = 0;

  get size(): number {
    return this.#cached.size;
  }

  get writes(): number {
    return this.#writes;
  }

  /** @param token The caller's token. Callers never see each other's entries. @throws RpcError compacted */
  get(request: RangeRequest, token: string, now: number): Uint8Array | undefined {
    if (request.revision > 0 && request.revision < this.#compactRevision) throw RPC_ERRORS.compacted;
    const key = keyOf(request, token);
    const found = this.#cached.get(key);
    if (found === undefined) return undefined;
    this.#drop(key, found);
    if (now - found.storedAt > AGE_MS_MAX) return undefined;
    this.#keep(key, found);
    return found.response;
  }

  /** @param writes The value of `writes` when the request was sent. */
  add(request: RangeRequest, token: string, response: Uint8Array, writes: number, now: number): void {
    const isPast = request.revision > 0;
    if (response.length > RESPONSE_BYTES_MAX || (isPast && request.revision <= this.#compactRevision)) return;
    if (!isPast && writes !== this.#writes) return;
    const key = keyOf(request, token);
    const before = this.#cached.get(key);
    if (before !== undefined) this.#drop(key, before);
    const [start, end] = [latin1Of(request.key), latin1Of(request.rangeEnd)];
    this.#keep(key, { request, start, end, response, storedAt: now });
    for (const [oldest, cached] of this.#cached) {
      if (this.#cached.size <= ENTRIES_MAX && this.#bytes <= BYTES_MAX) return;
      this.#drop(oldest, cached);
    }
  }

  /** Drops the entries that overlap a range, except reads of past revisions. */
  invalidate(key: Uint8Array, rangeEnd: Uint8Array): void {
    this.#writes++;
    const [start, end] = [latin1Of(key), latin1Of(rangeEnd)];
    for (const [at, cached] of this.#cached) {
      const isPast = cached.request.revision > 0;
      if (!isPast && isBelow(start, cached) && isBelow(cached.start, { start, end })) this.#drop(at, cached);
    }
  }

  compact(revision: number): void {
    this.#compactRevision = Math.max(this.#compactRevision, revision);
    for (const [key, cached] of this.#cached) {
      if (cached.request.revision > 0 && cached.request.revision < this.#compactRevision)
        this.#drop(key, cached);
    }
  }

  #keep(key: string, cached: Cached): void {
    this.#cached.set(key, cached);
    this.#bytes += cached.response.length;
  }

  #drop(key: string, cached: Cached): void {
    this.#cached.delete(key);
    this.#bytes -= cached.response.length;
  }
}

/** Whether a key lies before the end of a range. */
function isBelow(key: string, { start, end }: { readonly start: string; readonly end: string }): boolean {
  if (end === "") return key <= start;
  return end === NO_END || key < end;
}

/** Linearizable and serializable requests share an entry. */
function keyOf(request: RangeRequest, token: string): string {
  return `${token}\n${latin1Of(encodeRangeRequest({ ...request, serializable: true }))}`;
}

/**
 * Answers to ranges, for serializable reads: those are allowed to be old. What is written through this proxy takes away
 * the answers that it changes; what others write shows when an answer has become too old. Least recently used ones go
 * first. Pure: the time is an argument. Source: etcd `server/proxy/grpcproxy/cache/store.go`, which keeps answers for
 * ever, and gives them to whoever asks, also with authentication on.
 */
import { latin1Of } from "../../../lib/latin1.ts";
import type { RangeRequest } from "../../../wire/proto/gen/rpc.ts";
import { encodeRangeRequest } from "../../../wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "../../../wire/proto/rpc-error.ts";

interface Cached {
  readonly request: RangeRequest;
  readonly start: string;
  /** Empty: one key only. */
  readonly end: string;
  readonly response: Uint8Array;
  readonly storedAt: number;
}

/** As etcd's. */
const ENTRIES_MAX = 2048;
const BYTES_MAX = 64 * 1024 * 1024;
/** Larger ones are not worth their place. */
const RESPONSE_BYTES_MAX = 1024 * 1024;
/** Serializable reads may be old, but not for ever. */
const AGE_MS_MAX = 5000;
const NO_END = "\0";

export class RangeCache {
  /** By request and caller; in the order of their last use. */
  readonly #cached = new Map<string, Cached>();
  #bytes = 0;
  #compactRevision = -1;
  /** Changes with each write: what was asked before it may be out of date. */
  #writes = 0;

  get size(): number {
    return this.#cached.size;
  }

  get writes(): number {
    return this.#writes;
  }

  /** @param token Of the caller, who sees nothing that others were allowed to see. @throws RpcError compacted */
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

  /** @param writes As it was when the request was sent. */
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

  /** These keys may change, or have just changed. */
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

/** A key lies before the end of a range. */
function isBelow(key: string, { start, end }: { readonly start: string; readonly end: string }): boolean {
  if (end === "") return key <= start;
  return end === NO_END || key < end;
}

/** Whether it was asked as a serializable one makes no difference. */
function keyOf(request: RangeRequest, token: string): string {
  return `${token}\n${latin1Of(encodeRangeRequest({ ...request, serializable: true }))}`;
}

/**
 * Caches encoded DNS answers by question. reply.ts copies a cached answer and adapts it to each client.
 *
 * Every entry belongs to a scope: a cluster's label, or a zone of domains. A change increments the scope's generation,
 * which invalidates all its entries at once. An entry carries the generation from before the registry was read, so a
 * slow lookup cannot cache stale data. A token expires without any change, so an entry also carries its token's expiry.
 *
 * The table is set-associative, like a CPU cache: the question's hash selects a set of eight slots. lru-cache would
 * need a string key for every query, and its hits measured 10 to 35 % slower.
 */

import { fnvFinish, fnvHashText, fnvStep } from "#lib/bytes/fnv.ts";
import type { DnsAnswer } from "./reply.ts";

/** The maximum number of entries. A 60-byte question and its answer take about 300 bytes. */
const SLOTS = 65_536;
/** NXDOMAIN answers use only the first slot of a set, so a flood of random names cannot evict real answers. */
const SLOTS_PER_SET = 8;
const BYTES_MAX = 32 * 1024 * 1024;
/** Scopes with the same hash share a generation, which only causes some extra invalidation. */
const GENERATIONS = 65_536;

/** Maps ASCII letters to lower case. Label lengths are below 64 and stay unchanged. */
const LOWER = Uint8Array.from({ length: 256 }, (_value, byte) =>
  byte >= 65 && byte <= 90 ? byte + 32 : byte,
);

/** The scope of answers that do not depend on any cluster. */
export const UNCHANGING = 0;

interface CacheEntry {
  readonly answer: DnsAnswer;
  readonly questionEnd: number;
  readonly scope: number;
  readonly generation: number;
  readonly expiresAt: number;
}

/**
 * Whether cached data has outlived its token. The service's own clock (token-clock.ts) is never ahead of the system
 * clock, so this is true at the latest when HTTP rejects the token. If it is true earlier, the registry is asked again.
 * @param expiresAt Milliseconds since 1970, or Infinity.
 */
export function isOutdated(expiresAt: number): boolean {
  return expiresAt !== Number.POSITIVE_INFINITY && Date.now() >= expiresAt;
}

/** State shared by the caches of all threads, so that an invalidation reaches all of them at once. */
export interface Scopes {
  /** Random, so that an attacker cannot choose names that collide. */
  readonly seed: number;
  /** Backed by shared memory. */
  readonly generations: Uint32Array;
}

/** The counters are in shared memory, so that every DNS thread sees an invalidation. */
export function createScopes(seed: number): Scopes {
  return {
    seed,
    generations: new Uint32Array(new SharedArrayBuffer(GENERATIONS * Uint32Array.BYTES_PER_ELEMENT)),
  };
}

export interface AnswerCacheLimits {
  /** The maximum number of answers in the cache. It must be a power of two. */
  readonly slots: number;
  readonly bytesMax: number;
}

export class AnswerCache {
  /** Allocated with the first answer, because the main thread's cache serves only TCP and mostly stays empty. */
  #slots: (CacheEntry | undefined)[] = [];
  /** The hash of each slot's entry. Scanning this array is faster than visiting eight objects. */
  readonly #hashes: Uint32Array;
  readonly #bytesMax: number;
  readonly #generations: Uint32Array;
  readonly #seed: number;
  #bytes = 0;
  /**
   * Round-robin positions for eviction. The first is used when the table has too many bytes, and the second when a set
   * is full.
   */
  #tableCursor = 0;
  #setCursor = 0;

  /** `limits.slots` must be a power of two. */
  constructor(scopes: Scopes, limits: AnswerCacheLimits = { slots: SLOTS, bytesMax: BYTES_MAX }) {
    this.#seed = scopes.seed;
    this.#generations = scopes.generations;
    this.#hashes = new Uint32Array(limits.slots);
    this.#bytesMax = limits.bytesMax;
  }

  /** The size of all cached answers, including invalidated ones that have not been replaced yet. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Returns the cached answer to a query, if it is still current.
   * @param message A valid query whose only question ends at `questionEnd`.
   */
  find(message: Uint8Array, questionEnd: number): DnsAnswer | undefined {
    const hash = this.#hash(message, questionEnd);
    const first = this.#getFirstSlot(hash);
    for (let slot = first; slot < first + SLOTS_PER_SET; slot++) {
      if (this.#hashes[slot] !== hash) continue;
      const entry = this.#slots[slot];
      if (entry !== undefined && this.#isCurrent(entry) && isSameQuestion(entry, message, questionEnd)) {
        return entry.answer;
      }
    }
    return undefined;
  }

  /** Call this before reading the registry, and pass the result to `put`. */
  getGeneration(scope: number): number {
    return Atomics.load(this.#generations, scope);
  }

  put(
    answer: DnsAnswer,
    questionEnd: number,
    scope: number,
    generation: number,
    isNameError: boolean,
    expiresAt = Number.POSITIVE_INFINITY,
  ): void {
    if (this.#slots.length === 0)
      this.#slots = Array<CacheEntry | undefined>(this.#hashes.length).fill(undefined);
    const hash = this.#hash(answer.wire, questionEnd);
    const slot = isNameError ? this.#getFirstSlot(hash) : this.#chooseSlot(hash, questionEnd, answer);
    this.#evict(slot);
    this.#slots[slot] = { answer, questionEnd, scope, generation, expiresAt };
    this.#hashes[slot] = hash;
    this.#bytes += answer.wire.length;
    while (this.#bytes > this.#bytesMax) {
      this.#evict(this.#tableCursor);
      this.#tableCursor = (this.#tableCursor + 1) % this.#slots.length;
    }
  }

  /** Invalidates all answers of a scope, including those still being computed. */
  invalidate(scope: number): void {
    Atomics.add(this.#generations, scope, 1);
  }

  invalidateAll(): void {
    for (let scope = 0; scope < GENERATIONS; scope++) this.invalidate(scope);
  }

  /** Maps a name to a scope other than UNCHANGING. */
  getScope(name: string): number {
    return 1 + (fnvHashText(name, this.#seed) % (GENERATIONS - 1));
  }

  #isCurrent(entry: CacheEntry): boolean {
    return this.getGeneration(entry.scope) === entry.generation && !isOutdated(entry.expiresAt);
  }

  #getFirstSlot(hash: number): number {
    return (hash * SLOTS_PER_SET) & (this.#hashes.length - 1);
  }

  /** Prefers the slot with the same question, then an empty or invalid slot, then the next one in turn. */
  #chooseSlot(hash: number, questionEnd: number, answer: DnsAnswer): number {
    const first = this.#getFirstSlot(hash);
    let best = first + 1 + (this.#setCursor++ % (SLOTS_PER_SET - 1));
    for (let slot = first + 1; slot < first + SLOTS_PER_SET; slot++) {
      const entry = this.#slots[slot];
      if (entry === undefined || !this.#isCurrent(entry)) best = slot;
      else if (this.#hashes[slot] === hash && isSameQuestion(entry, answer.wire, questionEnd)) return slot;
    }
    return best;
  }

  #evict(slot: number): void {
    const entry = this.#slots[slot];
    if (entry === undefined) return;
    this.#bytes -= entry.answer.wire.length;
    this.#slots[slot] = undefined;
  }

  /** Hashes the question, ignoring the case of its name. */
  #hash(message: Uint8Array, questionEnd: number): number {
    let hash = this.#seed;
    const nameEnd = questionEnd - 4;
    for (let at = 12; at < nameEnd; at++) hash = fnvStep(hash, LOWER[message[at] ?? 0] ?? 0);
    // Type and class are numbers and must not be case-folded.
    for (let at = nameEnd; at < questionEnd; at++) hash = fnvStep(hash, message[at] ?? 0);
    return fnvFinish(hash);
  }
}

function isSameQuestion(entry: CacheEntry, message: Uint8Array, questionEnd: number): boolean {
  if (entry.questionEnd !== questionEnd) return false;
  const cached = entry.answer.wire;
  const nameEnd = questionEnd - 4;
  for (let at = 12; at < nameEnd; at++) if (cached[at] !== LOWER[message[at] ?? 0]) return false;
  for (let at = nameEnd; at < questionEnd; at++) if (cached[at] !== message[at]) return false;
  return true;
}

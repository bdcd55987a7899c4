/**
 * The DNS server's cache. It holds encoded answers, which reply.ts adapts to each client, and the records that they were
 * built from. Without the records, every random name below a token would read the cluster and build its records again.
 *
 * Every entry belongs to a scope: a cluster's label, or a zone of domains. A change increments the scope's generation,
 * which invalidates all its entries at once. An entry carries the generation from before the registry was read, so a
 * slow lookup cannot cache stale data. A token expires without any change, so an entry also carries its token's expiry.
 *
 * A flood of made-up questions adds no entries, so it evicts none: letter case is ignored, all types that we never
 * publish share one answer, and names that do not exist are not cached.
 */

import { randomInt } from "node:crypto";
import { LRUCache } from "lru-cache";
import { fnvHashText } from "#lib/bytes/fnv.ts";
import type { RRset } from "../rules/dns/dns-records.ts";
import { findFirstExpiry, type ZonePart } from "./lookup.ts";
import { DNS_HEADER_BYTES, TYPE } from "./protocol.ts";
import type { QueryHead } from "./query.ts";
import type { DnsAnswer } from "./reply.ts";

/** Enough for the answers and records of about 3,000 clusters of three. */
const CACHE_BYTES_DEFAULT = 32 * 1024 * 1024;

/**
 * The memory that each thing takes in addition to its text or encoded bytes, including the cache's own bookkeeping.
 * test/unit/discovery/dns-cache.isolated.slow.test.ts compares these sizes with the heap.
 */
const OVERHEAD_BYTES = { answer: 600, cluster: 400, name: 50, set: 150, record: 100 };

/** Scopes with the same hash share a generation, which only causes some extra invalidation. */
const GENERATIONS = 65_536;
const KNOWN_TYPES: ReadonlySet<number> = new Set(Object.values(TYPE));

/** A scope as it was at one moment. */
export interface Version {
  readonly scope: number;
  readonly generation: number;
}

/** The version of answers that do not depend on any cluster. */
export const UNCHANGING: Version = { scope: 0, generation: 0 };

interface CacheEntry extends Version {
  /** Milliseconds since 1970, or Infinity. */
  readonly expiresAt: number;
  readonly answer: DnsAnswer | undefined;
  readonly parts: readonly ZonePart[] | undefined;
}

export class DnsCache {
  readonly #entries: LRUCache<string, CacheEntry>;
  readonly #generations = new Uint32Array(GENERATIONS);
  /** Random, so that an attacker cannot choose names that share a scope. */
  readonly #seed = randomInt(2 ** 32);

  /** @param bytesMax Beyond this size, the least recently used entries are dropped. */
  constructor(bytesMax = CACHE_BYTES_DEFAULT) {
    this.#entries = new LRUCache({ maxSize: bytesMax });
  }

  /** The size of all entries, including invalidated ones that have not been replaced yet. */
  get bytes(): number {
    return this.#entries.calculatedSize;
  }

  /** @param message A valid query of class IN. */
  findAnswer(message: Buffer, query: QueryHead): DnsAnswer | undefined {
    return this.#find(toAnswerKey(message, query))?.answer;
  }

  /** The name of the answer's question must exist. */
  putAnswer(answer: DnsAnswer, query: QueryHead, { scope, generation }: Version, expiresAt: number): void {
    const key = toAnswerKey(answer.wire, query);
    const size = OVERHEAD_BYTES.answer + key.length + answer.wire.length;
    this.#put(key, { scope, generation, expiresAt, answer, parts: undefined }, size);
  }

  /** @param key Any text that ends in an ASCII letter, so that it differs from the keys of answers. */
  findRecords(key: string): readonly ZonePart[] | undefined {
    return this.#find(key)?.parts;
  }

  putRecords(key: string, parts: readonly ZonePart[], { scope, generation }: Version): void {
    const size = parts.reduce((sum, part) => sum + measurePart(part), OVERHEAD_BYTES.cluster + key.length);
    const expiresAt = findFirstExpiry(parts);
    this.#put(key, { scope, generation, expiresAt, answer: undefined, parts }, size);
  }

  /** Call this before reading the registry, and store what you build from it with the result. */
  getVersion(scopeName: string): Version {
    const scope = this.#getScope(scopeName);
    return { scope, generation: this.#generations[scope] ?? 0 };
  }

  /** Invalidates all entries of a scope, including those still being computed. */
  invalidate(scopeName: string): void {
    this.#increment(this.#getScope(scopeName));
  }

  invalidateAll(): void {
    for (let scope = UNCHANGING.scope + 1; scope < GENERATIONS; scope++) this.#increment(scope);
  }

  #find(key: string): CacheEntry | undefined {
    const entry = this.#entries.get(key);
    return entry !== undefined && this.#isCurrent(entry) ? entry : undefined;
  }

  #put(key: string, entry: CacheEntry, size: number): void {
    // A slow lookup must not replace the result of a later one.
    if (this.#isCurrent(entry)) this.#entries.set(key, entry, { size });
  }

  /**
   * The service's own clock (`createTokenClock`) is never ahead of the system clock, so an entry ends at the latest when HTTP
   * rejects its token. If it ends earlier, the registry is asked again.
   */
  #isCurrent({ scope, generation, expiresAt }: CacheEntry): boolean {
    if (this.#generations[scope] !== generation) return false;
    return expiresAt === Number.POSITIVE_INFINITY || Date.now() < expiresAt;
  }

  #increment(scope: number): void {
    this.#generations[scope] = (this.#generations[scope] ?? 0) + 1;
  }

  #getScope(name: string): number {
    return 1 + (fnvHashText(name, this.#seed) % (GENERATIONS - 1));
  }
}

/** Returns the encoded name in lower case, followed by the type's two bytes if we know the type. */
function toAnswerKey(message: Buffer, { questionEnd, type }: QueryHead): string {
  // The lengths of labels are below 64, so they are not letters, and the case of no known type's bytes changes.
  return message
    .toString("latin1", DNS_HEADER_BYTES, questionEnd - (KNOWN_TYPES.has(type) ? 2 : 4))
    .toLowerCase();
}

function measurePart({ names, records }: ZonePart): number {
  let bytes = 0;
  for (const name of names) bytes += OVERHEAD_BYTES.name + name.length;
  // The records of all services share one copy of a member's host name.
  const texts = new Set<string>();
  for (const set of records) {
    bytes += OVERHEAD_BYTES.set + set.name.length + OVERHEAD_BYTES.record * set.data.length;
    for (const data of set.data) texts.add(getText(data));
  }
  for (const text of texts) bytes += text.length;
  return bytes;
}

function getText(data: RRset["data"][number]): string {
  if (typeof data === "string") return data;
  return "target" in data ? data.target : JSON.stringify(data);
}

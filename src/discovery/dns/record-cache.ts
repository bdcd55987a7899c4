/**
 * Caches the records of recently queried clusters. A client can cause any number of misses in the answer cache by
 * asking for random names or types below a token. Without this cache, each miss would copy the cluster between threads
 * and build its records again.
 */
import { LRUCache } from "lru-cache";
import { isOutdated } from "./answer-cache.ts";
import { findFirstExpiry, type ZonePart } from "./lookup.ts";

/** The limit on the cache's estimated size in each thread. Beyond it, the least recently used cluster is dropped. */
const BYTES_MAX = 16 * 1024 * 1024;
/** An upper estimate for one record with its names. */
const RECORD_BYTES = 400;

interface CacheEntry {
  readonly generation: number;
  readonly parts: Promise<readonly ZonePart[]>;
  /** Infinity until the parts are loaded. */
  expiresAt: number;
}

export class RecordCache {
  readonly #entries = new LRUCache<string, CacheEntry>({ maxSize: BYTES_MAX });

  /**
   * Returns the cached records, or loads them once for all concurrent callers.
   * @param generation The current generation of the key's scope (answer-cache.ts). Entries of other generations are stale.
   */
  async get(
    key: string,
    generation: number,
    load: () => Promise<readonly ZonePart[]>,
  ): Promise<readonly ZonePart[]> {
    const cached = this.#entries.get(key);
    if (cached?.generation === generation && !isOutdated(cached.expiresAt)) return cached.parts;
    const entry = { generation, parts: load(), expiresAt: Number.POSITIVE_INFINITY };
    this.#entries.set(key, entry, { size: RECORD_BYTES });
    let records = 0;
    try {
      const parts = await entry.parts;
      entry.expiresAt = findFirstExpiry(parts);
      for (const part of parts) for (const set of part.records) records += 1 + set.data.length;
      return parts;
    } finally {
      if (this.#entries.peek(key) === entry) {
        this.#entries.delete(key);
        // Failures and unknown tokens are not cached, so random names do not evict clusters.
        if (records > 0) this.#entries.set(key, entry, { size: records * RECORD_BYTES });
      }
    }
  }
}

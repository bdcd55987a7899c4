/**
 * Maps tokens to cluster rows. Tokens are random, so each insert into a large index dirties a different page, and costs
 * four times as much as inserting the cluster's row. New minted tokens therefore stay in memory, and later commits
 * flush them in sorted buckets. A restart recovers unflushed tokens from the cluster rows.
 *
 * Writing each token's entry at once instead costs a third of the rate of `/new` (docs/internals/benchmarks.md).
 */
import type Database from "better-sqlite3";
import { labelToKey, tokenToKey } from "../token-key.ts";

/** The number of tokens that starts a flush. Memory holds at most two generations, about 15 MiB. */
const GENERATION_TOKENS = 65_536;
/**
 * A bucket holds the keys with the same first two hex digits. With 256 buckets, the ends of all arrays fit in the CPU
 * cache.
 */
const BUCKETS = 16 ** 2;
/**
 * The number of tokens to flush for each new token. At this rate, a generation is flushed well before the next one is
 * full.
 */
const FLUSHED_PER_CREATED = 2;

/** Consecutively created tokens. */
interface Generation {
  readonly clusters: Map<string, number>;
  readonly buckets: (string[] | undefined)[];
  /** The creation index of the newest token. */
  until: number;
}

export class TokenIndex {
  readonly #select;
  readonly #insert;
  readonly #drop;
  readonly #setUntil;
  readonly #generationTokens: number;
  #recent = createGeneration();
  #flushing: Generation | undefined;
  /** The number of buckets of `#flushing` that are in the file. */
  #flushed = 0;
  /** State of the open transaction. `onCommit` applies it and `onRollback` discards it. */
  #created: (readonly [key: string, cluster: number])[] = [];
  #flushedAfterCommit = 0;
  /** The number of tokens that may be flushed now. */
  #credit = 0;

  constructor(db: Database.Database, generationTokens = GENERATION_TOKENS) {
    this.#generationTokens = generationTokens;
    this.#select = db.prepare<[string], { cluster: number }>(
      "SELECT cluster FROM token_index WHERE token = ?",
    );
    this.#insert = db.prepare<[string, number]>("INSERT OR REPLACE INTO token_index VALUES (?, ?)");
    this.#drop = db.prepare<[string, number]>("DELETE FROM token_index WHERE token = ? AND cluster = ?");
    this.#setUntil = db.prepare<[number]>("UPDATE registry SET indexed_until = ?");
    const unflushed = db.prepare<[], { token: string; created_index: number }>(
      `SELECT token, created_index FROM clusters
       WHERE created_index > (SELECT indexed_until FROM registry) AND kind = 'minted' ORDER BY created_index`,
    );
    for (const row of unflushed.iterate())
      addToGeneration(this.#recent, tokenToKey(row.token), row.created_index);
    // Frequent restarts must not postpone the flush of a full generation indefinitely.
    if (this.#recent.clusters.size >= generationTokens) db.transaction(() => this.#flushAll()).immediate();
  }

  /** Returns the creation index of the token's cluster, which is the key of its row. */
  find(token: string): number | undefined {
    return this.#get(tokenToKey(token));
  }

  /** @param label A hashed label. */
  findByLabel(label: string): number | undefined {
    return this.#get(labelToKey(label));
  }

  #get(key: string): number | undefined {
    return (
      this.#recent.clusters.get(key) ?? this.#flushing?.clusters.get(key) ?? this.#select.get(key)?.cluster
    );
  }

  // ---- within a transaction

  addMinted(token: string, cluster: number): void {
    this.#created.push([tokenToKey(token), cluster]);
  }

  /** Custom tokens are written immediately, because they are rare and a name can be reused. */
  addCustom(token: string, cluster: number): void {
    this.#insert.run(tokenToKey(token), cluster);
  }

  /** Removes a token, unless it now refers to a newer cluster. */
  drop(token: string, cluster: number): void {
    const key = tokenToKey(token);
    this.#drop.run(key, cluster);
    // A rollback does not undo this, which is harmless because the tombstone has expired.
    for (const { clusters } of [this.#recent, this.#flushing ?? this.#recent])
      if (clusters.get(key) === cluster) clusters.delete(key);
  }

  /** Flushes the next buckets, in proportion to the number of tokens created. */
  advance(): void {
    this.#flushedAfterCommit = this.#flushed;
    if (this.#flushing === undefined) {
      if (this.#recent.clusters.size < this.#generationTokens) return;
      this.#flushing = this.#recent;
      this.#recent = createGeneration();
      this.#flushed = 0;
      this.#flushedAfterCommit = 0;
      this.#credit = 0;
    }
    const { buckets, clusters, until } = this.#flushing;
    this.#credit += this.#created.length * FLUSHED_PER_CREATED;
    while (this.#flushedAfterCommit < BUCKETS) {
      const bucket = buckets[this.#flushedAfterCommit] ?? [];
      // Only whole buckets are flushed, so most small commits flush nothing.
      if (bucket.length > this.#credit) break;
      this.#credit -= bucket.length;
      this.#flushBucket(bucket, clusters);
      this.#flushedAfterCommit++;
    }
    if (this.#flushedAfterCommit === BUCKETS) this.#setUntil.run(until);
  }

  #flushAll(): void {
    const { buckets, clusters, until } = this.#recent;
    for (const bucket of buckets) this.#flushBucket(bucket ?? [], clusters);
    this.#setUntil.run(until);
    this.#recent = createGeneration();
  }

  #flushBucket(bucket: readonly string[], clusters: ReadonlyMap<string, number>): void {
    for (const key of bucket.toSorted()) {
      const cluster = clusters.get(key);
      if (cluster !== undefined) this.#insert.run(key, cluster);
    }
  }

  // ---- after a transaction

  onCommit(): void {
    for (const [key, cluster] of this.#created) addToGeneration(this.#recent, key, cluster);
    this.#created = [];
    this.#flushed = this.#flushedAfterCommit;
    if (this.#flushed === BUCKETS) this.#flushing = undefined;
  }

  onRollback(): void {
    this.#created = [];
    this.#flushedAfterCommit = this.#flushed;
  }
}

function createGeneration(): Generation {
  return { clusters: new Map(), buckets: Array.from({ length: BUCKETS }, () => undefined), until: 0 };
}

function addToGeneration(generation: Generation, key: string, cluster: number): void {
  generation.clusters.set(key, cluster);
  generation.until = cluster;
  const at = Number.parseInt(key.slice(0, 2), 16);
  const bucket = generation.buckets[at];
  if (bucket === undefined) generation.buckets[at] = [key];
  else bucket.push(key);
}

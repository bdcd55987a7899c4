/** A sharded hash table. A single Map with a million keys would block for 200 ms when it rehashes. Pure. */
import { must } from "../../../lib/assert.ts";

/** A power of two. With ten million keys each shard has 40,000 and rehashes in a few milliseconds. */
const SHARDS = 256;

export class KeyTable<T> {
  readonly #shards: readonly Map<string, T>[] = Array.from({ length: SHARDS }, () => new Map<string, T>());
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: string): T | undefined {
    return this.#shardOf(key).get(key);
  }

  /** The key must not exist. */
  add(key: string, value: T): void {
    this.#shardOf(key).set(key, value);
    this.#size += 1;
  }

  /** The key must exist. */
  delete(key: string): void {
    this.#shardOf(key).delete(key);
    this.#size -= 1;
  }

  /** Keys usually differ in their last characters. A very short key gives NaN, which selects shard 0. */
  #shardOf(key: string): Map<string, T> {
    const { length } = key;
    const mixed =
      key.charCodeAt(length - 1) * 7 +
      key.charCodeAt(length - 2) * 31 +
      key.charCodeAt(length >>> 1) * 101 +
      length;
    return must(this.#shards[mixed & (SHARDS - 1)], () => "the key table is missing a map");
  }
}

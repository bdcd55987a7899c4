/**
 * Histories by their keys, in some hundred maps: a map that grows moves all that it has, and with a million keys that
 * would hold everything else up for a fifth of a second. Pure.
 */
import { must } from "../../../lib/assert.ts";

/** A power of two. With ten million keys a map has 40,000 of them, and grows in a few milliseconds. */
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

  /** The key must not be there. */
  add(key: string, value: T): void {
    this.#shardOf(key).set(key, value);
    this.#size += 1;
  }

  /** The key must be there. */
  delete(key: string): void {
    this.#shardOf(key).delete(key);
    this.#size -= 1;
  }

  /** Keys differ in their last characters most often. NaN, past the end of a short key, counts as nothing. */
  #shardOf(key: string): Map<string, T> {
    const { length } = key;
    const mixed =
      key.charCodeAt(length - 1) * 7 +
      key.charCodeAt(length - 2) * 31 +
      key.charCodeAt(length >>> 1) * 101 +
      length;
    return must(this.#shards[mixed & (SHARDS - 1)], () => "there is a map for every number");
  }
}

/**
 * Values that were used lately, within so many bytes. Pure.
 *
 * In two halves: what is used goes to the young one; when that is full, it becomes the old one, and what was in the old
 * one and not used since is forgotten. So a hit costs a look into a Map, without lists to keep in order.
 */

/** What an entry takes besides its bytes: it, its place in the Map, and the engine's parts of an array of bytes. */
const ENTRY_BYTES = 200;

export class ValueCache<K> {
  readonly #halfBytes: number;
  #young = new Map<K, Uint8Array>();
  #old = new Map<K, Uint8Array>();
  #youngBytes = 0;

  constructor(bytesMax: number) {
    this.#halfBytes = bytesMax / 2;
  }

  get(key: K): Uint8Array | undefined {
    const young = this.#young.get(key);
    if (young !== undefined) return young;
    const old = this.#old.get(key);
    if (old !== undefined) this.set(key, old);
    return old;
  }

  /** A key is given one value only. */
  set(key: K, value: Uint8Array): void {
    const bytes = value.length + ENTRY_BYTES;
    if (bytes > this.#halfBytes) return;
    if (this.#youngBytes + bytes > this.#halfBytes) {
      this.#old = this.#young;
      this.#young = new Map();
      this.#youngBytes = 0;
    }
    this.#young.set(key, value);
    this.#youngBytes += bytes;
  }

  /** Its bytes are counted on, until its half is forgotten. */
  delete(key: K): void {
    this.#young.delete(key);
    this.#old.delete(key);
  }
}

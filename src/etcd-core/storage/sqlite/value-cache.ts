/**
 * A size-bounded cache of recently read values. Pure.
 *
 * It has two generations. A value that is used moves to the young generation. When that is full, it replaces the old
 * generation, whose values are evicted. A hit is therefore one Map lookup, with no list to update.
 *
 * A value is kept only when it is read for the second time. The values of a large range are read once, and would
 * otherwise stay just long enough to need a full garbage collection.
 *
 * Compared with lru-cache 11 on Node 26, with 290-byte values, a hit among 30,000 keys takes 53 ns instead of 108, and
 * a miss 175 ns instead of 425. A full cache has 2 MB of bookkeeping instead of 10. In exchange, a working set is only
 * sure to fit if it is below half of the size limit.
 */

/** The overhead of an entry: its Map slot and the Uint8Array object. */
const ENTRY_BYTES = 200;

export class ValueCache<K> {
  readonly #halfBytes: number;
  /** A key that has been read only once has no value. */
  #young = new Map<K, Uint8Array | undefined>();
  #old = new Map<K, Uint8Array | undefined>();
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

  /** Records a read. The value is kept if the key was read recently. A key's value must never change. */
  set(key: K, value: Uint8Array): void {
    const bytes = value.length + ENTRY_BYTES;
    if (bytes > this.#halfBytes) return;
    if (this.#young.has(key)) {
      // The first read has already counted its size.
      this.#young.set(key, value);
      return;
    }
    const isRepeated = this.#old.has(key);
    if (this.#youngBytes + bytes > this.#halfBytes) {
      this.#old = this.#young;
      this.#young = new Map();
      this.#youngBytes = 0;
    }
    this.#young.set(key, isRepeated ? value : undefined);
    this.#youngBytes += bytes;
  }

  /** The value's size stays counted until its generation is replaced. */
  delete(key: K): void {
    this.#young.delete(key);
    this.#old.delete(key);
  }
}

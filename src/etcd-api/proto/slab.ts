/**
 * Allocates small byte arrays from shared blocks, because a separate allocation costs more than copying a short
 * message. Each array keeps its whole block alive, so the arrays of one slab should have similar lifetimes. Pure.
 */

/** An array longer than the block size divided by this number gets its own allocation. */
const SHARE = 8;

export class Slab {
  readonly #size: number;
  #block: Uint8Array = new Uint8Array(0);
  #used = 0;

  /** @param size Block size in bytes. */
  constructor(size = 16 * 1024) {
    this.#size = size;
  }

  copy(bytes: Uint8Array): Uint8Array {
    const { length } = bytes;
    if (length * SHARE > this.#size) return bytes.slice();
    if (this.#used + length > this.#block.length) {
      this.#block = new Uint8Array(this.#size);
      this.#used = 0;
    }
    const copy = this.#block.subarray(this.#used, this.#used + length);
    copy.set(bytes);
    this.#used += length;
    return copy;
  }
}

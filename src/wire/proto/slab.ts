/**
 * Small arrays of bytes out of shared blocks of memory: an allocation of its own costs a short message more than its
 * bytes do. A block lives as long as the last that was cut from it, so what shares one should live about as long. Pure.
 */

/** What is longer than one in so many of a block gets memory of its own. */
const SHARE = 8;

export class Slab {
  readonly #size: number;
  #block: Uint8Array = new Uint8Array(0);
  #used = 0;

  /** @param size Bytes of a block. */
  constructor(size: number = 16 * 1024) {
    this.#size = size;
  }

  /** A copy of `bytes`. */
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

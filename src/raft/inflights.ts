import { assert } from "#lib/assert.ts";

/**
 * The window of unacknowledged appends to one member, with the last index and size of each. It limits the data in
 * flight to a slow member. The ring buffer grows by doubling, so an unused window costs nothing.
 */
export class Inflights {
  /** The maximum number of messages in flight. */
  readonly size: number;
  /** The window is full at this many bytes, so the last message may exceed the limit. 0 means no limit. */
  readonly maxBytes: number;

  #indexes = new Float64Array(0);
  #bytes = new Float64Array(0);
  #start = 0;
  #count = 0;
  #totalBytes = 0;

  constructor(size: number, maxBytes: number) {
    assert(Number.isSafeInteger(size) && size > 0, () => `invalid window of ${size} messages in flight`);
    assert(
      Number.isSafeInteger(maxBytes) && maxBytes >= 0,
      () => `invalid window of ${maxBytes} bytes in flight`,
    );
    this.size = size;
    this.maxBytes = maxBytes;
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#totalBytes;
  }

  /** While the window is full, no entries may be sent. */
  isFull(): boolean {
    return this.#count === this.size || (this.maxBytes !== 0 && this.#totalBytes >= this.maxBytes);
  }

  /** Records a message whose last entry is at `index`. The window must not be full, and indexes must increase. */
  add(index: number, bytes: number): void {
    assert(!this.isFull(), () => `append up to ${index} sent with the window full: ${this.#count} in flight`);
    if (this.#count === this.#indexes.length) this.#grow();
    const slot = (this.#start + this.#count) % this.#indexes.length;
    this.#indexes[slot] = index;
    this.#bytes[slot] = bytes;
    this.#count++;
    this.#totalBytes += bytes;
  }

  /** Frees every message whose last index is at or before `index`: the member has acknowledged them. */
  freeUpTo(index: number): void {
    while (this.#count > 0 && (this.#indexes[this.#start] ?? 0) <= index) {
      this.#totalBytes -= this.#bytes[this.#start] ?? 0;
      this.#start = (this.#start + 1) % this.#indexes.length;
      this.#count--;
    }
  }

  reset(): void {
    this.#count = 0;
    this.#totalBytes = 0;
  }

  #grow(): void {
    const length = Math.min(Math.max(1, this.#indexes.length * 2), this.size);
    const indexes = new Float64Array(length);
    const bytes = new Float64Array(length);
    for (let i = 0; i < this.#count; i++) {
      const slot = (this.#start + i) % this.#indexes.length;
      indexes[i] = this.#indexes[slot] ?? 0;
      bytes[i] = this.#bytes[slot] ?? 0;
    }
    this.#indexes = indexes;
    this.#bytes = bytes;
    this.#start = 0;
  }
}

/** Bytes that have come in and are not yet taken, in the pieces in which they came. Pure. */
import { assert, must } from "../../lib/assert.ts";

const NOTHING = new Uint8Array(0);

export class ByteQueue {
  #chunks: Uint8Array[] = [];
  /** Chunks before this one are taken. */
  #head = 0;
  /** Bytes of the head that are taken. */
  #offset = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(chunk: Uint8Array): void {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#length += chunk.length;
  }

  takeByte(): number {
    const byte = must(this.#first()[this.#offset], () => "a byte was asked for, and none is there");
    this.#skip(1);
    return byte;
  }

  /** A big-endian number of 8 bytes. Above 2^53 it is not exact, and larger than any length or index can be. */
  takeUint64(): number {
    assert(this.#length >= 8, () => `8 bytes were asked for, and ${this.#length} are there`);
    let value = 0;
    for (let i = 0; i < 8; i += 1) value = value * 256 + this.takeByte();
    return value;
  }

  /** The next bytes: a view of what came in where they came in one piece, and else a copy. */
  take(count: number): Uint8Array {
    assert(count <= this.#length, () => `${count} bytes were asked for, and ${this.#length} are there`);
    if (count === 0) return NOTHING;
    const first = this.#first();
    if (first.length - this.#offset >= count) {
      const view = first.subarray(this.#offset, this.#offset + count);
      this.#skip(count);
      return view;
    }
    const copy = new Uint8Array(count);
    for (let filled = 0; filled < count; ) {
      const chunk = this.#first();
      const part = chunk.subarray(this.#offset, this.#offset + count - filled);
      copy.set(part, filled);
      filled += part.length;
      this.#skip(part.length);
    }
    return copy;
  }

  /** All that is there, in its pieces. */
  takeAll(): Uint8Array[] {
    const rest = this.#chunks.slice(this.#head);
    if (this.#offset > 0) rest[0] = this.#first().subarray(this.#offset);
    this.#chunks = [];
    this.#head = 0;
    this.#offset = 0;
    this.#length = 0;
    return rest;
  }

  #first(): Uint8Array {
    return this.#chunks[this.#head] ?? NOTHING;
  }

  /** @param count Not beyond the end of the head. */
  #skip(count: number): void {
    this.#offset += count;
    this.#length -= count;
    if (this.#offset < this.#first().length) return;
    this.#head += 1;
    this.#offset = 0;
    if (this.#head === this.#chunks.length) {
      this.#chunks = [];
      this.#head = 0;
    }
  }
}

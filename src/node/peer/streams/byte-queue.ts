/** A queue of received bytes that keeps them in their original chunks. Pure. */
import { assert, must } from "#lib/assert.ts";

const NOTHING = new Uint8Array(0);

/** Check `length` before a read: taking more bytes than the queue holds fails an assertion. */
export class ByteQueue {
  #chunks: Uint8Array[] = [];
  /** The index of the first chunk with unread bytes. */
  #head = 0;
  /** The read position in that chunk. */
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
    const byte = must(this.#first()[this.#offset], () => "cannot read a byte from an empty queue");
    this.#skip(1);
    return byte;
  }

  /** Big-endian. Values above 2^53 are inexact, but they exceed every valid length and index. */
  takeUint64(): number {
    assert(this.#length >= 8, () => `cannot read 8 bytes from a queue of ${this.#length}`);
    let value = 0;
    for (let i = 0; i < 8; i += 1) value = value * 256 + this.takeByte();
    return value;
  }

  /** Returns a view if the bytes lie in one chunk, and a copy otherwise. */
  take(count: number): Uint8Array {
    assert(count <= this.#length, () => `cannot read ${count} bytes from a queue of ${this.#length}`);
    if (count === 0) return NOTHING;
    const first = this.#first();
    if (first.length - this.#offset >= count) {
      const view = first.subarray(this.#offset, this.#offset + count);
      this.#skip(count);
      return view;
    }
    const copy = new Uint8Array(count);
    for (let filled = 0; filled < count;) {
      const chunk = this.#first();
      const part = chunk.subarray(this.#offset, this.#offset + count - filled);
      copy.set(part, filled);
      filled += part.length;
      this.#skip(part.length);
    }
    return copy;
  }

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

  /** Advances the read position by `count` bytes, which must not reach past the current chunk. */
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

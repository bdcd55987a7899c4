/**
 * Collects a connection's output for a single write. Everything is copied into slabs, so that unsent output takes about as
 * much memory as its length says. A view of a payload would keep the whole response alive, even after a stream's reset.
 */
import type { Writable } from "node:stream";
import { FRAME_HEADER_BYTES } from "./http2.ts";

const SLAB_BYTES = 16_384;
/** The size of the pool of free slabs, which all connections share. */
const SLABS_MAX = 256;

const slabs: Buffer[] = [];
const NO_SLAB: Buffer = Buffer.alloc(0);

export class WriteBuffer {
  pendingBytes = 0;
  #slab: Buffer = NO_SLAB;
  #at = 0;
  /** The slabs before the current one, and how much of each is used. */
  readonly #parts: { readonly slab: Buffer; readonly length: number }[] = [];

  /** Writes a frame header. The payload must follow. */
  writeFrameHeader(type: number, flags: number, streamId: number, length: number): void {
    this.#reserve(FRAME_HEADER_BYTES);
    const slab = this.#slab;
    let at = this.#at;
    slab[at++] = length >>> 16;
    slab[at++] = length >>> 8;
    slab[at++] = length;
    slab[at++] = type;
    slab[at++] = flags;
    slab[at++] = streamId >>> 24;
    slab[at++] = streamId >>> 16;
    slab[at++] = streamId >>> 8;
    slab[at++] = streamId;
    this.#at = at;
  }

  writeUint8(value: number): void {
    this.#reserve(1);
    this.#slab[this.#at++] = value;
  }

  writeUint16(value: number): void {
    this.writeUint8(value >>> 8);
    this.writeUint8(value);
  }

  writeUint32(value: number): void {
    this.writeUint16(value >>> 16);
    this.writeUint16(value);
  }

  writeBytes(bytes: Uint8Array): void {
    const { length } = bytes;
    // A loop is faster than `set` for the typical short input.
    if (length < 64) {
      this.#reserve(length);
      const slab = this.#slab;
      let at = this.#at;
      for (let index = 0; index < length; index++) slab[at++] = bytes[index] ?? 0;
      this.#at = at;
      return;
    }
    for (let from = 0; from < length;) {
      const count = Math.min(length - from, this.#slab.length - this.#at || SLAB_BYTES);
      this.#reserve(count);
      this.#slab.set(count === length ? bytes : bytes.subarray(from, from + count), this.#at);
      this.#at += count;
      from += count;
    }
  }

  /** @param onWritten Called when the socket has finished this write, unless there was nothing to write. */
  flush(socket: Writable, onWritten?: () => void): void {
    this.#closePart();
    const parts = this.#parts;
    if (parts.length === 0) return;
    if (parts.length > 1) socket.cork();
    for (const part of parts)
      socket.write(part.slab.subarray(0, part.length), part === parts.at(-1) ? onWritten : undefined);
    if (parts.length > 1) socket.uncork();
    // The slabs can be reused only if the kernel took everything at once. Otherwise the socket still refers to them.
    if (socket.writableLength === 0)
      for (const { slab } of parts) if (slabs.length < SLABS_MAX) slabs.push(slab);
    parts.length = 0;
    this.pendingBytes = 0;
  }

  #closePart(): void {
    if (this.#at > 0) this.#parts.push({ slab: this.#slab, length: this.#at });
    this.#slab = NO_SLAB;
    this.#at = 0;
  }

  /** Reserves and counts contiguous space of at most `SLAB_BYTES`. */
  #reserve(bytes: number): void {
    this.pendingBytes += bytes;
    if (this.#at + bytes <= this.#slab.length) return;
    this.#closePart();
    this.#slab = slabs.pop() ?? Buffer.allocUnsafeSlow(SLAB_BYTES);
  }
}

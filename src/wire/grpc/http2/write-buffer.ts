/**
 * Collects a connection's output for a single write. Frames are packed into a slab, and large payloads are not copied.
 */
import type { Writable } from "node:stream";
import { FRAME_HEADER_BYTES } from "./http2.ts";

const SLAB_BYTES = 16_384;
/** The size of the pool of free slabs, which all connections share. */
const SLABS_MAX = 256;
/** From this size on, a separate part in the write is cheaper than a copy. */
const SHARED_BYTES_MIN = 4096;

const slabs: Buffer[] = [];
const NO_SLAB: Buffer = Buffer.alloc(0);

export class WriteBuffer {
  pendingBytes = 0;
  #slab: Buffer = NO_SLAB;
  /** The range of the slab that is not yet in `#parts`. */
  #from = 0;
  #at = 0;
  readonly #parts: Uint8Array[] = [];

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

  /**
   * Appends bytes. If there are `SHARED_BYTES_MIN` or more, they are not copied, and must not change until they have
   * been sent.
   */
  writeBytes(bytes: Uint8Array): void {
    const { length } = bytes;
    if (length >= SHARED_BYTES_MIN) {
      this.#closePart();
      this.#parts.push(bytes);
      this.pendingBytes += length;
      return;
    }
    this.#reserve(length);
    const slab = this.#slab;
    let at = this.#at;
    // A loop is faster than `set` for the typical short input.
    if (length < 64) for (let index = 0; index < length; index++) slab[at++] = bytes[index] ?? 0;
    else {
      slab.set(bytes, at);
      at += length;
    }
    this.#at = at;
  }

  flush(socket: Writable): void {
    this.#closePart();
    const parts = this.#parts;
    if (parts.length === 0) return;
    if (parts.length > 1) socket.cork();
    for (const part of parts) socket.write(part);
    if (parts.length > 1) socket.uncork();
    parts.length = 0;
    this.pendingBytes = 0;
    // The slab can be reused only if the kernel took everything at once. Otherwise the socket still refers to it.
    const isFree = socket.writableLength === 0 && this.#slab !== NO_SLAB;
    if (isFree && slabs.length < SLABS_MAX) slabs.push(this.#slab);
    this.#slab = NO_SLAB;
    this.#from = 0;
    this.#at = 0;
  }

  #closePart(): void {
    if (this.#at === this.#from) return;
    this.#parts.push(this.#slab.subarray(this.#from, this.#at));
    this.#from = this.#at;
  }

  /** Reserves and counts contiguous space of at most `SHARED_BYTES_MIN`. */
  #reserve(bytes: number): void {
    this.pendingBytes += bytes;
    if (this.#at + bytes <= this.#slab.length) return;
    this.#closePart();
    this.#slab = slabs.pop() ?? Buffer.allocUnsafeSlow(SLAB_BYTES);
    this.#from = 0;
    this.#at = 0;
  }
}

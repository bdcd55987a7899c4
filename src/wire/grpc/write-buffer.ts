/**
 * What is to be written to a connection: frames are put together side by side in one buffer, large payloads stay where
 * they are, and all of it leaves in one write.
 */
import type { Writable } from "node:stream";
import { FRAME_HEAD_BYTES } from "./http2.ts";

const SLAB_BYTES = 16_384;
/** Kept for the connections that write next; the answers of one turn need few. */
const SLABS_MAX = 256;
/** From here on, a part of a write of its own costs less than a copy. */
const SHARED_BYTES_MIN = 4096;

const slabs: Buffer[] = [];
const NO_SLAB: Buffer = Buffer.alloc(0);

export class WriteBuffer {
  /** Written here and not flushed yet. */
  pendingBytes = 0;
  #slab: Buffer = NO_SLAB;
  /** In the slab: where what is not in `#parts` begins and ends. */
  #from = 0;
  #at = 0;
  readonly #parts: Uint8Array[] = [];

  /** The head of a frame; its payload has to follow. */
  frame(type: number, flags: number, streamId: number, length: number): void {
    this.#reserve(FRAME_HEAD_BYTES);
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

  uint8(value: number): void {
    this.#reserve(1);
    this.#slab[this.#at++] = value;
  }

  uint16(value: number): void {
    this.uint8(value >>> 8);
    this.uint8(value);
  }

  uint32(value: number): void {
    this.uint16(value >>> 16);
    this.uint16(value);
  }

  /** @param bytes Must not change until they have left, if they are many. */
  bytes(bytes: Uint8Array): void {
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
    // A loop is faster than a call of `set` for what mostly comes here.
    if (length < 64) for (let index = 0; index < length; index++) slab[at++] = bytes[index] ?? 0;
    else {
      slab.set(bytes, at);
      at += length;
    }
    this.#at = at;
  }

  /** Writes all, in one go. */
  flush(socket: Writable): void {
    this.#closePart();
    const parts = this.#parts;
    if (parts.length === 0) return;
    if (parts.length > 1) socket.cork();
    for (const part of parts) socket.write(part);
    if (parts.length > 1) socket.uncork();
    parts.length = 0;
    this.pendingBytes = 0;
    // What the system has taken at once needs its buffer no longer; otherwise the socket has it.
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

  /** Makes room for `bytes`, of at most `SHARED_BYTES_MIN`, in one piece, and counts them. */
  #reserve(bytes: number): void {
    this.pendingBytes += bytes;
    if (this.#at + bytes <= this.#slab.length) return;
    this.#closePart();
    this.#slab = slabs.pop() ?? Buffer.allocUnsafeSlow(SLAB_BYTES);
    this.#from = 0;
    this.#at = 0;
  }
}

/** Framing for DNS over TCP: each message has a two-byte length prefix (RFC 1035 §4.2.2, RFC 7766 §8). */
import { assert } from "#lib/assert.ts";
import { MESSAGE_BYTES_MAX } from "./protocol.ts";

/** A reader replaces a buffer that is this many times as large as its content. */
const SPARSE_FACTOR = 4;
const NO_BYTES: Buffer = Buffer.alloc(0);

/** Adds the length prefix to a message of at most 65,535 bytes. */
export function frame(message: Uint8Array): Buffer {
  assert(
    message.length <= MESSAGE_BYTES_MAX,
    () => `a DNS message of ${message.length} bytes cannot be framed`,
  );
  const framed = Buffer.allocUnsafe(2 + message.length);
  framed.writeUInt16BE(message.length, 0);
  framed.set(message, 2);
  return framed;
}

/**
 * Splits a byte stream into messages. It allocates for the bytes received, never for the announced length. Returned
 * messages stay valid, because the buffer is never overwritten.
 */
export class DnsFrameReader {
  #bytes: Buffer = NO_BYTES;
  #start = 0;
  #end = 0;

  /** The number of buffered bytes. */
  get pending(): number {
    return this.#end - this.#start;
  }

  push(chunk: Buffer): void {
    const pending = this.pending;
    if (pending === 0) {
      this.#bytes = chunk;
      this.#start = 0;
      this.#end = chunk.length;
      return;
    }
    // Doubling avoids quadratic copying when a message arrives byte by byte.
    if (this.#end + chunk.length > this.#bytes.length) {
      const grown = Buffer.allocUnsafe(2 * (pending + chunk.length));
      this.#bytes.copy(grown, 0, this.#start, this.#end);
      this.#bytes = grown;
      this.#start = 0;
      this.#end = pending;
    }
    chunk.copy(this.#bytes, this.#end);
    this.#end += chunk.length;
  }

  /** Returns the next message, or undefined if it is incomplete. */
  next(): Buffer | undefined {
    if (this.pending < 2) return undefined;
    const length = this.#bytes.readUInt16BE(this.#start);
    if (this.pending < 2 + length) return undefined;
    const message = this.#bytes.subarray(this.#start + 2, this.#start + 2 + length);
    this.#start += 2 + length;
    // An idle connection must not keep a large buffer for the few bytes that are left in it.
    if (this.pending * SPARSE_FACTOR < this.#bytes.length) this.#shrink();
    return message;
  }

  #shrink(): void {
    const rest = this.pending === 0 ? NO_BYTES : Buffer.allocUnsafeSlow(this.pending);
    this.#bytes.copy(rest, 0, this.#start, this.#end);
    this.#bytes = rest;
    this.#start = 0;
    this.#end = rest.length;
  }
}

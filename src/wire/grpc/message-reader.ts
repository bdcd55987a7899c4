/** A stream's bytes to messages. Pure. Source: gRPC `doc/PROTOCOL-HTTP2.md`, Length-Prefixed-Message. */

export interface MessageSink {
  /** A message of this length begins. @returns false to read no further, ever. */
  begins(length: number): boolean;
  /** @param flag 0: as it is; 1: compressed. @param bytes A view of what came, or a buffer of their own. @returns as `begins`. */
  message(flag: number, bytes: Uint8Array): boolean;
}

/** Flag and length. */
export const PREFIX_BYTES = 5;
/** What is kept for a message at first, whatever length it announces. */
const FIRST_BYTES = 4096;

export class MessageReader {
  readonly #sink: MessageSink;
  readonly #prefix = new Uint8Array(PREFIX_BYTES);
  #prefixBytes = 0;
  /** Of a message that came in parts; grows as its bytes come. */
  #payload: Uint8Array = NONE;
  #payloadBytes = 0;
  /** Of the message that is being read; -1: its prefix is. */
  #length = -1;
  #isStopped = false;

  constructor(sink: MessageSink) {
    this.#sink = sink;
  }

  /** Bytes of a message that has not come to its end, with its prefix. */
  get partialBytes(): number {
    return this.#length === -1 ? this.#prefixBytes : PREFIX_BYTES + this.#payloadBytes;
  }

  /** @param from,to Where in `bytes` it is. */
  read(bytes: Uint8Array, from: number, to: number): void {
    let at = from;
    while (!this.#isStopped) {
      if (this.#length === -1) {
        if (at === to) return;
        at = this.#readPrefix(bytes, at, to);
        if (this.#length === -1 || this.#isStopped) return;
      }
      const left = this.#length - this.#payloadBytes;
      if (to - at < left) {
        this.#keep(bytes.subarray(at, to));
        return;
      }
      const end = at + left;
      let whole = bytes.subarray(at, end);
      if (this.#payloadBytes > 0) {
        this.#keep(whole);
        whole = this.#payload.subarray(0, this.#length);
      }
      at = end;
      this.#length = -1;
      this.#payload = NONE;
      this.#payloadBytes = 0;
      this.#isStopped = !this.#sink.message(this.#prefix[0] ?? 0, whole);
    }
  }

  /** Drops what was kept, and reads no further. */
  stop(): void {
    this.#isStopped = true;
    this.#payload = NONE;
    this.#payloadBytes = 0;
    this.#prefixBytes = 0;
    this.#length = -1;
  }

  #readPrefix(bytes: Uint8Array, from: number, end: number): number {
    const to = Math.min(end, from + PREFIX_BYTES - this.#prefixBytes);
    const prefix = this.#prefix;
    for (let at = from; at < to; at++) prefix[this.#prefixBytes++] = bytes[at] ?? 0;
    if (this.#prefixBytes < PREFIX_BYTES) return to;
    this.#prefixBytes = 0;
    this.#length =
      (prefix[1] ?? 0) * 0x100_0000 + (((prefix[2] ?? 0) << 16) | ((prefix[3] ?? 0) << 8) | (prefix[4] ?? 0));
    if (!this.#sink.begins(this.#length)) this.stop();
    return to;
  }

  #keep(bytes: Uint8Array): void {
    const needed = this.#payloadBytes + bytes.length;
    if (needed > this.#payload.length) {
      const roomy = Math.max(needed, this.#payload.length * 2, FIRST_BYTES);
      const larger = new Uint8Array(Math.min(roomy, this.#length));
      larger.set(this.#payload.subarray(0, this.#payloadBytes));
      this.#payload = larger;
    }
    this.#payload.set(bytes, this.#payloadBytes);
    this.#payloadBytes = needed;
  }
}

const NONE: Uint8Array = new Uint8Array(0);

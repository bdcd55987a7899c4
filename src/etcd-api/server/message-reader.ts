/** Splits a stream's bytes into messages. Pure. Source: gRPC `doc/PROTOCOL-HTTP2.md`, Length-Prefixed-Message. */

export interface MessageSink {
  /** Called with the length of the next message. Returning false stops the reader permanently. */
  handlePrefix(length: number): boolean;
  /**
   * Called with each complete message. Returning false stops the reader.
   * @param flag 1 if the message is compressed, otherwise 0.
   * @param bytes May be a view of the input.
   */
  handleMessage(flag: number, bytes: Uint8Array): boolean;
}

/** The size of the compressed flag and the length. */
export const PREFIX_BYTES = 5;
/** The initial buffer size for a partial message. The announced length is not trusted. */
const FIRST_BYTES = 4096;

export class MessageReader {
  readonly #sink: MessageSink;
  readonly #prefix = new Uint8Array(PREFIX_BYTES);
  #prefixBytes = 0;
  /** Collects a message that spans chunks, and grows as its bytes arrive. */
  #payload: Uint8Array = NONE;
  #payloadBytes = 0;
  /** The length of the current message, or -1 while its prefix is being read. */
  #length = -1;
  #isStopped = false;

  constructor(sink: MessageSink) {
    this.#sink = sink;
  }

  /** The bytes received of an incomplete message, including its prefix. */
  get partialBytes(): number {
    return this.#length === -1 ? this.#prefixBytes : PREFIX_BYTES + this.#payloadBytes;
  }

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
        this.#append(bytes.subarray(at, to));
        return;
      }
      const end = at + left;
      let whole = bytes.subarray(at, end);
      if (this.#payloadBytes > 0) {
        this.#append(whole);
        whole = this.#payload.subarray(0, this.#length);
      }
      at = end;
      this.#length = -1;
      this.#payload = NONE;
      this.#payloadBytes = 0;
      this.#isStopped = !this.#sink.handleMessage(this.#prefix[0] ?? 0, whole);
    }
  }

  /** Drops any partial message and ignores further input. */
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
    if (!this.#sink.handlePrefix(this.#length)) this.stop();
    return to;
  }

  #append(bytes: Uint8Array): void {
    const needed = this.#payloadBytes + bytes.length;
    if (needed > this.#payload.length) {
      const capacity = Math.max(needed, this.#payload.length * 2, FIRST_BYTES);
      const larger = new Uint8Array(Math.min(capacity, this.#length));
      larger.set(this.#payload.subarray(0, this.#payloadBytes));
      this.#payload = larger;
    }
    this.#payload.set(bytes, this.#payloadBytes);
    this.#payloadBytes = needed;
  }
}

const NONE: Uint8Array = new Uint8Array(0);

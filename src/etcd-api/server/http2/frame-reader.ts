/**
 * Splits a connection's bytes into frames. DATA payloads are passed on in pieces as they arrive, and other frames are
 * passed on whole. Pure. Source: RFC 9113 §3.4, §4.1, §6.1.
 */
import {
  ConnectionError,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameFlag,
  FrameType,
  Http2ErrorCode,
  PREFACE,
} from "./http2.ts";

/**
 * Receives the frames. If a method throws, reading ends. The bytes are views of the input, or of a buffer that is never
 * reused.
 */
export interface FrameSink {
  /** Limits the pieces of the current DATA frame. */
  readonly pieceBytesMax?: number | undefined;
  /**
   * Called at the start of a DATA frame.
   * @param length The payload length including padding, as flow control counts it.
   */
  onDataStart(streamId: number, length: number): void;
  /** Called with each piece of a DATA frame's payload. The range from `from` to `to` is never empty. */
  onData(bytes: Uint8Array, from: number, to: number): void;
  onDataEnd(isLast: boolean): void;
  /** Called for every frame other than DATA. */
  onFrame(type: number, flags: number, streamId: number, payload: Uint8Array): void;
}

type State = "preface" | "head" | "payload" | "padLength" | "data" | "padding";

export class FrameReader {
  readonly #sink: FrameSink;
  readonly #frameBytesMax: number;
  #state: State = "preface";
  /** Collects a frame header that spans chunks. */
  readonly #head = new Uint8Array(FRAME_HEADER_BYTES);
  #headBytes = 0;
  #type = 0;
  #flags = 0;
  #streamId = 0;
  /** The remaining bytes of the preface, payload, data or padding. */
  #left: number = PREFACE.length;
  #padding = 0;
  /** Collects a payload that spans chunks. */
  #payload: Uint8Array = NONE;

  /** @param frameBytesMax The largest allowed payload (SETTINGS_MAX_FRAME_SIZE). */
  constructor(sink: FrameSink, frameBytesMax = FRAME_BYTES_MAX) {
    this.#sink = sink;
    this.#frameBytesMax = frameBytesMax;
  }

  /** The size of the buffer for a frame that has only partly arrived. */
  get heldBytes(): number {
    return this.#payload.length;
  }

  /**
   * Reads a chunk from the socket, and passes its frames to the sink.
   * @param mayContinue Called after each frame or piece of DATA. Reading stops if it returns false.
   * @returns the number of bytes consumed, which is all of them unless `mayContinue` returned false.
   * @throws ConnectionError for invalid framing, or the sink's exception. The reader is unusable afterwards.
   */
  read(chunk: Uint8Array, mayContinue = (): boolean => true): number {
    const end = chunk.length;
    let at = 0;
    for (;;) {
      switch (this.#state) {
        case "head":
          if (at === end || (at > 0 && !mayContinue())) return at;
          if (this.#headBytes === 0 && end - at >= FRAME_HEADER_BYTES) {
            this.#begin(chunk, at);
            at += FRAME_HEADER_BYTES;
          } else at = this.#collectHead(chunk, at);
          break;
        case "data": {
          const to = Math.min(end, at + this.#left, at + (this.#sink.pieceBytesMax ?? end));
          if (to > at) this.#sink.onData(chunk, at, to);
          this.#left -= to - at;
          at = to;
          if (this.#left > 0) {
            if (at === end || !mayContinue()) return at;
          } else if (this.#padding > 0) this.#expect("padding", this.#padding);
          else this.#endData();
          break;
        }
        case "payload": {
          const to = Math.min(end, at + this.#left);
          if (this.#payload === NONE && to - at === this.#left) {
            this.#state = "head";
            this.#sink.onFrame(this.#type, this.#flags, this.#streamId, chunk.subarray(at, to));
          } else {
            if (to === at) return at;
            this.#collectPayload(chunk, at, to);
          }
          at = to;
          break;
        }
        case "padLength":
          if (at === end) return at;
          this.#padding = chunk[at++] ?? 0;
          this.#left -= 1 + this.#padding;
          if (this.#left < 0) {
            throw new ConnectionError(Http2ErrorCode.protocolError, "DATA padding exceeds the frame");
          }
          this.#state = "data";
          break;
        case "padding": {
          const to = Math.min(end, at + this.#left);
          this.#left -= to - at;
          at = to;
          if (this.#left > 0) return at;
          this.#endData();
          break;
        }
        case "preface":
          if (at === end) return at;
          if (chunk[at++] !== PREFACE.charCodeAt(PREFACE.length - this.#left)) {
            throw new ConnectionError(Http2ErrorCode.protocolError, "invalid HTTP/2 connection preface");
          }
          this.#left--;
          if (this.#left === 0) this.#state = "head";
          break;
      }
    }
  }

  #expect(state: State, bytes: number): void {
    this.#state = state;
    this.#left = bytes;
  }

  #begin(bytes: Uint8Array, at: number): void {
    const length = ((bytes[at] ?? 0) << 16) | ((bytes[at + 1] ?? 0) << 8) | (bytes[at + 2] ?? 0);
    const type = bytes[at + 3] ?? 0;
    const flags = bytes[at + 4] ?? 0;
    const streamId =
      (((bytes[at + 5] ?? 0) & 0x7f) * 0x100_0000) |
      ((bytes[at + 6] ?? 0) << 16) |
      ((bytes[at + 7] ?? 0) << 8) |
      (bytes[at + 8] ?? 0);
    if (length > this.#frameBytesMax) {
      throw new ConnectionError(
        Http2ErrorCode.frameSizeError,
        `a frame of ${length} bytes is larger than allowed`,
      );
    }
    this.#type = type;
    this.#flags = flags;
    this.#streamId = streamId;
    this.#padding = 0;
    if (type !== FrameType.data) {
      this.#expect("payload", length);
      return;
    }
    this.#sink.onDataStart(streamId, length);
    if ((flags & FrameFlag.padded) === 0) this.#expect("data", length);
    else if (length > 0) this.#expect("padLength", length);
    else throw new ConnectionError(Http2ErrorCode.frameSizeError, "a padded DATA frame is empty");
  }

  #collectHead(chunk: Uint8Array, from: number): number {
    const to = Math.min(chunk.length, from + FRAME_HEADER_BYTES - this.#headBytes);
    this.#head.set(chunk.subarray(from, to), this.#headBytes);
    this.#headBytes += to - from;
    if (this.#headBytes === FRAME_HEADER_BYTES) {
      this.#headBytes = 0;
      this.#begin(this.#head, 0);
    }
    return to;
  }

  #collectPayload(chunk: Uint8Array, from: number, to: number): void {
    if (this.#payload === NONE) this.#payload = new Uint8Array(this.#left);
    this.#payload.set(chunk.subarray(from, to), this.#payload.length - this.#left);
    this.#left -= to - from;
    if (this.#left > 0) return;
    const whole = this.#payload;
    this.#payload = NONE;
    this.#state = "head";
    this.#sink.onFrame(this.#type, this.#flags, this.#streamId, whole);
  }

  #endData(): void {
    this.#state = "head";
    this.#sink.onDataEnd((this.#flags & FrameFlag.endStream) !== 0);
  }
}

const NONE: Uint8Array = new Uint8Array(0);

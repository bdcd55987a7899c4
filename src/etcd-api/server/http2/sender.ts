/**
 * Schedules a connection's outgoing frames. Control frames are written at once. Data is queued per stream and sent
 * round-robin, as the flow-control windows and the socket allow. Source: RFC 9113 §5.2, §6.9.
 */

import type { Writable } from "node:stream";
import { type EncodedMessage, Pieces } from "#etcd-api/proto/pieces.ts";
import { PREFIX_BYTES } from "../message-reader.ts";
import { HpackEncoder } from "./hpack-encoder.ts";
import {
  FRAME_BYTES_MAX,
  FrameFlag,
  FrameType,
  Http2ErrorCode,
  INITIAL_WINDOW,
  WINDOW_MAX,
} from "./http2.ts";
import { WriteBuffer } from "./write-buffer.ts";

/** While the socket buffers this many bytes, further data stays in the stream queues. */
const SOCKET_BYTES_MAX = 524_288;
/** Larger frames would only make the streams wait longer for each other. */
const DATA_FRAME_BYTES_MAX = 65_536;
/** The approximate memory overhead of a queued item. */
const OVERHEAD_BYTES = 256;

/** A stream's sending side. */
export interface OutStream {
  readonly id: number;
  readonly out: OutState;
  /** Called when the stream's queue has become shorter. */
  handleDrain(): void;
  /** Called when END_STREAM has been written. */
  handleEndSent(): void;
}

export class OutState {
  /** The used part of the stream's window: bytes sent minus window updates. */
  used = 0;
  /** Headers to send before the queue. */
  headers: readonly string[] | undefined;
  readonly queue: Uint8Array[] = [];
  /** The offset of the first unsent byte in `queue[0]`. */
  from = 0;
  queuedBytes = 0;
  /** The memory that the queue uses. */
  costBytes = 0;
  /** The trailers or the empty DATA frame to send after the queue. */
  end: readonly string[] | "empty" | undefined;
  /** Further writes are ignored. */
  isOver = false;
}

export class Sender {
  readonly output = new WriteBuffer();
  readonly encoder = new HpackEncoder();
  /** Whether headers or data have been sent since the client's last ping. */
  hasSentSincePing = false;
  #initialWindow = INITIAL_WINDOW;
  #frameBytesMax = FRAME_BYTES_MAX;
  #window = INITIAL_WINDOW;
  /** Streams with pending output, in round-robin order. */
  readonly #waiting = new Set<OutStream>();
  readonly #socket: Writable;
  #queuedBytes = 0;

  constructor(socket: Writable) {
    this.#socket = socket;
  }

  /** The queued bytes of all streams, including overhead. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Whether data must wait until the socket has finished its write. */
  get isCongested(): boolean {
    return this.#socket.writableLength + this.output.pendingBytes >= SOCKET_BYTES_MAX;
  }

  /**
   * Sends a stream's headers, or queues them if the socket is congested.
   * @param headers Alternating names and values. A frozen list counts as a constant, and its encoding is cached.
   */
  sendHeaders(stream: OutStream, headers: readonly string[]): void {
    if (stream.out.isOver) return;
    if (this.isCongested) {
      stream.out.headers = headers;
      this.#wait(stream, OVERHEAD_BYTES);
    } else this.#writeHeaders(stream.id, headers, 0);
  }

  /**
   * Sends or queues a gRPC message with its prefix.
   * @param flag 1 if the message is compressed.
   * @param message Must not change until it has been sent.
   */
  sendMessage(stream: OutStream, flag: number, message: EncodedMessage): void {
    const { out, id } = stream;
    if (out.isOver) return;
    const { length } = message;
    const bytes = PREFIX_BYTES + length;
    const isWhole = !(message instanceof Pieces);
    const fits =
      bytes <= this.#frameBytesMax && bytes <= this.#window && bytes <= this.#initialWindow - out.used;
    if (isWhole && fits && out.queuedBytes === 0 && out.headers === undefined && !this.isCongested) {
      this.hasSentSincePing = true;
      this.#window -= bytes;
      out.used += bytes;
      this.output.writeFrameHeader(FrameType.data, 0, id, bytes);
      this.output.writeUint8(flag);
      this.output.writeUint32(length);
      this.output.writeBytes(message);
    } else {
      this.#queue(stream, buildMessagePrefix(flag, length));
      for (const piece of isWhole ? [unpin(message)] : message.list) this.#queue(stream, piece);
    }
  }

  /** Queues raw data. `bytes` must not change until they have been sent. */
  sendData(stream: OutStream, bytes: Uint8Array): void {
    if (!stream.out.isOver) this.#queue(stream, unpin(bytes));
  }

  /** Ends the stream after its queued output. */
  end(stream: OutStream, trailers: readonly string[] | "empty"): void {
    const { out } = stream;
    if (out.isOver) return;
    out.isOver = true;
    if (out.queuedBytes === 0 && out.headers === undefined && !this.isCongested) {
      this.#writeEnd(stream.id, trailers);
      stream.handleEndSent();
      return;
    }
    out.end = trailers;
    this.#wait(stream, OVERHEAD_BYTES);
  }

  /** Drops the queued output of a stream that has closed. */
  forget(stream: OutStream): void {
    const { out } = stream;
    out.isOver = true;
    this.#waiting.delete(stream);
    this.#queuedBytes -= getOverheadBytes(out) + out.costBytes;
    out.costBytes = 0;
    out.queue.length = 0;
    out.queuedBytes = 0;
    out.headers = undefined;
    out.end = undefined;
  }

  /** Sends what the windows and the socket allow. */
  pump(): void {
    for (const stream of this.#waiting) {
      if (this.isCongested) return;
      const { out } = stream;
      const queued = out.queuedBytes;
      // The connection's window is exhausted, so the stream's own window does not help.
      if (queued > 0 && this.#window <= 0) return;
      this.#waiting.delete(stream);
      if (out.headers !== undefined) {
        this.#writeHeaders(stream.id, out.headers, 0);
        out.headers = undefined;
        this.#queuedBytes -= OVERHEAD_BYTES;
      }
      if (queued > 0) {
        const sent = this.#sendSome(stream);
        // A stream whose own window is exhausted is added again by its next window update.
        if (out.queuedBytes > 0 && (sent > 0 || this.#window <= 0)) this.#waiting.add(stream);
        if (sent > 0) stream.handleDrain();
      }
      if (out.queuedBytes === 0 && out.end !== undefined) {
        const { end } = out;
        out.end = undefined;
        this.#queuedBytes -= OVERHEAD_BYTES;
        this.#writeEnd(stream.id, end);
        stream.handleEndSent();
      }
    }
  }

  /** Whether `pump` may be able to send more. */
  get canPump(): boolean {
    return this.#waiting.size > 0 && this.#window > 0 && !this.isCongested;
  }

  resetStream(streamId: number, code: Http2ErrorCode): void {
    this.output.writeFrameHeader(FrameType.rstStream, 0, streamId, 4);
    this.output.writeUint32(code);
  }

  sendSettings(values: readonly (readonly [setting: number, value: number])[]): void {
    this.output.writeFrameHeader(FrameType.settings, 0, 0, values.length * 6);
    for (const [setting, value] of values) {
      this.output.writeUint16(setting);
      this.output.writeUint32(value);
    }
  }

  acknowledgeSettings(): void {
    this.output.writeFrameHeader(FrameType.settings, FrameFlag.ack, 0, 0);
  }

  /** @param data Eight bytes. */
  sendPing(data: Uint8Array, isAck: boolean): void {
    this.output.writeFrameHeader(FrameType.ping, isAck ? FrameFlag.ack : 0, 0, data.length);
    this.output.writeBytes(data);
  }

  sendWindowUpdate(streamId: number, bytes: number): void {
    this.output.writeFrameHeader(FrameType.windowUpdate, 0, streamId, 4);
    this.output.writeUint32(bytes);
  }

  sendGoAway(lastStreamId: number, code: Http2ErrorCode, text: Uint8Array): void {
    this.output.writeFrameHeader(FrameType.goAway, 0, 0, 8 + text.length);
    this.output.writeUint32(lastStreamId);
    this.output.writeUint32(code);
    this.output.writeBytes(text);
  }

  /**
   * Applies SETTINGS_INITIAL_WINDOW_SIZE.
   * @param streams All open streams, because the setting changes the window of each.
   */
  setInitialWindow(bytes: number, streams: Iterable<OutStream>): void {
    this.#initialWindow = bytes;
    for (const stream of streams) if (stream.out.queuedBytes > 0) this.#waiting.add(stream);
  }

  setFrameBytesMax(bytes: number): void {
    this.#frameBytesMax = Math.min(bytes, DATA_FRAME_BYTES_MAX);
  }

  /** Applies a WINDOW_UPDATE to the connection. @returns false if the window overflows. */
  widen(bytes: number): boolean {
    this.#window += bytes;
    return this.#window <= WINDOW_MAX;
  }

  /** Applies a WINDOW_UPDATE to a stream. @returns false if the window overflows. */
  widenStream(stream: OutStream, bytes: number): boolean {
    const { out } = stream;
    out.used -= bytes;
    if (out.queuedBytes > 0) this.#waiting.add(stream);
    return this.#initialWindow - out.used <= WINDOW_MAX;
  }

  #queue(stream: OutStream, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    stream.out.queue.push(bytes);
    stream.out.queuedBytes += bytes.length;
    stream.out.costBytes += getMemoryCost(bytes);
    this.#wait(stream, getMemoryCost(bytes));
  }

  #wait(stream: OutStream, bytes: number): void {
    this.#queuedBytes += bytes;
    this.#waiting.add(stream);
  }

  /** Sends at most one DATA frame. @returns the size of its payload. */
  #sendSome({ id, out }: OutStream): number {
    const bytes = Math.min(
      out.queuedBytes,
      this.#window,
      this.#initialWindow - out.used,
      this.#frameBytesMax,
    );
    if (bytes <= 0) return 0;
    this.hasSentSincePing = true;
    this.output.writeFrameHeader(FrameType.data, 0, id, bytes);
    let left = bytes;
    let done = 0;
    for (const first of out.queue) {
      const piece = first.subarray(out.from, out.from + left);
      this.output.writeBytes(piece);
      left -= piece.length;
      out.from += piece.length;
      if (out.from < first.length) break;
      out.from = 0;
      this.#queuedBytes -= getMemoryCost(first);
      out.costBytes -= getMemoryCost(first);
      done++;
      if (left === 0) break;
    }
    out.queue.splice(0, done);
    this.#window -= bytes;
    out.used += bytes;
    out.queuedBytes -= bytes;
    return bytes;
  }

  #writeEnd(streamId: number, end: readonly string[] | "empty"): void {
    if (end === "empty") this.output.writeFrameHeader(FrameType.data, FrameFlag.endStream, streamId, 0);
    else this.#writeHeaders(streamId, end, FrameFlag.endStream);
  }

  #writeHeaders(streamId: number, headers: readonly string[], flags: number): void {
    this.hasSentSincePing = true;
    const block = Object.isFrozen(headers)
      ? this.encoder.encodeConstant(headers)
      : this.encoder.encode(headers);
    const { length } = block;
    if (length <= this.#frameBytesMax) {
      this.output.writeFrameHeader(FrameType.headers, flags | FrameFlag.endHeaders, streamId, length);
      this.output.writeBytes(block);
      return;
    }
    let type: number = FrameType.headers;
    for (let at = 0; at < length; at += this.#frameBytesMax) {
      const piece = block.subarray(at, at + this.#frameBytesMax);
      const isLast = at + piece.length === length;
      const flagsHere = (type === FrameType.headers ? flags : 0) | (isLast ? FrameFlag.endHeaders : 0);
      this.output.writeFrameHeader(type, flagsHere, streamId, piece.length);
      this.output.writeBytes(piece);
      type = FrameType.continuation;
    }
  }
}

/** The five bytes before a gRPC message. @param flag 1 if the message is compressed. */
export const buildMessagePrefix = (flag: number, length: number): Uint8Array =>
  Uint8Array.of(flag, length >>> 24, length >>> 16, length >>> 8, length);

/** Copies a small view, because it would keep a whole block of a buffer pool alive while it waits for the client. */
function unpin(bytes: Uint8Array): Uint8Array {
  return bytes.length * 2 < bytes.buffer.byteLength ? new Uint8Array(bytes) : bytes;
}

/** A piece stays in memory until its last byte has been sent. */
function getMemoryCost(piece: Uint8Array): number {
  return piece.length + OVERHEAD_BYTES;
}

function getOverheadBytes(out: OutState): number {
  return (out.headers === undefined ? 0 : OVERHEAD_BYTES) + (out.end === undefined ? 0 : OVERHEAD_BYTES);
}

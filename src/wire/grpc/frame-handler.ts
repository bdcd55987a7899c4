/**
 * What the frames of a client mean. Breaking the protocol ends the stream, or throws and so ends the connection, as
 * RFC 9113 says for each.
 */
import { readSettings } from "./client-settings.ts";
import type { FloodGuard } from "./flood-guard.ts";
import type { FrameSink } from "./frame-reader.ts";
import { HeadCache } from "./head-cache.ts";
import { HeaderBlock } from "./header-block.ts";
import { ConnectionError, ErrorCode, Flag, FRAME_HEAD_BYTES, FrameType, INITIAL_WINDOW } from "./http2.ts";
import type { Keepalive } from "./keepalive.ts";
import type { RequestHead } from "./request-head.ts";
import type { Sender } from "./sender.ts";
import type { Stream } from "./stream.ts";
import type { StreamTable } from "./stream-table.ts";

/** What a client may send on a connection before it hears of us again. */
const CONNECTION_WINDOW = 4 * 1024 * 1024;
/** SETTINGS may make all streams be looked at. */
const SETTINGS_COST = 10;
const STREAMS_PER_COST = 100;
const RST_STREAM_BYTES: number = FRAME_HEAD_BYTES + 4;

/** The connection, as far as its frames concern it. */
export interface FrameContext {
  readonly sender: Sender;
  readonly streams: StreamTable;
  readonly guard: FloodGuard;
  readonly keepalive: Keepalive;
  readonly headerListBytesMax: number;
  /** When the bytes came that are being read. */
  readonly now: number;
  /** Begins what the headers ask for. @param head undefined: they were too many. */
  accept(id: number, head: RequestHead | undefined): Stream;
  /** It has ended; what waits of it is dropped. @param mayHear The client may go on sending. */
  remove(stream: Stream, mayHear: boolean): void;
  /** A ping of ours was answered. @returns false: it was none of ours. */
  pingAnswered(data: Uint8Array): boolean;
}

export class FrameHandler implements FrameSink {
  /** The client has said what it allows: its connection has begun. */
  hasSettings = false;
  readonly #context: FrameContext;
  readonly #heads: HeadCache;
  readonly #block = new HeaderBlock();
  /** Of the DATA frame that is being read; undefined: its bytes are for nobody. */
  #dataStream: Stream | undefined;
  #isDataEmpty = false;
  #receiveWindow = INITIAL_WINDOW;

  constructor(context: FrameContext) {
    this.#context = context;
    this.#heads = new HeadCache(context.headerListBytesMax);
  }

  /** All that came at once has been read. */
  settle(): void {
    this.#dataStream?.settle();
    if (this.#receiveWindow < CONNECTION_WINDOW / 2) this.restoreWindow();
  }

  restoreWindow(): void {
    this.#context.sender.windowUpdate(0, CONNECTION_WINDOW - this.#receiveWindow);
    this.#receiveWindow = CONNECTION_WINDOW;
  }

  dataBegins(streamId: number, length: number): void {
    this.#expectFrame(FrameType.data, 0);
    if (streamId === 0) throw failure("DATA on stream 0");
    this.#receiveWindow -= length;
    if (this.#receiveWindow < 0) {
      throw new ConnectionError(
        ErrorCode.flowControlError,
        "more DATA came than the connection's window allows",
      );
    }
    const stream = this.#context.streams.get(streamId);
    this.#dataStream = undefined;
    this.#isDataEmpty = length === 0;
    if (stream === undefined) this.#notOpen(streamId, "DATA");
    else if (stream.isRemoteEnded) this.#resetFor(stream, ErrorCode.streamClosed);
    else if (length > stream.receiveWindow) this.#resetFor(stream, ErrorCode.flowControlError);
    else {
      stream.receiveWindow -= length;
      this.#dataStream = stream;
    }
  }

  dataPiece(bytes: Uint8Array, from: number, to: number): void {
    const stream = this.#dataStream;
    if (stream === undefined || stream.isClosed) return;
    stream.bodyBytes += to - from;
    stream.received(bytes, from, to);
  }

  dataEnds(isLast: boolean): void {
    const stream = this.#dataStream;
    this.#dataStream = undefined;
    // Many clients end each of their calls with an empty frame: that one asks for something.
    if (this.#isDataEmpty && !(isLast && stream !== undefined)) this.#idleFrame();
    if (stream === undefined || stream.isClosed) return;
    if (isLast) this.#endBody(stream);
    else {
      stream.settle();
      stream.restoreWindow();
    }
  }

  frame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    this.#expectFrame(type, flags);
    switch (type) {
      case FrameType.headers:
        if (streamId === 0) throw failure("HEADERS on stream 0");
        this.#read(this.#block.begin(flags, streamId, payload));
        return;
      case FrameType.continuation:
        this.#read(this.#block.continue(flags, streamId, payload));
        return;
      case FrameType.rstStream:
        this.#rstStream(streamId, payload);
        return;
      case FrameType.settings:
        this.#settings(flags, streamId, payload);
        return;
      case FrameType.ping:
        this.#ping(flags, streamId, payload);
        return;
      case FrameType.windowUpdate:
        this.#windowUpdate(streamId, payload);
        return;
      case FrameType.pushPromise:
        throw failure("a client has nothing to promise");
      case FrameType.priority:
        if (streamId === 0) throw failure("PRIORITY on stream 0");
        expectBytes(payload, 5, "PRIORITY");
        this.#idleFrame();
        return;
      case FrameType.goAway:
        // The client opens no more streams, and closes when it has its answers.
        if (streamId !== 0) throw failure("GOAWAY on a stream");
        this.#idleFrame();
        return;
      default:
        this.#idleFrame();
    }
  }

  /** SETTINGS come first; between the frames of a header block comes nothing (RFC 9113 §3.4, §6.10). */
  #expectFrame(type: number, flags: number): void {
    if (!this.hasSettings && (type !== FrameType.settings || (flags & Flag.ack) !== 0)) {
      throw failure("the first frame is no SETTINGS");
    }
    if (this.#block.isOpen && type !== FrameType.continuation) {
      throw failure("a frame came in the middle of a header block");
    }
  }

  /** @param block undefined: it is not complete. */
  #read(block: Uint8Array | undefined): void {
    if (block === undefined) return;
    const { streamId, endsStream } = this.#block;
    const { streams } = this.#context;
    // Every block, wanted or not: the next one builds on it.
    const head = this.#heads.read(block);
    if (streamId > streams.lastId) {
      streams.lastId = streamId;
      this.#begin(streamId, head, endsStream);
      return;
    }
    const stream = streams.get(streamId);
    if (stream === undefined) this.#notOpen(streamId, "HEADERS");
    else if (stream.isRemoteEnded) this.#resetFor(stream, ErrorCode.streamClosed);
    // Trailers end the body, and that is all that they may do.
    else if (endsStream) this.#endBody(stream);
    else this.#resetFor(stream, ErrorCode.protocolError);
  }

  #begin(id: number, head: RequestHead | "malformed" | "tooLarge", endsStream: boolean): void {
    const { streams } = this.#context;
    if (id > streams.lastServedId) return;
    if (head === "malformed") this.#refuse(id, ErrorCode.protocolError);
    else if (streams.isFull) this.#refuse(id, ErrorCode.refusedStream);
    else {
      const stream = this.#context.accept(id, head === "tooLarge" ? undefined : head);
      streams.add(stream);
      stream.isRemoteEnded = endsStream;
      stream.begun();
      if (endsStream && !stream.isClosed) this.#endBody(stream);
    }
  }

  #endBody(stream: Stream): void {
    if (stream.contentLength !== undefined && stream.contentLength !== stream.bodyBytes) {
      this.#resetFor(stream, ErrorCode.protocolError);
      return;
    }
    stream.isRemoteEnded = true;
    stream.receivedAll();
  }

  #rstStream(streamId: number, payload: Uint8Array): void {
    expectBytes(payload, 4, "RST_STREAM");
    if (streamId === 0) throw failure("RST_STREAM on stream 0");
    const { streams, guard, now } = this.#context;
    const stream = streams.get(streamId);
    if (stream === undefined) {
      if (streamId > streams.lastId) throw failure("RST_STREAM of a stream that was never opened");
      this.#idleFrame();
      return;
    }
    guard.reset(now, stream.resetCost);
    this.#context.remove(stream, false);
    stream.lost();
  }

  #settings(flags: number, streamId: number, payload: Uint8Array): void {
    if (streamId !== 0) throw failure("SETTINGS on a stream");
    if ((flags & Flag.ack) !== 0) {
      expectBytes(payload, 0, "an acknowledgement of SETTINGS");
      this.#idleFrame();
      return;
    }
    this.hasSettings = true;
    const { sender, guard, streams, now } = this.#context;
    guard.idleFrame(now, SETTINGS_COST + streams.size / STREAMS_PER_COST);
    const { headerTableSize, initialWindowSize, maxFrameSize } = readSettings(payload);
    if (headerTableSize !== undefined) sender.encoder.limitTable(headerTableSize);
    if (maxFrameSize !== undefined) sender.setFrameBytesMax(maxFrameSize);
    if (initialWindowSize !== undefined) sender.setInitialWindow(initialWindowSize, streams.values());
    sender.acknowledgeSettings();
    guard.answered(FRAME_HEAD_BYTES);
  }

  #ping(flags: number, streamId: number, payload: Uint8Array): void {
    if (streamId !== 0) throw failure("PING on a stream");
    expectBytes(payload, 8, "PING");
    const { sender, guard, keepalive, streams, now } = this.#context;
    if ((flags & Flag.ack) !== 0) {
      if (!this.#context.pingAnswered(payload)) this.#idleFrame();
      return;
    }
    const isForgiven = sender.hasAnswered;
    sender.hasAnswered = false;
    if (!keepalive.clientPinged(now, streams.size > 0, isForgiven)) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "too_many_pings");
    }
    sender.ping(payload, true);
    guard.answered(FRAME_HEAD_BYTES + payload.length);
  }

  #windowUpdate(streamId: number, payload: Uint8Array): void {
    expectBytes(payload, 4, "WINDOW_UPDATE");
    const { sender, streams } = this.#context;
    const [b0 = 0, b1 = 0, b2 = 0, b3 = 0] = payload;
    const bytes = ((b0 & 0x7f) << 24) | (b1 << 16) | (b2 << 8) | b3;
    if (streamId === 0) {
      if (bytes === 0) throw failure("a WINDOW_UPDATE of 0");
      if (!sender.widen(bytes)) {
        throw new ConnectionError(ErrorCode.flowControlError, "the connection's window is too large");
      }
      return;
    }
    const stream = streams.get(streamId);
    if (stream === undefined) {
      if (streamId > streams.lastId) throw failure("WINDOW_UPDATE of a stream that was never opened");
      // It is mostly one that was just answered.
      return;
    }
    if (bytes === 0) this.#resetFor(stream, ErrorCode.protocolError);
    else if (!sender.widenStream(stream, bytes)) this.#resetFor(stream, ErrorCode.flowControlError);
  }

  /** A frame came of a stream that is not open. */
  #notOpen(streamId: number, what: "DATA" | "HEADERS"): void {
    const { streams } = this.#context;
    if (streamId > streams.lastId || streamId % 2 === 0) {
      throw failure(`${what} of a stream that was never opened`);
    }
    if (streams.isLingering(streamId)) return;
    if (what === "HEADERS") {
      throw new ConnectionError(ErrorCode.streamClosed, "HEADERS of a stream that has ended");
    }
    this.#refuse(streamId, ErrorCode.streamClosed);
  }

  /** The client has made a mistake on a stream. */
  #resetFor(stream: Stream, code: ErrorCode): void {
    const { guard, now } = this.#context;
    guard.reset(now, stream.resetCost);
    guard.answered(RST_STREAM_BYTES);
    stream.reset(code);
    stream.lost();
  }

  /** Resets what is no stream here. */
  #refuse(streamId: number, code: ErrorCode): void {
    const { guard, sender, streams, now } = this.#context;
    guard.reset(now);
    guard.answered(RST_STREAM_BYTES);
    sender.resetStream(streamId, code);
    streams.remember(streamId);
  }

  #idleFrame(): void {
    const { guard, now } = this.#context;
    guard.idleFrame(now);
  }
}

function expectBytes(payload: Uint8Array, bytes: number, what: string): void {
  if (payload.length !== bytes) {
    throw new ConnectionError(ErrorCode.frameSizeError, `${what} of ${payload.length} bytes`);
  }
}

function failure(message: string): ConnectionError {
  return new ConnectionError(ErrorCode.protocolError, message);
}

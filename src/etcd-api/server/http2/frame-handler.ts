/**
 * Interprets a client's frames. A protocol violation either resets the stream or throws and thereby closes the
 * connection, as RFC 9113 specifies.
 */

import type { RequestHead } from "../request-head.ts";
import { readSettings } from "./client-settings.ts";
import type { FloodGuard } from "./flood-guard.ts";
import type { FrameSink } from "./frame-reader.ts";
import { HeadCache } from "./head-cache.ts";
import { HeaderBlock } from "./header-block.ts";
import {
  ConnectionError,
  FRAME_HEADER_BYTES,
  FrameFlag,
  FrameType,
  Http2ErrorCode,
  INITIAL_WINDOW,
} from "./http2.ts";
import type { Keepalive } from "./keepalive.ts";
import type { Sender } from "./sender.ts";
import type { Stream } from "./stream.ts";
import type { StreamTable } from "./stream-table.ts";

/** The connection's receive window, in bytes. */
const CONNECTION_WINDOW = 4 * 1024 * 1024;
/** SETTINGS costs more than other idle frames, because it can cause a scan of all streams. */
const SETTINGS_COST = 10;
const STREAMS_PER_COST = 100;
const RST_STREAM_BYTES: number = FRAME_HEADER_BYTES + 4;

/** The parts of a connection that frame handling needs. */
export interface FrameContext {
  readonly sender: Sender;
  readonly streams: StreamTable;
  readonly guard: FloodGuard;
  readonly keepalive: Keepalive;
  readonly headerListBytesMax: number;
  /** The arrival time of the bytes being read. */
  readonly now: number;
  /** Creates the stream for a request. @param head undefined if the headers were too large. */
  accept(id: number, head: RequestHead | undefined): Stream;
  /** Closes a stream and drops its unsent output. @param mayStillReceive The client may send more frames on it. */
  remove(stream: Stream, mayStillReceive: boolean): void;
  /** Handles a ping acknowledgement. @returns false if the server did not send that ping. */
  handlePingAck(data: Uint8Array): boolean;
}

export class FrameHandler implements FrameSink {
  /** The client's first SETTINGS frame has arrived. */
  hasSettings = false;
  readonly #context: FrameContext;
  readonly #heads: HeadCache;
  readonly #block: HeaderBlock;
  /** The stream of the current DATA frame, or undefined if its bytes are discarded. */
  #dataStream: Stream | undefined;
  #isDataEmpty = false;
  #receiveWindow = INITIAL_WINDOW;

  constructor(context: FrameContext) {
    this.#context = context;
    // A block that is somewhat too large is still read, so that its client gets status 431.
    this.#block = new HeaderBlock(2 * context.headerListBytesMax);
    this.#heads = new HeadCache(context.headerListBytesMax);
  }

  /** The size of an unfinished header block. */
  get heldBytes(): number {
    return this.#block.heldBytes;
  }

  get pieceBytesMax(): number | undefined {
    return this.#dataStream?.pieceBytesMax;
  }

  /** Called after each chunk from the socket has been processed. */
  settle(): void {
    this.#dataStream?.settle();
    if (this.#receiveWindow < CONNECTION_WINDOW / 2) this.restoreWindow();
  }

  restoreWindow(): void {
    this.#context.sender.sendWindowUpdate(0, CONNECTION_WINDOW - this.#receiveWindow);
    this.#receiveWindow = CONNECTION_WINDOW;
  }

  onDataStart(streamId: number, length: number): void {
    this.#expectFrame(FrameType.data, 0);
    if (streamId === 0) throw protocolError("DATA on stream 0");
    this.#receiveWindow -= length;
    if (this.#receiveWindow < 0) {
      throw new ConnectionError(Http2ErrorCode.flowControlError, "DATA exceeds the connection's window");
    }
    const stream = this.#context.streams.get(streamId);
    this.#dataStream = undefined;
    this.#isDataEmpty = length === 0;
    if (stream === undefined) this.#handleUnopenedStream(streamId, "DATA");
    else if (stream.isRemoteEnded) this.#resetOpenStream(stream, Http2ErrorCode.streamClosed);
    else if (length > stream.receiveWindow) this.#resetOpenStream(stream, Http2ErrorCode.flowControlError);
    else {
      stream.receiveWindow -= length;
      this.#dataStream = stream;
    }
  }

  onData(bytes: Uint8Array, from: number, to: number): void {
    const stream = this.#dataStream;
    if (stream === undefined || stream.isClosed) return;
    stream.bodyBytes += to - from;
    // The bridge's server would read bytes beyond the declared length as another request.
    if (stream.contentLength !== undefined && stream.bodyBytes > stream.contentLength)
      this.#resetOpenStream(stream, Http2ErrorCode.protocolError);
    else stream.handleData(bytes, from, to);
  }

  onDataEnd(isLast: boolean): void {
    const stream = this.#dataStream;
    this.#dataStream = undefined;
    // Many clients end every call with an empty frame, which does not count as idle.
    if (this.#isDataEmpty && !(isLast && stream !== undefined)) this.#countIdleFrame();
    if (stream === undefined || stream.isClosed) return;
    if (isLast) this.#endBody(stream);
    else {
      stream.settle();
      stream.restoreWindow();
    }
  }

  onFrame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    this.#expectFrame(type, flags);
    switch (type) {
      case FrameType.headers:
        if (streamId === 0) throw protocolError("HEADERS on stream 0");
        this.#handleHeaders(this.#block.begin(flags, streamId, payload));
        return;
      case FrameType.continuation:
        this.#handleHeaders(this.#block.continue(flags, streamId, payload));
        return;
      case FrameType.rstStream:
        this.#handleRstStream(streamId, payload);
        return;
      case FrameType.settings:
        this.#handleSettings(flags, streamId, payload);
        return;
      case FrameType.ping:
        this.#handlePing(flags, streamId, payload);
        return;
      case FrameType.windowUpdate:
        this.#handleWindowUpdate(streamId, payload);
        return;
      case FrameType.pushPromise:
        throw protocolError("PUSH_PROMISE from a client");
      case FrameType.priority:
        if (streamId === 0) throw protocolError("PRIORITY on stream 0");
        expectBytes(payload, 5, "PRIORITY");
        this.#countIdleFrame();
        return;
      case FrameType.goAway:
        // The client opens no more streams, and closes the connection when it has its responses.
        if (streamId !== 0) throw protocolError("GOAWAY on a stream");
        this.#countIdleFrame();
        return;
      default:
        this.#countIdleFrame();
    }
  }

  /** SETTINGS must come first, and no frame may interrupt a header block (RFC 9113 §3.4, §6.10). */
  #expectFrame(type: number, flags: number): void {
    if (!this.hasSettings && (type !== FrameType.settings || (flags & FrameFlag.ack) !== 0)) {
      throw protocolError("the first frame is not SETTINGS");
    }
    if (this.#block.isOpen && type !== FrameType.continuation) {
      throw protocolError("a frame interrupted a header block");
    }
  }

  /** Handles a complete header block. `block` is undefined if more CONTINUATION frames follow. */
  #handleHeaders(block: Uint8Array | undefined): void {
    if (block === undefined) return;
    const { streamId, endsStream } = this.#block;
    const { streams } = this.#context;
    // Even an unwanted block must be decoded, because it can change the HPACK table.
    const head = this.#heads.read(block);
    if (streamId > streams.lastId) {
      streams.lastId = streamId;
      this.#begin(streamId, head, endsStream);
      return;
    }
    const stream = streams.get(streamId);
    if (stream === undefined) this.#handleUnopenedStream(streamId, "HEADERS");
    else if (stream.isRemoteEnded) this.#resetOpenStream(stream, Http2ErrorCode.streamClosed);
    // Trailers must end the stream. Their content is ignored.
    else if (endsStream) this.#endBody(stream);
    else this.#resetOpenStream(stream, Http2ErrorCode.protocolError);
  }

  #begin(id: number, head: RequestHead | "malformed" | "tooLarge", endsStream: boolean): void {
    const { streams } = this.#context;
    if (id > streams.lastServedId) return;
    if (head === "malformed") this.#rejectStream(id, Http2ErrorCode.protocolError);
    else if (!streams.admit()) this.#rejectStream(id, Http2ErrorCode.refusedStream);
    else {
      const stream = this.#context.accept(id, head === "tooLarge" ? undefined : head);
      streams.add(stream);
      stream.isRemoteEnded = endsStream;
      stream.handleOpen();
      if (endsStream && !stream.isClosed) this.#endBody(stream);
    }
  }

  #endBody(stream: Stream): void {
    if (stream.contentLength !== undefined && stream.contentLength !== stream.bodyBytes) {
      this.#resetOpenStream(stream, Http2ErrorCode.protocolError);
      return;
    }
    stream.isRemoteEnded = true;
    stream.handleEnd();
  }

  #handleRstStream(streamId: number, payload: Uint8Array): void {
    expectBytes(payload, 4, "RST_STREAM");
    if (streamId === 0) throw protocolError("RST_STREAM on stream 0");
    const { streams, guard, now } = this.#context;
    const stream = streams.get(streamId);
    if (stream === undefined) {
      if (streamId > streams.lastId) throw protocolError("RST_STREAM on a stream that was never opened");
      this.#countIdleFrame();
      return;
    }
    guard.countReset(now, stream.resetCost);
    this.#context.remove(stream, false);
    stream.handleAbort();
  }

  #handleSettings(flags: number, streamId: number, payload: Uint8Array): void {
    if (streamId !== 0) throw protocolError("SETTINGS on a stream");
    if ((flags & FrameFlag.ack) !== 0) {
      expectBytes(payload, 0, "an acknowledgement of SETTINGS");
      this.#countIdleFrame();
      return;
    }
    this.hasSettings = true;
    const { sender, guard, streams, now } = this.#context;
    guard.countIdleFrame(now, SETTINGS_COST + streams.size / STREAMS_PER_COST);
    const { headerTableSize, initialWindowSize, maxFrameSize } = readSettings(payload);
    if (headerTableSize !== undefined) sender.encoder.limitTable(headerTableSize);
    if (maxFrameSize !== undefined) sender.setFrameBytesMax(maxFrameSize);
    if (initialWindowSize !== undefined) sender.setInitialWindow(initialWindowSize, streams.values());
    sender.acknowledgeSettings();
    guard.countControlBytes(FRAME_HEADER_BYTES);
  }

  #handlePing(flags: number, streamId: number, payload: Uint8Array): void {
    if (streamId !== 0) throw protocolError("PING on a stream");
    expectBytes(payload, 8, "PING");
    const { sender, guard, keepalive, streams, now } = this.#context;
    if ((flags & FrameFlag.ack) !== 0) {
      if (!this.#context.handlePingAck(payload)) this.#countIdleFrame();
      return;
    }
    const hasSentSincePing = sender.hasSentSincePing;
    sender.hasSentSincePing = false;
    if (!keepalive.recordClientPing(now, streams.size > 0, hasSentSincePing)) {
      throw new ConnectionError(Http2ErrorCode.enhanceYourCalm, "too_many_pings");
    }
    sender.sendPing(payload, true);
    guard.countControlBytes(FRAME_HEADER_BYTES + payload.length);
  }

  #handleWindowUpdate(streamId: number, payload: Uint8Array): void {
    expectBytes(payload, 4, "WINDOW_UPDATE");
    const { sender, streams } = this.#context;
    const [b0 = 0, b1 = 0, b2 = 0, b3 = 0] = payload;
    const bytes = ((b0 & 0x7f) << 24) | (b1 << 16) | (b2 << 8) | b3;
    if (streamId === 0) {
      if (bytes === 0) throw protocolError("a WINDOW_UPDATE of 0");
      if (!sender.widen(bytes)) {
        throw new ConnectionError(Http2ErrorCode.flowControlError, "the connection's window is too large");
      }
      return;
    }
    const stream = streams.get(streamId);
    if (stream === undefined) {
      if (streamId > streams.lastId) throw protocolError("WINDOW_UPDATE on a stream that was never opened");
      // This is usually a stream that has just finished.
      return;
    }
    if (bytes === 0) this.#resetOpenStream(stream, Http2ErrorCode.protocolError);
    else if (!sender.widenStream(stream, bytes))
      this.#resetOpenStream(stream, Http2ErrorCode.flowControlError);
  }

  /** Handles a frame for a stream that is not open. */
  #handleUnopenedStream(streamId: number, frameName: "DATA" | "HEADERS"): void {
    const { streams } = this.#context;
    if (streamId > streams.lastId || streamId % 2 === 0) {
      throw protocolError(`${frameName} on a stream that was never opened`);
    }
    if (streams.isLingering(streamId)) return;
    if (frameName === "HEADERS") {
      throw new ConnectionError(Http2ErrorCode.streamClosed, "HEADERS on a stream that has ended");
    }
    this.#rejectStream(streamId, Http2ErrorCode.streamClosed);
  }

  /** Resets a stream on which the client violated the protocol. */
  #resetOpenStream(stream: Stream, code: Http2ErrorCode): void {
    const { guard, now } = this.#context;
    guard.countReset(now, stream.resetCost);
    guard.countControlBytes(RST_STREAM_BYTES);
    stream.reset(code);
    stream.handleAbort();
  }

  /** Resets a stream that is not in the table. */
  #rejectStream(streamId: number, code: Http2ErrorCode): void {
    const { guard, sender, streams, now } = this.#context;
    guard.countReset(now);
    guard.countControlBytes(RST_STREAM_BYTES);
    sender.resetStream(streamId, code);
    streams.remember(streamId);
  }

  #countIdleFrame(): void {
    const { guard, now } = this.#context;
    guard.countIdleFrame(now);
  }
}

function expectBytes(payload: Uint8Array, bytes: number, frameName: string): void {
  if (payload.length !== bytes) {
    throw new ConnectionError(Http2ErrorCode.frameSizeError, `${frameName} of ${payload.length} bytes`);
  }
}

function protocolError(message: string): ConnectionError {
  return new ConnectionError(Http2ErrorCode.protocolError, message);
}

/**
 * One gRPC call: an HTTP/2 stream that carries messages and ends with a status. Handlers see it as `ServerCall` and
 * `ServerStream`. Source: gRPC `doc/PROTOCOL-HTTP2.md`; grpc-go `server.go`, `rpc_util.go`.
 */

import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { Reservation, USUAL_BYTES } from "#lib/limits/reservation.ts";
import { getAddressLane } from "#lib/limits/scheduler.ts";
import { type EncodedMessage, joinPieces } from "../proto/pieces.ts";
import { Code, messageTooLarge, RPC_ERRORS, RpcError } from "../proto/rpc-error.ts";
import { CallContext } from "./call-context.ts";
import { type CallHost, describeUnknownMethod, type Expiring, type ServedMethod } from "./call-host.ts";
import { COMPRESSED_BYTES_MIN, compress, decompressMessage } from "./compression.ts";
import type { Http2Connection } from "./http2/connection.ts";
import { Http2ErrorCode, INITIAL_WINDOW } from "./http2/http2.ts";
import type { LongMessage } from "./http2/receive-budget.ts";
import { buildMessagePrefix } from "./http2/sender.ts";
import { MessageQueue } from "./message-queue.ts";
import { MessageReader, type MessageSink, PREFIX_BYTES } from "./message-reader.ts";
import { percentEncode } from "./percent-encode.ts";
import type { GrpcHead, RequestHead } from "./request-head.ts";
import { NO_ROOM } from "./run-with-reservation.ts";
import {
  type Method,
  type PartWriter,
  SECOND_MESSAGE,
  type ServerCall,
  type ServerStream,
} from "./service.ts";
import { toRpcStatus } from "./to-rpc-status.ts";

/**
 * High and low water marks for a stream's unsent bytes: `write` returns false at the first, `onDrain` fires at the
 * second.
 */
const WRITE_BYTES_MAX = 131_072;
const WRITE_BYTES_LOW = 32_768;
/** With at most this much unsent, a stream may write even if the room is full, so that leases are still renewed. */
const WRITE_BYTES_FREE = 256;
/** A write resets its stream if more than this is still unsent. */
const STREAM_BYTES_MAX = 64 * 1024 * 1024;
/** Frames are read in small pieces if they may hold thousands of messages, or expand a thousandfold with gzip. */
const PIECE_BYTES = 256;

const OPEN: readonly string[] = Object.freeze([":status", "200", "content-type", "application/grpc"]);
const OK: readonly string[] = Object.freeze(["grpc-status", "0"]);

export class GrpcCall
  extends CallContext
  implements ServerStream<Uint8Array, Uint8Array>, MessageSink, Expiring
{
  readonly reservation: Reservation | undefined;
  readonly #host: CallHost;
  readonly #reader = new MessageReader(this);
  #served: ServedMethod | undefined;
  #startedAt = 0;
  readonly #messages = new MessageQueue();
  #longMessage: LongMessage | undefined;
  /** The handler has been asked to stop writing, and waits for `onDrain`. */
  #wantsDrain = false;
  #isPaused = false;
  #isDelivering = false;
  /** Above 0 if the call was rejected because its client has too much waiting work. */
  #retrySeconds = 0;
  #isEndDelivered = false;
  /** The promise of a unary handler has not settled yet. */
  #isHandlerRunning = false;
  /** The call has a status or was reset, so further actions of its handler are ignored. */
  #isHandled = false;
  #hasSentHeaders = false;
  #isInParts = false;
  /** Pending compression, which later messages and the status must wait for. */
  #compressing: Promise<void> | undefined;
  #compressingBytes = 0;
  #onMessage: ((message: Uint8Array) => void) | undefined;
  #onEnd: (() => void) | undefined;
  #onDrain: (() => void) | undefined;

  constructor(connection: Http2Connection, id: number, head: RequestHead, grpc: GrpcHead, host: CallHost) {
    super(connection, id, head, grpc);
    this.#host = host;
    this.reservation = connection.account && new Reservation(connection.account);
  }

  get call(): ServerCall {
    return this;
  }

  handleOpen(): void {
    const { rejection, timeoutMs, encoding } = this.grpc;
    if (rejection !== undefined) {
      this.#sendStatus(rejection.code, rejection.message, rejection.httpStatus);
      return;
    }
    const served = this.#host.methods.get(this.path);
    if (served === undefined)
      this.#sendStatus(Code.unimplemented, describeUnknownMethod(this.#host, this.path));
    else if (encoding !== "" && !this.#host.encodings.includes(encoding)) {
      const text = `grpc: Decompressor is not installed for grpc-encoding ${JSON.stringify(encoding)}`;
      this.#sendStatus(Code.unimplemented, text);
    } else {
      this.#served = served;
      if (served.metrics !== undefined) {
        this.#startedAt = performance.now();
        served.metrics.started();
      }
      if (timeoutMs === 0) {
        this.expire();
        return;
      }
      this.#host.deadlines.add(this);
      const address = this.#host.forwardedFor?.(this);
      if (address !== undefined) this.lane = getAddressLane(address);
      this.connection.account?.renew(address);
      this.#retrySeconds = this.lane.checkBacklog();
      const { method } = served;
      if (method.type === "bidi_stream" || encoding === "gzip") this.pieceBytesMax = PIECE_BYTES;
      if (this.#retrySeconds > 0) this.fail(TOO_MUCH_WAITING);
      else if (method.type === "bidi_stream") this.#runGuarded(() => method.open(this));
    }
  }

  handleData(bytes: Uint8Array, from: number, to: number): void {
    if (this.#isHandled) return;
    this.#reader.read(bytes, from, to);
  }

  settle(): void {
    if (this.isClosed) return;
    this.#messages.unpin();
    const change = this.#reader.partialBytes + this.#messages.bytes - this.heldBytes;
    if (change > 0) this.hold(change);
    else if (change < 0) this.release(-change);
  }

  handlePrefix(length: number): boolean {
    const { receiveBytesMax } = this.#host;
    if (length > receiveBytesMax) {
      this.#failWithError(messageTooLarge(length, receiveBytesMax));
      return false;
    }
    // Bytes in the current frame need no window, so this may grant slightly more than necessary.
    const beyond = length - this.receiveWindow;
    if (beyond > 0 && PREFIX_BYTES + length > INITIAL_WINDOW / 2 && this.#longMessage === undefined)
      this.#longMessage = this.connection.budget.beginLong(length, () => this.widen(beyond));
    return true;
  }

  handleMessage(flag: number, bytes: Uint8Array): boolean {
    // A unary request stays in memory until its status is sent, so it keeps its reservation until then. Meanwhile,
    // further long messages wait at the client.
    if (this.#served?.method.type !== "unary") this.#endLong();
    let message: Uint8Array;
    try {
      message = decompressMessage(flag, bytes, this.grpc.encoding, this.#host.receiveBytesMax);
    } catch (error) {
      this.#failWithError(error);
      return false;
    }
    this.#served?.metrics?.received(message.length);
    if (this.#messages.length === 0 && this.#canDeliver && this.lane === this.connection.lane) {
      this.#deliver(message);
      return !this.#isHandled;
    }
    this.#messages.push(message);
    const type = this.#served?.method.type;
    if (this.#messages.length > 1 && (type === "unary" || type === "server_stream")) {
      this.fail(SECOND_MESSAGE);
    } else if (this.#canDeliver) this.#deliverLater();
    return !this.#isHandled;
  }

  handleEnd(): void {
    if (this.#isHandled) return;
    const method = this.#served?.method;
    if (method?.type === "unary" || method?.type === "server_stream") {
      if (this.#messages.length === 0 || this.#reader.partialBytes > 0) this.fail(UNEXPECTED_EOF);
      else if (this.lane === this.connection.lane) this.#invoke(method);
      else this.lane.runLater(() => this.#invoke(method));
      return;
    }
    if (this.#reader.partialBytes > 0) this.#failWithError(UNEXPECTED_EOF);
    else this.#deliverAll();
  }

  handleAbort(): void {
    if (this.#isHandled) return;
    this.#markHandled(Code.canceled);
    this.#abort(RPC_ERRORS.canceled);
  }

  expire(): void {
    if (this.#isHandled) return;
    // The status does not wait for pending compression.
    this.#compressing = undefined;
    this.fail(RPC_ERRORS.deadlineExceeded);
    this.#abort(RPC_ERRORS.deadlineExceeded);
  }

  handleDrain(): void {
    if (!this.#wantsDrain || this.out.queuedBytes + this.#compressingBytes > WRITE_BYTES_LOW) return;
    this.#wantsDrain = false;
    const listener = this.#onDrain;
    if (listener !== undefined) this.#runGuarded(listener);
  }

  handleClose(): void {
    this.#reader.stop();
    this.#endLong();
    this.#messages.clear();
    this.reservation?.release();
    this.#host.deadlines.delete(this);
    if (this.#isHandlerRunning) this.connection.streams.abandon(1);
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#onMessage = listener;
    this.#deliverAll();
  }

  onEnd(listener: () => void): void {
    this.#onEnd = listener;
    this.#deliverAll();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#deliverAll();
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  write(message: Uint8Array): boolean {
    return this.writeEncoded(message);
  }

  get unsentBytes(): number {
    return this.out.queuedBytes + this.#compressingBytes;
  }

  writeEncoded(message: EncodedMessage): boolean {
    const { out, connection } = this;
    if (this.#isHandled) return true;
    if (out.queuedBytes > STREAM_BYTES_MAX || connection.socket.destroyed) {
      this.#resetSlowReader();
      return true;
    }
    this.#send(message);
    this.reservation?.recordWrite(message.length);
    connection.scheduleFlush();
    const { unsentBytes } = this;
    if (unsentBytes <= WRITE_BYTES_FREE) return true;
    if (unsentBytes < WRITE_BYTES_MAX) return this.checkRoom(USUAL_BYTES);
    this.#wantsDrain = true;
    return false;
  }

  checkRoom(bytes: number): boolean {
    if (this.isClosed || this.reservation?.checkRoom(bytes, () => this.handleDrain()) !== false) return true;
    this.#wantsDrain = true;
    return false;
  }

  /**
   * Starts a message of `length` bytes that is written in parts. It is not compressed, because the compressed length
   * would not be known in advance.
   */
  startParts(length: number): PartWriter {
    const { connection } = this;
    this.#isInParts = true;
    this.#served?.metrics?.sent(length);
    this.#sendHeaders();
    connection.sender.sendData(this, buildMessagePrefix(0, length));
    this.onCancel(() => this.#onDrain?.());
    return (part) =>
      new Promise((resolve) => {
        connection.sender.sendData(this, part);
        connection.scheduleFlush();
        this.#onDrain = resolve;
        this.#wantsDrain = this.out.queuedBytes >= WRITE_BYTES_MAX;
        if (!this.#wantsDrain || this.isCanceled) resolve();
      });
  }

  #sendHeaders(): void {
    if (this.#hasSentHeaders || this.#isHandled) return;
    this.#hasSentHeaders = true;
    const { contentType } = this.grpc;
    const { sender } = this.connection;
    if (contentType === "application/grpc" && !this.#compresses) {
      sender.sendHeaders(this, OPEN);
    } else {
      const encoding = this.#compresses ? ["grpc-encoding", "gzip"] : [];
      sender.sendHeaders(this, [":status", "200", "content-type", contentType, ...encoding]);
    }
    this.connection.scheduleFlush();
  }

  end(): void {
    this.#sendStatus(Code.ok, "");
  }

  fail(error: RpcError): void {
    this.#sendStatus(error.code, error.message);
  }

  get #compresses(): boolean {
    return this.grpc.encoding === "gzip" && this.grpc.acceptsGzip;
  }

  get #canDeliver(): boolean {
    return this.#onMessage !== undefined && !this.#isPaused && !this.#isDelivering;
  }

  /** Calls the handler of a method that takes a single request message. */
  #invoke(method: Exclude<Method, { type: "bidi_stream" }>): void {
    if (this.#isHandled) return;
    const message = this.#messages.shift() ?? EMPTY_BYTES;
    this.settle();
    if (method.type === "server_stream") {
      // A closure over `message` would share it with the closures below, which last as long as a unary call waits.
      this.#runGuarded(method.open.bind(method, message, this));
      return;
    }
    let response: EncodedMessage | Promise<EncodedMessage>;
    try {
      response = method.handle(message, this);
    } catch (error) {
      this.#failWithError(error);
      return;
    }
    if (!(response instanceof Promise)) {
      this.#respond(response);
      return;
    }
    this.#isHandlerRunning = true;
    const settle = (settled: EncodedMessage): void => {
      this.#markHandlerSettled();
      this.#runGuarded(() => this.#respond(settled));
    };
    response.then(settle, (error: unknown) => {
      this.#markHandlerSettled();
      this.#failWithError(error);
    });
  }

  #markHandlerSettled(): void {
    this.#isHandlerRunning = false;
    if (this.isClosed) this.connection.streams.abandon(-1);
  }

  #respond(message: EncodedMessage): void {
    if (this.#isHandled) return;
    if (this.#isInParts && message instanceof Uint8Array) this.connection.sender.sendData(this, message);
    else this.#send(message);
    this.end();
  }

  #send(message: EncodedMessage): void {
    this.#served?.metrics?.sent(message.length);
    this.#sendHeaders();
    const { sender } = this.connection;
    if (!this.#compresses || (message.length < COMPRESSED_BYTES_MIN && this.#compressing === undefined)) {
      sender.sendMessage(this, 0, message);
      return;
    }
    this.#compressingBytes += message.length;
    this.connection.compressingBytes += message.length;
    const sent = this.#sendCompressed(message, this.#compressing).then(() => {
      if (this.#compressing === sent) this.#compressing = undefined;
      return undefined;
    });
    this.#compressing = sent;
  }

  async #sendCompressed(message: EncodedMessage, before: Promise<void> | undefined): Promise<void> {
    const whole = await this.lane.runInSlices(joinPieces(message));
    const [packed] = await Promise.all([compress(whole), before]);
    this.#compressingBytes -= message.length;
    this.connection.compressingBytes -= message.length;
    this.connection.sender.sendMessage(this, 1, packed);
    this.connection.scheduleFlush();
    this.handleDrain();
  }

  #sendStatus(code: Code, message: string, httpStatus = "200"): void {
    if (this.#isHandled) return;
    this.#markHandled(code);
    this.reservation?.release();
    const compressing = this.#compressing;
    if (compressing === undefined) this.#writeStatus(code, message, httpStatus);
    else void compressing.then(() => this.#writeStatus(code, message, httpStatus));
  }

  #writeStatus(code: Code, message: string, httpStatus: string): void {
    const { sender } = this.connection;
    if (this.#hasSentHeaders && code === Code.ok) sender.end(this, OK);
    else {
      const trailers = this.#hasSentHeaders
        ? []
        : [":status", httpStatus, "content-type", this.grpc.contentType];
      trailers.push("grpc-status", String(code));
      if (message !== "") trailers.push("grpc-message", percentEncode(message));
      if (this.#retrySeconds > 0) trailers.push("grpc-retry-pushback-ms", String(this.#retrySeconds * 1000));
      sender.end(this, trailers);
    }
    // The rest of a partly received message is no longer needed.
    this.#reader.stop();
    this.#endLong();
    this.connection.scheduleFlush();
  }

  #markHandled(code: Code): void {
    this.#isHandled = true;
    const metrics = this.#served?.metrics;
    if (metrics !== undefined) metrics.handled(code, (performance.now() - this.#startedAt) / 1000);
  }

  #deliver(message: Uint8Array): void {
    const listener = this.#onMessage;
    if (listener === undefined) return;
    this.#isDelivering = true;
    this.#runGuarded(() => listener(message));
    this.#isDelivering = false;
  }

  /** Delivers queued messages until the handler pauses, and then the end of the stream. */
  #deliverAll(): void {
    if (this.#isDelivering) return;
    const hadMessages = this.#messages.length > 0;
    while (this.#messages.length > 0 && this.#canDeliver) {
      if (this.lane.takeTurn()) this.#deliver(this.#messages.shift() ?? EMPTY_BYTES);
      else this.#deliverLater();
    }
    if (hadMessages && !this.isClosed) {
      this.settle();
      this.restoreWindow();
    }
    const listener = this.#onEnd;
    const isEnd = this.isRemoteEnded && this.#messages.length === 0 && !this.#isPaused;
    if (!isEnd || this.#isEndDelivered || listener === undefined || this.isClosed) return;
    this.#isEndDelivered = true;
    this.#runGuarded(listener);
  }

  #deliverLater(): void {
    this.#isDelivering = true;
    this.lane.runLater(() => {
      this.#isDelivering = false;
      this.#deliverAll();
    });
  }

  #endLong(): void {
    const message = this.#longMessage;
    this.#longMessage = undefined;
    if (message !== undefined) this.connection.budget.endLong(message);
  }

  /** Runs a handler's callback. An exception fails the call. */
  #runGuarded(listener: () => void): void {
    try {
      listener();
    } catch (error) {
      this.#failWithError(error);
    }
  }

  #failWithError(error: unknown): void {
    const status = toRpcStatus(this.#host.logger, this.path, error);
    if (this.#isHandled) return;
    if (status === NO_ROOM) this.#retrySeconds = 1;
    this.fail(status);
    // Cancel a streaming call, so that its handler learns that it has ended and releases its resources.
    if (this.#served?.method.type !== "unary") this.cancel(status, this.#host.logger);
  }

  /** Resets the stream of a client that reads too slowly. */
  #resetSlowReader(): void {
    this.#markHandled(Code.resourceExhausted);
    this.reset(Http2ErrorCode.enhanceYourCalm);
    this.#abort(RPC_ERRORS.sendBufferFull);
  }

  #abort(reason: RpcError): void {
    this.out.isOver = true;
    this.cancel(reason, this.#host.logger);
  }
}

const TOO_MUCH_WAITING = new RpcError(Code.resourceExhausted, RPC_ERRORS.tooManyRequests.message);
const UNEXPECTED_EOF = new RpcError(Code.internal, "unexpected EOF");

/** The client's end of one gRPC call. Source: gRPC `doc/PROTOCOL-HTTP2.md`, `doc/http-grpc-status-mapping.md`. */

import { type ClientHttp2Stream, constants, type Http2Session, type IncomingHttpHeaders } from "node:http2";
import { unescape as percentDecode } from "node:querystring";
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { RefusedError } from "#lib/errors.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { decodeMessage, encodeMessage } from "../proto/codec.ts";
import { Code, messageTooLarge, RpcError } from "../proto/rpc-error.ts";
import type { RpcMethod } from "../proto/rpc-method.ts";
import { MessageReader, PREFIX_BYTES } from "../server/message-reader.ts";

interface StreamLimits {
  /** Infinity means no deadline. */
  readonly timeoutMs: number;
  readonly receiveBytesMax: number;
  readonly signal: AbortSignal | undefined;
  /** Aborts when the client closes. */
  readonly closed: AbortSignal;
}

/** The server has not processed the request, so any method may be retried. */
export class UnprocessedError extends RpcError {
  constructor(message: string) {
    super(Code.unavailable, message);
  }
}

// These texts are Go's, because etcdctl prints them.
export const DEADLINE_EXCEEDED = new RpcError(Code.deadlineExceeded, "context deadline exceeded");
export const CANCELED = new RpcError(Code.canceled, "context canceled");

const HTTP_CODES: Readonly<Record<number, Code>> = {
  400: Code.internal,
  401: Code.unauthenticated,
  403: Code.permissionDenied,
  404: Code.unimplemented,
  429: Code.unavailable,
  502: Code.unavailable,
  503: Code.unavailable,
  504: Code.unavailable,
};

const RESET_CODES: Readonly<Record<number, Code>> = {
  [constants.NGHTTP2_CANCEL]: Code.canceled,
  [constants.NGHTTP2_ENHANCE_YOUR_CALM]: Code.resourceExhausted,
  [constants.NGHTTP2_INADEQUATE_SECURITY]: Code.permissionDenied,
};

export class GrpcClientStream<I extends DescMessage, O extends DescMessage>
  implements AsyncIterable<MessageShape<O>, void, void>
{
  readonly #method: RpcMethod<I, O>;
  readonly #stream: ClientHttp2Stream;
  /** Kept because a destroyed stream forgets its session. */
  readonly #session: Http2Session | undefined;
  readonly #limits: StreamLimits;
  readonly #timer: IoTimeout | undefined;
  readonly #messages: Uint8Array[] = [];
  readonly #reader = new MessageReader({
    handlePrefix: (length) => this.#checkLength(length),
    handleMessage: (flag, bytes) => this.#onMessage(flag, bytes),
  });
  /** The status from the trailers, which can arrive before the last messages are read. */
  #status: RpcError | "ok" | undefined;
  /** Set when the call is over. */
  #outcome: RpcError | "ok" | undefined;
  #wakeReader: (() => void) | undefined;

  constructor(method: RpcMethod<I, O>, stream: ClientHttp2Stream, limits: StreamLimits) {
    this.#method = method;
    this.#stream = stream;
    this.#session = stream.session;
    this.#limits = limits;
    const onHeaders = (headers: IncomingHttpHeaders): void => this.#onHeaders(headers);
    const onEnd = (): void => this.#finish(this.#outcome ?? this.#getFinalStatus());
    stream.on("response", onHeaders).on("trailers", onHeaders);
    stream.on("data", (chunk: Buffer) => this.#reader.read(chunk, 0, chunk.length));
    stream.on("end", onEnd).on("error", onEnd).on("close", onEnd);
    limits.signal?.addEventListener("abort", this.cancel);
    if (limits.timeoutMs !== Number.POSITIVE_INFINITY)
      this.#timer = new IoTimeout(limits.timeoutMs, () => this.#finish(DEADLINE_EXCEEDED));
  }

  /** Sends a request. Has no effect after the call has ended. */
  write(request: MessageInitShape<I>): void {
    if (this.#stream.writable) this.#stream.write(frameMessage(encodeMessage(this.#method.input, request)));
  }

  /** Tells the server that no more requests follow. Responses can still arrive. */
  end(): void {
    this.#stream.end();
  }

  readonly cancel = (): void => this.#finish(CANCELED);

  /** Sends the encoded request of a unary call and returns the response. @throws RpcError */
  async exchange(request: Uint8Array): Promise<MessageShape<O>> {
    this.#stream.end(frameMessage(request));
    while (this.#outcome === undefined) await this.#waitForChange();
    if (this.#outcome !== "ok") throw this.#outcome;
    const [message] = this.#messages;
    if (message === undefined) throw new RpcError(Code.internal, "the server sent no response");
    return this.#decode(message);
  }

  /** Yields the responses with backpressure. Leaving the loop cancels the call. @throws RpcError */
  [Symbol.asyncIterator](): AsyncGenerator<MessageShape<O>, void, void> {
    return this.#read((message) => this.#decode(message));
  }

  /** Like iterating over the stream, but yields the responses exactly as the server has sent them. */
  readEncoded(): AsyncGenerator<Uint8Array, void, void> {
    return this.#read((message) => message);
  }

  async *#read<T>(convert: (message: Uint8Array) => T): AsyncGenerator<T, void, void> {
    try {
      while (this.#messages.length > 0 || this.#outcome === undefined) {
        if (this.#messages.length === 0) await this.#waitForChange();
        for (const message of this.#messages.splice(0)) yield convert(message);
      }
      if (this.#outcome !== "ok") throw this.#outcome;
    } finally {
      this.cancel();
    }
  }

  #waitForChange(): Promise<void> {
    this.#stream.resume();
    return new Promise((resolve) => {
      this.#wakeReader = resolve;
    });
  }

  #decode(message: Uint8Array): MessageShape<O> {
    try {
      return decodeMessage(this.#method.output, message);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      throw new RpcError(Code.internal, `grpc: failed to unmarshal the received message: ${error.message}`);
    }
  }

  #checkLength(length: number): boolean {
    const { receiveBytesMax } = this.#limits;
    if (length > receiveBytesMax) this.#finish(messageTooLarge(length, receiveBytesMax));
    return this.#outcome === undefined;
  }

  #onMessage(flag: number, bytes: Uint8Array): boolean {
    const isUnary = this.#method.methodKind === "unary";
    if (flag !== 0 || (isUnary && this.#messages.length > 0)) {
      const kind = flag === 0 ? "second" : "compressed";
      this.#finish(new RpcError(Code.internal, `the server sent an unexpected ${kind} response`));
      return false;
    }
    // Copy the message, because a view would keep the socket's whole read buffer alive for as long as the caller holds
    // it.
    this.#messages.push(bytes.length === bytes.buffer.byteLength ? bytes : Buffer.from(bytes));
    if (isUnary) return true;
    if (this.#status === undefined) this.#stream.pause();
    this.#wakeReader?.();
    return true;
  }

  #onHeaders(headers: IncomingHttpHeaders): void {
    const { "grpc-status": status, "grpc-message": text = "" } = headers;
    const httpStatus = Number(headers[":status"] ?? 200);
    if (status !== undefined) {
      this.#status = parseStatus(Number(status), String(text));
      // All data has arrived, so read it now. Node would drop the unread part if the connection closed.
      this.#stream.resume();
    } else if (httpStatus !== 200) {
      const message = `unexpected HTTP status code received from server: ${httpStatus}`;
      this.#finish(new RpcError(HTTP_CODES[httpStatus] ?? Code.unknown, message));
    }
  }

  #getFinalStatus(): RpcError | "ok" {
    const { rstCode, readableLength } = this.#stream;
    if (this.#status === "ok" && readableLength + this.#reader.partialBytes > 0)
      return new RpcError(Code.internal, "unexpected EOF");
    if (this.#status !== undefined) return this.#status;
    if (this.#limits.closed.aborted) return CANCELED;
    if (rstCode === constants.NGHTTP2_REFUSED_STREAM)
      return new UnprocessedError("the member accepts no more calls on this connection");
    if (this.#session?.destroyed) return new RpcError(Code.unavailable, "error reading from server: EOF");
    const message = `stream terminated by RST_STREAM with error code: ${rstCode}`;
    return new RpcError(RESET_CODES[rstCode] ?? Code.internal, message);
  }

  #finish(outcome: RpcError | "ok"): void {
    if (this.#outcome !== undefined) return;
    this.#outcome = outcome;
    this.#timer?.clear();
    this.#limits.signal?.removeEventListener("abort", this.cancel);
    this.#reader.stop();
    const stream = this.#stream;
    // Servers limit the rate of resets, so a call that the server has completed ends without one.
    if (!stream.readableEnded) stream.close(constants.NGHTTP2_CANCEL);
    else if (stream.writable) stream.end();
    // Node releases a stream only after its data has been read.
    stream.resume();
    this.#wakeReader?.();
  }
}

function frameMessage(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  framed[0] = 0;
  framed.writeUInt32BE(message.length, 1);
  framed.set(message, PREFIX_BYTES);
  return framed;
}

function parseStatus(status: number, text: string): RpcError | "ok" {
  if (status === Code.ok) return "ok";
  if (status === Code.deadlineExceeded) return DEADLINE_EXCEEDED;
  return new RpcError(
    Object.values(Code).find((code) => code === status) ?? Code.unknown,
    percentDecode(text),
  );
}

/**
 * A gRPC stream as JSON. The request body is a sequence of JSON values, and each response message is one line. Source:
 * grpc-gateway `runtime/handler.go` (ForwardResponseStream).
 */

import type { Readable, Writable } from "node:stream";
import type { DescMessage } from "@bufbuild/protobuf";
import type { Logger } from "pino";
import { type EncodedMessage, joinPieces } from "#etcd-api/proto/pieces.ts";
import { Code, messageTooLarge, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerStream } from "#etcd-api/server/service.ts";
import { toRpcStatus } from "#etcd-api/server/to-rpc-status.ts";
import { BodyBuffer } from "#lib/bytes/body-buffer.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { JsonError, type JsonSplitter } from "#node/api/http/json-splitter.ts";
import { type HeaderList, JSON_HEADERS } from "#node/api/http/response.ts";
import { GatewayCall, type GatewayCallOptions } from "./gateway-call.ts";
import type { GatewayDialect } from "./gateway-dialect.ts";
import { createRequestSplitter, encodeJsonRequest, UNEXPECTED_END } from "./json-request.ts";
import { isShortMessage } from "./json-response.ts";
import { JsonWriter } from "./json-writer.ts";

/** A slow client is disconnected when its stream has this many unsent bytes. */
const UNSENT_BYTES_MAX = 64 * 1024 * 1024;

/** The headers of a successful response, whether unary or streamed. */
export const RESULT_HEADERS: HeaderList = [...JSON_HEADERS, "Grpc-Metadata-Content-Type", "application/grpc"];

export interface GatewayStreamOptions extends GatewayCallOptions {
  readonly request: DescMessage;
  readonly response: DescMessage;
  readonly dialect: GatewayDialect;
  /** The size limit for one JSON value in the body. */
  readonly jsonBytesMax: number;
  /** Called whenever the input buffer has been emptied. */
  readonly onConsumed: () => void;
  /** Called once, before the first line is written. */
  readonly sendHead: (status: number, headers: HeaderList) => void;
  readonly logger: Logger;
}

export class GatewayStream implements ServerStream<Uint8Array, Uint8Array> {
  /** Pieces are copied at once. */
  readonly unsentBytes = 0;
  readonly call: GatewayCall;
  readonly #options: GatewayStreamOptions;
  readonly #body: Writable;
  readonly #writer: JsonWriter;
  readonly #incoming: Readable;
  readonly #splitter: JsonSplitter;
  /** The start of an incomplete value. */
  readonly #pieces = new BodyBuffer();
  /** Input that has not been scanned yet. */
  #rest: Uint8Array = EMPTY_BYTES;
  #hasHead = false;
  #hasMessages = false;
  #isEnded = false;
  #isEndReported = false;
  #isPaused = false;
  #isReading = false;
  #isParsing = false;
  #onMessage: ((message: Uint8Array) => void) | undefined;
  #onEnd: (() => void) | undefined;
  #onDrain: (() => void) | undefined;
  readonly #drained = (): void => this.guard(() => this.#onDrain?.());

  constructor(incoming: Readable, body: Writable, options: GatewayStreamOptions) {
    this.#options = options;
    this.#splitter = createRequestSplitter(options.jsonBytesMax);
    this.#incoming = incoming;
    this.#body = body;
    this.call = new GatewayCall(options, (error) => this.#sendError(error));
    this.#body.once("close", () => this.call.disconnect());
    this.#writer = new JsonWriter(body, { ...options, onDrain: this.#drained });
    incoming.pause();
    incoming.on("data", (chunk: Uint8Array) => {
      incoming.pause();
      this.#rest = chunk;
      this.#read();
    });
    incoming.on("end", () => {
      this.#isEnded = true;
      this.#read();
    });
    // Ignore read errors: the response's `close` event follows, and cancels the call.
    incoming.on("error", () => undefined);
  }

  onMessage(listener: (message: Uint8Array) => void): void {
    this.#onMessage = listener;
    this.#read();
  }

  onEnd(listener: () => void): void {
    this.#onEnd = listener;
    this.#read();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.#read();
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
  }

  checkRoom(bytes: number): boolean {
    return this.call.isFinished || this.call.reservation?.checkRoom(bytes, this.#drained) !== false;
  }

  write(message: Uint8Array): boolean {
    return this.writeEncoded(message);
  }

  writeEncoded(encoded: EncodedMessage): boolean {
    const message = runToEnd(joinPieces(encoded));
    const { call } = this;
    if (call.isFinished) return true;
    if (this.#writer.unsentBytes > UNSENT_BYTES_MAX) {
      call.abort(RPC_ERRORS.sendBufferFull);
      this.#body.destroy();
      return true;
    }
    call.metrics.sent(message.length);
    this.#hasMessages = true;
    this.#writeHead(200, RESULT_HEADERS);
    const hasRoom = this.guard(() => this.#writer.write(message, '{"result":', "}\n"));
    call.reservation?.recordWrite(message.length);
    return hasRoom ?? true;
  }

  end(): void {
    if (!this.call.finish(Code.ok)) return;
    this.#writeHead(200, []);
    this.#writer.end();
  }

  fail(error: RpcError): void {
    if (this.call.finish(error.code)) this.#sendError(error);
  }

  /** Runs part of a handler. An exception aborts the call. */
  guard<T>(run: () => T): T | undefined {
    try {
      return run();
    } catch (error) {
      this.call.abort(toRpcStatus(this.#options.logger, this.call.path, error));
      return undefined;
    }
  }

  #sendError(error: RpcError): void {
    this.#writeHead(this.#options.dialect.toErrorResponse(error).status, JSON_HEADERS);
    this.#writer.end(this.#options.dialect.formatErrorChunk(error));
  }

  #writeHead(status: number, headers: HeaderList): void {
    if (!this.#hasHead) this.#options.sendHead(status, headers);
    this.#hasHead = true;
  }

  get #mayRead(): boolean {
    return !this.#isPaused && !this.#isParsing && !this.call.isFinished;
  }

  /** Delivers the buffered messages unless the stream is paused, and then reads more input. */
  #read(): void {
    if (this.#isReading || this.#onMessage === undefined) return;
    this.#isReading = true;
    while (this.#mayRead && this.#rest.length > 0) {
      if (!this.call.lane.takeTurn()) {
        this.call.lane.runLater(() => {
          this.#isReading = false;
          this.#read();
        });
        return;
      }
      this.#readValue();
    }
    this.#isReading = false;
    if (!this.#mayRead) return;
    if (!this.#isEnded) this.#incoming.resume();
    else if (this.#pieces.length > 0) {
      if (this.#splitter.isIncomplete) this.#stopReading(UNEXPECTED_END);
      else this.#deliver(this.#pieces.take());
      this.#read();
    } else if (!this.#isEndReported && this.#onEnd !== undefined) {
      this.#isEndReported = true;
      this.guard(this.#onEnd);
    }
  }

  #readValue(): void {
    const rest = this.#rest;
    let end: number;
    try {
      end = this.#splitter.scan(rest);
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      this.#stopReading(new RpcError(Code.invalidArgument, error.message));
      return;
    }
    const piece = end === -1 ? rest : rest.subarray(0, end);
    // Even an empty view would keep the whole input.
    this.#rest = piece.length === rest.length ? EMPTY_BYTES : rest.subarray(piece.length);
    // The start of a value may have to wait for its end, and must not keep the values before it.
    this.#pieces.push(end === -1 && piece.byteOffset > 0 ? Buffer.from(piece) : piece);
    if (this.#pieces.length > this.#options.jsonBytesMax) {
      this.#stopReading(messageTooLarge(this.#pieces.length, this.#options.jsonBytesMax));
      return;
    }
    if (end === -1 && !this.#splitter.isBetweenValues) return;
    const value = this.#pieces.take();
    this.#options.onConsumed();
    if (end !== -1) this.#deliver(value);
  }

  #deliver(value: Uint8Array): void {
    const { request, dialect } = this.#options;
    const reject = (error: unknown): void =>
      this.#stopReading(toRpcStatus(this.#options.logger, this.call.path, error));
    const deliver = (message: Uint8Array): void => {
      this.call.metrics.received(message.length);
      this.#hasMessages = true;
      if (!this.call.isFinished) this.guard(() => this.#onMessage?.(message));
    };
    try {
      const steps = encodeJsonRequest(request, value, dialect);
      const message = isShortMessage(value) ? runToEnd(steps) : this.call.lane.runInSlices(steps);
      this.#isParsing = message instanceof Promise;
      if (!(message instanceof Promise)) deliver(message);
      else
        void message
          .then(deliver)
          .catch(reject)
          .finally(() => {
            this.#isParsing = false;
            this.#read();
          });
    } catch (error) {
      reject(error);
    }
  }

  /** Like etcd, ignores the rest of the body. Unlike etcd, reports the error if no message was exchanged yet. */
  #stopReading(error: RpcError): void {
    this.#rest = EMPTY_BYTES;
    this.#pieces.clear();
    this.#isEnded = true;
    this.#incoming.removeAllListeners("data");
    this.#incoming.resume();
    if (!this.#hasMessages) this.call.abort(error);
  }
}

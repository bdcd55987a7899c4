/**
 * A gRPC service is a table from path to method. Handlers see messages, while the transport handles frames, headers,
 * compression and flow control. Source: github.com/grpc/grpc `doc/PROTOCOL-HTTP2.md`.
 *
 * ```ts
 * const methods: Methods = new Map([
 *   ["/etcdserverpb.KV/Range", unary(decode, encode, (request, call) => range(request, call))],
 *   ["/etcdserverpb.Watch/Watch", bidiStream(decode, encode, (stream) => watch(stream))],
 * ]);
 * ```
 */

import { RefusedError } from "#lib/errors.ts";
import { type Reservation, USUAL_BYTES } from "#lib/limits/reservation.ts";
import type { Lane } from "#lib/limits/scheduler.ts";
import { type EncodedMessage, joinPieces } from "../proto/pieces.ts";
import { Code, RpcError } from "../proto/rpc-error.ts";
import type { MetadataName } from "./request-head.ts";
import { runWithReservation } from "./run-with-reservation.ts";

/** The context of a call, as its handler sees it. */
export interface ServerCall {
  /** `/package.Service/Method`. */
  readonly path: string;
  /** True after a reset, an expired deadline or a lost connection. A completed call is never cancelled. */
  readonly isCanceled: boolean;
  /** Aborts on cancellation, with the RpcError as its reason. It is created on first use; `onCancel` is cheaper. */
  readonly signal: AbortSignal;
  /** The client's address, such as `127.0.0.1:51234`. Empty for a Unix socket. */
  readonly remoteAddress: string;
  /** The queue for work on behalf of this call. */
  readonly lane: Lane;
  /** The scheme and authority that the client sent, unvalidated. Absent for a call that did not use HTTP/2. */
  readonly origin?: string;
  /** The common name of the client's certificate, if TLS has verified one. */
  readonly commonName: string | undefined;
  /** Returns the first value that the client sent under a lower-case name. */
  metadata(name: MetadataName): string | undefined;
  /** All values under a name, in the client's order. */
  metadataAll(name: MetadataName): readonly string[];
  /** Calls the listener once with the reason, immediately if the call is already cancelled. */
  onCancel(listener: (reason: RpcError) => void): void;
  /** Absent for a call outside the memory budget, such as one from inside the process. */
  readonly reservation?: Reservation | undefined;
  /** Starts a unary response of `length` bytes that is sent in parts. The handler returns the last part. */
  readonly startParts?: ((length: number) => PartWriter) | undefined;
}

/** Sends whole fields of a message. Resolves when the client has room for more, or the call is cancelled. */
export type PartWriter = (part: Uint8Array) => Promise<void>;

/**
 * The server's end of a stream. An exception from a listener ends the stream and cancels the call. An RpcError becomes
 * the status, and any other error becomes Internal. After the end, all methods do nothing.
 */
export interface ServerStream<Request, Response> {
  readonly call: ServerCall;
  /** Messages are queued within the stream's window until a listener is set. */
  onMessage(listener: (message: Request) => void): void;
  /** Fires when the client has half-closed the stream and all its messages have been delivered. */
  onEnd(listener: () => void): void;
  /** Stops delivery until `resume`. Messages are queued within the stream's window. */
  pause(): void;
  resume(): void;
  /**
   * @returns false if the next write should wait for `onDrain`. If the handler keeps writing regardless, the stream is
   *   eventually reset with `resourceExhausted`.
   */
  write(message: Response): boolean;
  /** Like `write` for an encoded message, so that an event for a thousand watchers is encoded once. */
  writeEncoded(message: EncodedMessage): boolean;
  /** How far back the stream may still refer to the `Pieces` that were written to it. */
  readonly unsentBytes: number;
  /** Whether a message of about this size may be built now. After false, `onDrain` fires when there is room. */
  checkRoom(bytes: number): boolean;
  /** Fires each time writing may continue after `write` returned false. */
  onDrain(listener: () => void): void;
  /** Sends the status OK after all written messages. */
  end(): void;
  /** Sends an error status after all written messages. */
  fail(error: RpcError): void;
}

/** A stream whose backpressure also covers a busy server. */
export interface PacedStream<Request, Response> extends ServerStream<Request, Response> {
  /** Without a size, it checks for an ordinary message. */
  checkRoom(bytes?: number): boolean;
  /** Like `checkRoom`, for a message that can also wait while the server is busy with other clients. */
  checkReady(): boolean;
}

/** A method may return its response synchronously, which is cheaper than a promise. */
export type UnaryMethod = {
  readonly type: "unary";
  readonly handle: (message: Uint8Array, call: ServerCall) => EncodedMessage | Promise<EncodedMessage>;
};
export type ServerStreamMethod = {
  readonly type: "server_stream";
  readonly open: (message: Uint8Array, stream: ServerStream<Uint8Array, Uint8Array>) => void;
};
export type DuplexMethod = {
  readonly type: "bidi_stream";
  readonly open: (stream: ServerStream<Uint8Array, Uint8Array>) => void;
};
export type Method = UnaryMethod | ServerStreamMethod | DuplexMethod;

/** Methods keyed by path, such as `/etcdserverpb.KV/Range`. */
export type Methods = ReadonlyMap<string, Method>;

/** `bytes` is a view of a socket buffer, so long-lived data should be copied. */
export type Decode<T> = (bytes: Uint8Array) => T;
export type Encode<T> = (message: T) => Uint8Array;

/**
 * A method with one response. Its handler runs when the client has room for the request and the response.
 * @param handler Fails the call by throwing or rejecting with an RpcError. Other errors are logged and become Internal.
 * @param estimate Returns the expected size of the response in bytes. The default is the size of the last one.
 */
export function unary<Request, Response>(
  decode: Decode<Request>,
  encode: (response: Response) => EncodedMessage,
  handler: (request: Request, call: ServerCall) => Response | Promise<Response>,
  estimate?: (request: Request) => number,
): UnaryMethod {
  let lastBytes = USUAL_BYTES;
  const encodeResponse = (response: Response, call: ServerCall): EncodedMessage => {
    if (call.reservation !== undefined && call.isCanceled) throw call.signal.reason;
    const bytes = encode(response);
    lastBytes = bytes.length;
    call.reservation?.settle(lastBytes);
    return bytes;
  };
  const run = (request: Request, call: ServerCall): EncodedMessage | Promise<EncodedMessage> => {
    const result = handler(request, call);
    return result instanceof Promise
      ? result.then((known) => encodeResponse(known, call))
      : encodeResponse(result, call);
  };
  const estimateBytes = (request: Request, length: number): number =>
    length + (estimate?.(request) ?? lastBytes);
  // This is defined out here, because a closure inside `handle` would be allocated for every call.
  const runLater = (
    request: Request,
    length: number,
    call: ServerCall,
  ): EncodedMessage | Promise<EncodedMessage> =>
    runWithReservation(
      call,
      () => estimateBytes(request, length),
      () => run(request, call),
      length,
    );
  return {
    type: "unary",
    handle(message, call) {
      const request = decodeOrFail(decode, message);
      const { length } = message;
      if (call.reservation?.take(estimateBytes(request, length)) !== false) return run(request, call);
      return runLater(request, length, call);
    },
  };
}

/** The `estimate` for a public method, where one client's large response must not make the next client wait. */
export const expectSmallResponse = (): number => USUAL_BYTES;

/** A method with one request and many responses. The stream's `onMessage` listener is never called. */
export function serverStream<Request, Response>(
  decode: Decode<Request>,
  encode: Encode<Response>,
  handler: (request: Request, stream: ServerStream<never, Response>) => void,
): ServerStreamMethod {
  return {
    type: "server_stream",
    open: (message, stream) =>
      handler(decodeOrFail(decode, message), new TypedStream(stream, rejectSecondMessage, encode)),
  };
}

/** A method with many requests and responses. Its handler runs as soon as the headers have arrived. */
export function bidiStream<Request, Response>(
  decode: Decode<Request>,
  encode: Encode<Response>,
  handler: (stream: PacedStream<Request, Response>) => void,
): DuplexMethod {
  return { type: "bidi_stream", open: (stream) => handler(new TypedStream(stream, decode, encode)) };
}

/** Decodes and encodes the messages of a byte stream. */
class TypedStream<Request, Response> implements PacedStream<Request, Response> {
  readonly call: ServerCall;
  readonly #bytes: ServerStream<Uint8Array, Uint8Array>;
  readonly #decode: Decode<Request>;
  readonly #encode: Encode<Response>;
  #onDrain: (() => void) | undefined;
  /** A turn that the stream has waited for stays valid, because the handler may need I/O before it can write. */
  #hasTurn = false;

  constructor(
    bytes: ServerStream<Uint8Array, Uint8Array>,
    decode: Decode<Request>,
    encode: Encode<Response>,
  ) {
    this.call = bytes.call;
    this.#bytes = bytes;
    this.#decode = decode;
    this.#encode = encode;
  }

  onMessage(listener: (message: Request) => void): void {
    this.#bytes.onMessage((message) => listener(decodeOrFail(this.#decode, message)));
  }

  onEnd(listener: () => void): void {
    this.#bytes.onEnd(listener);
  }

  pause(): void {
    this.#bytes.pause();
  }

  resume(): void {
    this.#bytes.resume();
  }

  write(message: Response): boolean {
    return this.#bytes.writeEncoded(this.#encode(message));
  }

  writeEncoded(message: EncodedMessage): boolean {
    return this.#bytes.writeEncoded(message);
  }

  get unsentBytes(): number {
    return this.#bytes.unsentBytes;
  }

  checkRoom(bytes = USUAL_BYTES): boolean {
    return this.#bytes.checkRoom(bytes);
  }

  checkReady(): boolean {
    if (!this.checkRoom()) return false;
    const { lane } = this.call;
    const hasTurn = this.#hasTurn || lane.takeTurn();
    this.#hasTurn = false;
    if (hasTurn) return true;
    lane.runLater(() => {
      this.#hasTurn = true;
      this.#onDrain?.();
    });
    return false;
  }

  onDrain(listener: () => void): void {
    this.#onDrain = listener;
    this.#bytes.onDrain(listener);
  }

  end(): void {
    this.#bytes.end();
  }

  fail(error: RpcError): void {
    this.#bytes.fail(error);
  }
}

/** Decodes a request. @throws RpcError with the text of grpc-go's `recv` if the message is malformed. */
export function decodeOrFail<T>(decode: Decode<T>, message: Uint8Array): T {
  try {
    return decode(message);
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    throw new RpcError(Code.internal, `grpc: error unmarshalling request: ${error.message}`);
  }
}

export const SECOND_MESSAGE: RpcError = new RpcError(
  Code.internal,
  "grpc: received a second message, but the method accepts only one",
);

function rejectSecondMessage(): never {
  throw SECOND_MESSAGE;
}

/** Waits for a method's response, and joins its pieces into one buffer in the caller's lane. */
export async function awaitWholeMessage(
  result: EncodedMessage | Promise<EncodedMessage>,
  call: ServerCall,
): Promise<Uint8Array> {
  const message = await result;
  return message instanceof Uint8Array ? message : call.lane.runInSlices(joinPieces(message));
}

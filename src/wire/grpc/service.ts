/**
 * What a gRPC service is to the transport: a table from path to method. Handlers see messages; frames, headers,
 * compression and flow control stay below. Source: github.com/grpc/grpc `doc/PROTOCOL-HTTP2.md`.
 *
 * ```ts
 * const methods: Methods = new Map([
 *   ["/etcdserverpb.KV/Range", unary(decodeRangeRequest, encodeRangeResponse, (request, call) => range(request, call))],
 *   ["/etcdserverpb.Watch/Watch", bidiStream(decodeWatchRequest, encodeWatchResponse, (stream) => watch(stream))],
 * ]);
 * ```
 */
import { RefusedError } from "../../lib/errors.ts";
import { Code, RpcError } from "../proto/rpc-error.ts";

/** What a handler may know and do besides its messages. */
export interface Call {
  /** `/package.Service/Method`. */
  readonly path: string;
  /** On the clock of `performance.now()`, in milliseconds; undefined: the client waits as long as it takes. */
  readonly deadline: number | undefined;
  /** True from when nobody waits for the answer any more: reset, deadline, lost connection; not once it is answered. */
  readonly isCanceled: boolean;
  /** Aborts when the call is cancelled, with the RpcError as its reason. Made when first asked for: `onCancel` is cheaper. */
  readonly signal: AbortSignal;
  /** Of the client: `127.0.0.1:51234`; empty for a socket file. */
  readonly remoteAddress: string;
  /** Of the client's certificate, where TLS has verified one; undefined otherwise. */
  readonly commonName: string | undefined;
  /** @param name In lower case. @returns the first value that the client sent under this name. */
  metadata(name: string): string | undefined;
  /** All values under a name, in the client's order. */
  metadataAll(name: string): readonly string[];
  /** The first value of a name that ends in `-bin`; undefined when there is none, or it is no base64. */
  metadataBytes(name: string): Uint8Array | undefined;
  /** Calls back once, with `canceled` or `deadlineExceeded`; at once where it has happened already. */
  onCancel(listener: (reason: RpcError) => void): void;
  /** Metadata ahead of the answer; no effect once that has begun. Of a name ending in `-bin`, the value is base64. */
  setHeader(name: string, value: string): void;
  /** Metadata after the answer, beside the status. */
  setTrailer(name: string, value: string): void;
  /** Absent where a call has its connection to itself, as in the JSON gateway. */
  readonly flow?: ResponseFlow;
}

/** Lets a handler delay a large response until the client has read the earlier responses on its connection. */
export interface ResponseFlow {
  /** After false, a stream's `onDrain` listener is called when there is room again. */
  checkRoom(): boolean;
  /** Builds a unary response as soon as there is room for it. Rejects if the call is cancelled first. */
  whenRoom<T>(build: () => T | Promise<T>): T | Promise<T>;
}

/**
 * The server's end of a stream. What a listener throws ends it: an RpcError with that status, anything else with
 * Internal. The call is then cancelled. All calls after the end of the stream are without effect.
 */
export interface ServerStream<Request, Response> {
  readonly call: Call;
  /** Messages wait for this (within the client's window), so it may be called late. */
  onMessage(listener: (message: Request) => void): void;
  /** The client has sent its last message, and all have been given to `onMessage`; it still listens. */
  onEnd(listener: () => void): void;
  /** No more messages until `resume`; those under way wait within the client's window. */
  pause(): void;
  resume(): void;
  /**
   * @returns false when enough waits already because the client reads slowly: the next write should wait for `onDrain`.
   * Who writes on and on all the same has the stream broken off with `resourceExhausted`.
   */
  write(message: Response): boolean;
  /** As `write`, of a message that is encoded already: one event for a thousand watchers is encoded once. */
  writeEncoded(message: Uint8Array): boolean;
  /** Calls back each time that writing may go on after a false. */
  onDrain(listener: () => void): void;
  /** Sends the headers now; otherwise they leave with the first message. */
  sendHeaders(): void;
  /** After all that was written: status OK. */
  end(): void;
  /** After all that was written: this status. */
  fail(error: RpcError): void;
}

/** As grpc-go's Prometheus metrics name them. */
export type MethodType = "unary" | "client_stream" | "server_stream" | "bidi_stream";

/** @returns the answer itself where it is known at once: that is cheaper than a promise. */
export type UnaryMethod = {
  readonly type: "unary";
  readonly answer: (message: Uint8Array, call: Call) => Uint8Array | Promise<Uint8Array>;
};
export type ServerStreamMethod = {
  readonly type: "server_stream";
  readonly open: (message: Uint8Array, stream: ServerStream<Uint8Array, Uint8Array>) => void;
};
export type DuplexMethod = {
  readonly type: "client_stream" | "bidi_stream";
  readonly open: (stream: ServerStream<Uint8Array, Uint8Array>) => void;
};
export type Method = UnaryMethod | ServerStreamMethod | DuplexMethod;

/** By path: `/etcdserverpb.KV/Range`. */
export type Methods = ReadonlyMap<string, Method>;

/** Given a view of what came from the socket: what is kept for long should be copied. */
export type Decode<T> = (bytes: Uint8Array) => T;
export type Encode<T> = (message: T) => Uint8Array;

/**
 * One message, one answer.
 * @param handler Throws RpcError, or rejects with one, to refuse. Anything else is logged and becomes Internal.
 */
export function unary<Request, Response>(
  decode: Decode<Request>,
  encode: Encode<Response>,
  handler: (request: Request, call: Call) => Response | Promise<Response>,
): UnaryMethod {
  return {
    type: "unary",
    answer(message, call) {
      const answer = handler(decoded(decode, message), call);
      return answer instanceof Promise ? answer.then(encode) : encode(answer);
    },
  };
}

/** One message, many answers. The stream is never paused, and its `onMessage` is never called. */
export function serverStream<Request, Response>(
  decode: Decode<Request>,
  encode: Encode<Response>,
  handler: (request: Request, stream: ServerStream<never, Response>) => void,
): ServerStreamMethod {
  return {
    type: "server_stream",
    open: (message, stream) =>
      handler(decoded(decode, message), new TypedStream(stream, decodesNothing, encode)),
  };
}

/** Many messages, one answer: `write` it, and `end`. */
export function clientStream<Request, Response>(
  decode: Decode<Request>,
  encode: Encode<Response>,
  handler: (stream: ServerStream<Request, Response>) => void,
): DuplexMethod {
  return { type: "client_stream", open: (stream) => handler(new TypedStream(stream, decode, encode)) };
}

/** Many messages, many answers. */
export function bidiStream<Request, Response>(
  decode: Decode<Request>,
  encode: Encode<Response>,
  handler: (stream: ServerStream<Request, Response>) => void,
): DuplexMethod {
  return { type: "bidi_stream", open: (stream) => handler(new TypedStream(stream, decode, encode)) };
}

/** A stream of bytes as one of messages. */
class TypedStream<Request, Response> implements ServerStream<Request, Response> {
  readonly call: Call;
  readonly #bytes: ServerStream<Uint8Array, Uint8Array>;
  readonly #decode: Decode<Request>;
  readonly #encode: Encode<Response>;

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
    this.#bytes.onMessage((message) => listener(decoded(this.#decode, message)));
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

  writeEncoded(message: Uint8Array): boolean {
    return this.#bytes.writeEncoded(message);
  }

  onDrain(listener: () => void): void {
    this.#bytes.onDrain(listener);
  }

  sendHeaders(): void {
    this.#bytes.sendHeaders();
  }

  end(): void {
    this.#bytes.end();
  }

  fail(error: RpcError): void {
    this.#bytes.fail(error);
  }
}

/** @throws RpcError as grpc-go's `recv`, where the bytes are no such message. */
function decoded<T>(decode: Decode<T>, message: Uint8Array): T {
  try {
    return decode(message);
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    throw new RpcError(Code.internal, `grpc: error unmarshalling request: ${error.message}`);
  }
}

function decodesNothing(): never {
  throw new RpcError(Code.internal, "grpc: a second message came where one is all there is");
}

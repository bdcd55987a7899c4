/** One gRPC call: messages both ways, and how it ended. Source: gRPC `doc/PROTOCOL-HTTP2.md`, `doc/http-grpc-status-mapping.md`. */
import {
  type ClientHttp2Stream,
  constants,
  type IncomingHttpHeaders,
  type IncomingHttpStatusHeader,
} from "node:http2";
import { timerMs } from "../../../lib/timer-ms.ts";
import { MessageReader, PREFIX_BYTES } from "../../../wire/grpc/message-reader.ts";
import { Code, RpcError } from "../../../wire/proto/rpc-error.ts";
import type { Rpc } from "./rpc.ts";

/** As etcd's client has it. */
const SEND_BYTES_MAX = 2 * 1024 * 1024;

type Received = IncomingHttpHeaders & IncomingHttpStatusHeader;

/** The member has not looked at the request: it may be sent again, whatever it is. */
export class UnseenError extends RpcError {}

export class Exchange<Q, R> implements AsyncIterable<R, void, void> {
  readonly #rpc: Rpc<Q, R>;
  readonly #stream: ClientHttp2Stream;
  /** Where the connection is gone, and the call with it: why. */
  readonly #loss: () => RpcError | undefined;
  /** Headers, and what came behind the messages. */
  #received: Received = {};
  #stopped: RpcError | undefined;

  constructor(
    rpc: Rpc<Q, R>,
    stream: ClientHttp2Stream,
    loss: () => RpcError | undefined,
    timeoutMs: number,
  ) {
    this.#rpc = rpc;
    this.#stream = stream;
    this.#loss = loss;
    const received = (headers: Received): void => {
      this.#received = { ...this.#received, ...headers };
    };
    stream.on("response", received).on("trailers", received);
    // Whoever reads is told; after a cancel nobody reads.
    stream.on("error", () => undefined);
    if (timeoutMs === Number.POSITIVE_INFINITY) return;
    const timer = setTimeout(() => this.#stop(deadlineExceeded()), timerMs(timeoutMs));
    stream.once("close", () => clearTimeout(timer));
  }

  /** @throws RpcError for what is too large. */
  write(request: Q): void {
    if (!this.#stream.writableEnded) this.#stream.write(this.#framed(request));
  }

  /** As the last one. @throws RpcError for what is too large. */
  end(request: Q): void {
    this.#stream.end(this.#framed(request));
  }

  cancel(): void {
    this.#stop(canceled());
  }

  /** When it is aborted, or at once if it has been. */
  cancelBy(signal: AbortSignal): void {
    if (signal.aborted) this.cancel();
    else signal.addEventListener("abort", () => this.cancel(), { once: true });
  }

  /** @throws RpcError with the member's code and text, or with why there is none. */
  async *[Symbol.asyncIterator](): AsyncGenerator<R, void, void> {
    for await (const message of this.#messages()) yield this.#rpc.decode(message);
  }

  #stop(why: RpcError): void {
    this.#stopped ??= why;
    this.#stream.close(constants.NGHTTP2_CANCEL);
  }

  #framed(request: Q): Buffer {
    const message = this.#rpc.encode(request);
    if (message.length > SEND_BYTES_MAX) {
      this.cancel();
      const sizes = `(${message.length} vs. ${SEND_BYTES_MAX})`;
      throw new RpcError(Code.resourceExhausted, `trying to send message larger than max ${sizes}`);
    }
    const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
    framed[0] = 0;
    framed.writeUInt32BE(message.length, 1);
    framed.set(message, PREFIX_BYTES);
    return framed;
  }

  async *#messages(): AsyncGenerator<Uint8Array, void, void> {
    let whole: Uint8Array[] = [];
    const reader = new MessageReader({
      begins: () => true,
      // Nothing is compressed for whoever does not ask for it.
      message: (_flag, bytes) => whole.push(bytes) > 0,
    });
    try {
      for await (const chunk of this.#stream as AsyncIterable<Buffer>) {
        reader.read(chunk, 0, chunk.length);
        const messages = whole;
        whole = [];
        yield* messages;
      }
    } catch (error) {
      throw this.#failure() ?? new RpcError(Code.internal, String(error), { cause: error });
    }
    const failure = this.#failure();
    if (failure !== undefined) throw failure;
  }

  /** @returns undefined for a call that has gone well. */
  #failure(): RpcError | undefined {
    const { "grpc-status": status, "grpc-message": text = "", ":status": httpStatus = 200 } = this.#received;
    if (this.#stopped !== undefined) return this.#stopped;
    if (status !== undefined) return failureOf(Number(status), String(text));
    const loss = this.#loss();
    if (loss !== undefined) return loss;
    if (httpStatus !== 200) {
      const message = `unexpected HTTP status code received from server: ${httpStatus}`;
      return new RpcError(HTTP_CODES[httpStatus] ?? Code.unknown, message);
    }
    const { rstCode } = this.#stream;
    if (rstCode === constants.NGHTTP2_REFUSED_STREAM)
      return new UnseenError(Code.unavailable, "the member takes no more calls on this connection");
    const message = `stream terminated by RST_STREAM with error code: ${rstCode}`;
    return new RpcError(RESET_CODES[rstCode] ?? Code.internal, message);
  }
}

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

function failureOf(status: number, text: string): RpcError | undefined {
  if (status === Code.ok) return undefined;
  if (status === Code.deadlineExceeded) return deadlineExceeded();
  const code = Object.values(Code).find((each) => each === status) ?? Code.unknown;
  return new RpcError(code, percentDecode(text));
}

/** Of UTF-8 (`grpc-message`). */
function percentDecode(text: string): string {
  const bytes = text.replaceAll(/%([0-9A-Fa-f]{2})/g, (_all, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return Buffer.from(bytes, "latin1").toString();
}

/** In the words of Go, which etcdctl prints. */
export function deadlineExceeded(): RpcError {
  return new RpcError(Code.deadlineExceeded, "context deadline exceeded");
}

export function canceled(): RpcError {
  return new RpcError(Code.canceled, "context canceled");
}

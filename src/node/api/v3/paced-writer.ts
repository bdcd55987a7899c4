/** Writes to a stream only as fast as the client reads. */

import type { EncodedMessage } from "#etcd-api/proto/pieces.ts";
import type { RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall, ServerStream } from "#etcd-api/server/service.ts";
import { toRpcStatus } from "#etcd-api/server/to-rpc-status.ts";
import { needsLeader } from "./call-checks.ts";
import type { V3Context } from "./context.ts";
import type { OpenStream } from "./open-streams.ts";

/** Runs `send`, and then ends the stream with its outcome. Never rejects. */
export async function servePaced<Response>(
  { streams, logger }: V3Context,
  stream: ServerStream<never, Response>,
  send: (writer: PacedWriter<Response>) => Promise<void>,
): Promise<void> {
  const writer = new PacedWriter(stream);
  streams.add(writer, needsLeader(stream.call));
  try {
    await send(writer);
    if (!writer.isClosed) stream.end();
  } catch (error) {
    stream.fail(toRpcStatus(logger, stream.call.path, error));
  } finally {
    streams.delete(writer);
  }
}

export class PacedWriter<Response> implements OpenStream {
  readonly call: ServerCall;
  /** True after a cancellation, or after `OpenStreams` has ended the stream. */
  isClosed = false;
  /** Called when `OpenStreams` ends the stream, which does not cancel the call. */
  onFail: ((error: RpcError) => void) | undefined;
  readonly #stream: ServerStream<never, Response>;
  #wake: (() => void) | undefined;

  constructor(stream: ServerStream<never, Response>) {
    this.call = stream.call;
    this.#stream = stream;
    stream.onDrain(() => this.#wake?.());
    stream.call.onCancel(() => this.#close());
  }

  /** See `ServerStream.unsentBytes`. */
  get unsentBytes(): number {
    return this.#stream.unsentBytes;
  }

  /** Whether a response of this size may be built now. If not, call `waitForDrain`. */
  hasRoom(bytes: number): boolean {
    return !this.isClosed && this.#stream.checkRoom(bytes);
  }

  /** Writes a response, and resolves when the next one may follow. @returns False if the stream has ended. */
  send(response: Response): Promise<boolean> {
    return this.#pace(() => this.#stream.write(response));
  }

  /** Like `send`, for an encoded response. */
  sendEncoded(response: EncodedMessage): Promise<boolean> {
    return this.#pace(() => this.#stream.writeEncoded(response));
  }

  /** Resolves when the client has room again, or the stream has ended. */
  waitForDrain(): Promise<void> {
    return new Promise((resolve) => {
      if (this.isClosed) resolve();
      else this.#wake = resolve;
    });
  }

  /** Ends the stream without waiting for the client to read. */
  end(last: Response): void {
    this.isClosed = true;
    this.#stream.write(last);
    this.#stream.end();
  }

  fail(error: RpcError): void {
    this.#stream.fail(error);
    this.#close();
    this.onFail?.(error);
  }

  async #pace(write: () => boolean): Promise<boolean> {
    if (!this.isClosed && !write()) await this.waitForDrain();
    return !this.isClosed;
  }

  #close(): void {
    this.isClosed = true;
    this.#wake?.();
  }
}

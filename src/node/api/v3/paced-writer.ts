/** Writes to a stream only as fast as the client reads. */
import type { ServerStream } from "#wire/grpc/service.ts";
import type { RpcError } from "#wire/proto/rpc-error.ts";
import type { OpenStream } from "./open-streams.ts";

export class PacedWriter<Response> implements OpenStream {
  readonly #stream: ServerStream<never, Response>;
  #isClosed = false;
  #onDrained: (() => void) | undefined = undefined;

  constructor(stream: ServerStream<never, Response>) {
    this.#stream = stream;
    stream.onDrain(() => this.#wake());
    stream.call.onCancel(() => {
      this.#isClosed = true;
      this.#wake();
    });
  }

  /** @returns False if the stream has ended. */
  async send(response: Response): Promise<boolean> {
    if (this.#isClosed) return false;
    if (!this.#stream.write(response)) await this.drained();
    return !this.#isClosed;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Resolves when the client has room again, or the stream has ended. */
  drained(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isClosed) resolve();
      else this.#onDrained = resolve;
    });
  }

  end(last: Response): void {
    this.#isClosed = true;
    this.#stream.write(last);
    this.#stream.end();
  }

  fail(error: RpcError): void {
    this.#isClosed = true;
    this.#stream.fail(error);
    this.#wake();
  }

  #wake(): void {
    this.#onDrained?.();
    this.#onDrained = undefined;
  }
}

/** A request that gets a response without a body. The request body is ignored. */
import type { Http2Connection } from "./http2/connection.ts";
import { Stream } from "./http2/stream.ts";

export class RefusedRequest extends Stream {
  readonly #headers: readonly string[];

  /** @param headers Alternating names and values, `:status` first. */
  constructor(connection: Http2Connection, id: number, headers: readonly string[]) {
    super(connection, id, undefined);
    this.#headers = headers;
  }

  begun(): void {
    this.connection.sender.end(this, this.#headers);
    this.connection.scheduleFlush();
  }

  received(): void {}
  receivedAll(): void {}
  settle(): void {}
  lost(): void {}
  drained(): void {}
  closed(): void {}
}

/** A request that gets a response without a body. The request body is ignored. */
import type { Http2Connection } from "./http2/connection.ts";
import { Stream } from "./http2/stream.ts";

export class RejectedRequest extends Stream {
  readonly #headers: readonly string[];

  /** @param headers Alternating names and values, `:status` first. */
  constructor(connection: Http2Connection, id: number, headers: readonly string[]) {
    super(connection, id, undefined);
    this.#headers = headers;
  }

  handleOpen(): void {
    this.connection.sender.end(this, this.#headers);
    this.connection.scheduleFlush();
  }

  handleData(): void {}
  handleEnd(): void {}
  settle(): void {}
  handleAbort(): void {}
  handleDrain(): void {}
  handleClose(): void {}
}

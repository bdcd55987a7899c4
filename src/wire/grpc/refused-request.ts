/** A request that is answered with a status and nothing else, whatever its body is. */
import type { Http2Connection } from "./connection.ts";
import { Stream } from "./stream.ts";

export class RefusedRequest extends Stream {
  readonly #headers: readonly string[];

  /** @param headers Names and values in turn, `:status` first. */
  constructor(connection: Http2Connection, id: number, headers: readonly string[]) {
    super(connection, id, undefined);
    this.#headers = headers;
  }

  begun(): void {
    this.connection.sender.end(this, this.#headers);
    this.connection.wake();
  }

  received(): void {}
  receivedAll(): void {}
  settle(): void {}
  lost(): void {}
  drained(): void {}
  closed(): void {}
}

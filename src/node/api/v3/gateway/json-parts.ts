/** Writes the parts of one message to a body as a single JSON object. A list may continue from one part to the next. */
import type { Writable } from "node:stream";
import type { DescMessage } from "@bufbuild/protobuf";
import { formatJsonResponse } from "./json-response.ts";

export class JsonParts {
  readonly #body: Writable;
  readonly #schema: DescMessage;
  #separator = "{";
  /** The start of the list that the last part has left open, such as `"kvs":[`. */
  #openList: string | undefined;
  #onRoom: (() => void) | undefined;

  constructor(body: Writable, schema: DescMessage) {
    this.#body = body;
    this.#schema = schema;
    for (const event of ["drain", "close"]) body.on(event, () => this.#onRoom?.());
  }

  /**
   * Writes a part, and resolves when the body has room for more.
   * @param part Must have at least one field. A list must be the only field of its part.
   */
  write(part: Uint8Array): Promise<void> {
    return new Promise((resolve) => {
      this.#onRoom = resolve;
      if (this.#body.write(Buffer.from(this.#formatPart(part))) || this.#body.destroyed) resolve();
    });
  }

  /** Writes the last part and ends the body. @param part Must not contain a list. */
  end(part: Uint8Array): void {
    this.#body.end(`${this.#formatPart(part)}}`);
  }

  #formatPart(part: Uint8Array): string {
    const fields = formatJsonResponse(this.#schema, part).slice(1, -1);
    const before = this.#openList;
    const list = /^"\w+":\[/.exec(fields)?.[0];
    const head = before === undefined ? this.#separator : "],";
    this.#separator = ",";
    this.#openList = list;
    if (list === undefined) return head + fields;
    return list === before ? `,${fields.slice(list.length, -1)}` : head + fields.slice(0, -1);
  }
}

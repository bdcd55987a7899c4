/**
 * Writes encoded messages to a body as JSON, in order. Long messages are converted in steps, as fast as the client
 * reads.
 */

import type { Writable } from "node:stream";
import type { DescMessage } from "@bufbuild/protobuf";
import type { Logger } from "pino";
import type { BudgetAccount, Meter } from "#lib/limits/memory-budget.ts";
import type { Lane } from "#lib/limits/scheduler.ts";
import { StepMeter } from "#lib/limits/steps.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { formatJsonResponse, generateJsonFragments, isShortMessage } from "./json-response.ts";

/**
 * The fixed cost that a `StepMeter` is charged for each short message or field, in addition to the length of its text.
 */
const FRAGMENT_BYTES = 2048;

export interface JsonWriterOptions {
  readonly response: DescMessage;
  readonly lane: Lane;
  readonly account?: BudgetAccount | undefined;
  /** Called when writing may continue after `write` has returned false. */
  readonly onDrain?: () => void;
  readonly logger: Logger;
}

/**
 * The last piece of each message is written as a string, and earlier pieces as Buffers. The WebSocket body uses this to
 * find where a message ends.
 */
export class JsonWriter {
  readonly #body: Writable;
  readonly #options: JsonWriterOptions;
  readonly #queue: Generator<Buffer | string, void, void>[] = [];
  /** The size of the messages in the queue. */
  #queuedBytes = 0;
  #meter: Meter | undefined;
  #isBlocked = false;
  #end: (() => void) | undefined;

  constructor(body: Writable, options: JsonWriterOptions) {
    this.#body = body;
    this.#options = options;
    body.once("close", () => {
      this.#queue.length = 0;
      this.#meter?.close();
    });
    body.on("drain", () => {
      if (this.#isBlocked) this.#continue();
      else if (this.#queue.length === 0) options.onDrain?.();
    });
  }

  get unsentBytes(): number {
    return this.#queuedBytes + this.#body.writableLength;
  }

  /**
   * Writes a message between `before` and `after`.
   * @returns False if the next message should wait for `onDrain`.
   */
  write(message: Uint8Array, before = "", after = ""): boolean {
    const { response, account } = this.#options;
    if (this.#queue.length === 0 && isShortMessage(message))
      return this.#body.write(before + formatJsonResponse(response, message) + after);
    this.#queuedBytes += message.length;
    this.#queue.push(this.#generatePieces(message, before, after));
    if (this.#queue.length === 1) this.#continue();
    this.#meter ??= account?.addMeter(() => this.#queuedBytes);
    this.#meter?.update();
    return false;
  }

  /** Ends the body after all messages. */
  end(text?: string): void {
    this.#end = () => this.#body.end(text);
    if (this.#queue.length === 0) this.#end();
  }

  *#generatePieces(
    message: Uint8Array,
    before: string,
    after: string,
  ): Generator<Buffer | string, void, void> {
    const meter = new StepMeter();
    let text = before;
    for (const fragment of generateJsonFragments(this.#options.response, message)) {
      if (meter.shouldYield(FRAGMENT_BYTES + fragment.length)) {
        yield Buffer.from(text);
        text = "";
      }
      text += fragment;
    }
    this.#queuedBytes -= message.length;
    this.#meter?.update();
    yield text + after;
  }

  #continue(): void {
    this.#isBlocked = false;
    this.#options.lane.runLater(() => {
      try {
        this.#step();
      } catch (error) {
        logBug(this.#options.logger, this.#options.response.name, error);
        this.#body.destroy();
      }
    });
  }

  #step(): void {
    const piece = this.#queue[0]?.next().value;
    if (piece === undefined) return;
    if (typeof piece === "string") this.#queue.shift();
    const hasRoom = this.#body.write(piece);
    if (this.#queue.length > 0) {
      if (hasRoom) this.#continue();
      else this.#isBlocked = true;
    } else if (this.#end !== undefined) this.#end();
    else if (hasRoom) this.#options.onDrain?.();
  }
}

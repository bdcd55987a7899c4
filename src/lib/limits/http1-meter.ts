/**
 * Charges an HTTP/1.1 connection to the memory budget. Its debt is its unsent output plus everything it has received
 * since its last response ended. That covers partial headers, partial bodies and the requests of long polls.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { http } from "../node-http.ts";
import type { BudgetAccount, Meter } from "./memory-budget.ts";

/** Unsent output of this size or more is measured at once. Anything smaller is left to the budget's periodic sweep. */
const URGENT_BYTES_MIN = 16_384;

interface Counters {
  readonly bytesRead: number;
  readonly writableLength: number;
}

const meters = new WeakMap<object, Http1Meter>();

export class Http1Meter {
  readonly account: BudgetAccount;
  readonly #meter: Meter;
  readonly #socket: Counters;
  #consumedBytes = 0;
  /** Measures what the current response keeps in memory but has not written yet. */
  heldBytes: (() => number) | undefined;

  /** Returns a socket's meter, or undefined if the connection does not belong to a budget. */
  static find(socket: object): Http1Meter | undefined {
    return meters.get(socket);
  }

  /**
   * Starts metering a socket. If `socket` ends before the connection that `account` belongs to, the caller must close
   * the returned meter.
   */
  static attach(socket: Counters, account: BudgetAccount): Meter {
    const attached = new Http1Meter(socket, account);
    meters.set(socket, attached);
    return attached.#meter;
  }

  constructor(socket: Counters, account: BudgetAccount) {
    this.account = account;
    this.#socket = socket;
    this.#meter = account.addMeter(
      () => socket.writableLength + socket.bytesRead - this.#consumedBytes + (this.heldBytes?.() ?? 0),
    );
  }

  /** Stops charging for what has been received so far. Handlers of endless request bodies call this as they read. */
  markConsumed(): void {
    this.#consumedBytes = this.#socket.bytesRead;
  }

  /**
   * Call this after a write. If a lot of output is waiting, it is measured at once, because a single turn of the event
   * loop can write gigabytes.
   */
  recordWrite(chunk?: unknown): void {
    if (typeof chunk === "string" || chunk instanceof Uint8Array) this.account.recordWrite(chunk.length);
    if (this.#socket.writableLength >= URGENT_BYTES_MIN) this.#meter.update();
  }
}

const BaseResponse: typeof ServerResponse = http.ServerResponse;

/** The `ServerResponse` option for servers whose connections have an `Http1Meter`. */
export class MeteredResponse<Request extends IncomingMessage> extends BaseResponse<Request> {
  override write(
    chunk: unknown,
    encoding?: unknown,
    done?: (error: Error | null | undefined) => void,
  ): boolean {
    const hasRoom = super.write(chunk, encoding as BufferEncoding, done);
    if (this.socket !== null) meters.get(this.socket)?.recordWrite(chunk);
    return hasRoom;
  }

  override end(chunk?: unknown, encoding?: unknown, done?: () => void): this {
    const meter = this.socket === null ? undefined : meters.get(this.socket);
    super.end(chunk, encoding as BufferEncoding, done);
    if (meter !== undefined) {
      meter.heldBytes = undefined;
      meter.markConsumed();
      meter.recordWrite(chunk);
    }
    return this;
  }
}

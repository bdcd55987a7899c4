/**
 * Bounds the memory of one connection's incoming request bodies. The small stream window bounds most messages. A longer
 * message gets a wider window only after its full size is reserved, so partial messages cannot deadlock. Pure.
 */

/**
 * The limit on unconsumed bytes, which is enough for the long messages plus 1,024 stream windows. A stream that exceeds
 * it is rejected.
 */
const HELD_BYTES_MAX = 72 * 1024 * 1024;
/** The limit on bytes reserved for long messages. Further messages wait. */
const LONG_MESSAGE_BYTES_MAX = 8 * 1024 * 1024;

/** A long message that has a reservation or waits for one. */
export interface LongMessage {
  readonly bytes: number;
  readonly grant: () => void;
}

export class ReceiveBudget {
  #held = 0;
  #long = 0;
  /** Waiting messages in order of arrival. */
  readonly #waiting = new Set<LongMessage>();

  get heldBytes(): number {
    return this.#held;
  }

  /**
   * Counts buffered bytes, and returns false if they exceed the limit. Either way, they count until `release` is
   * called.
   */
  hold(bytes: number): boolean {
    this.#held += bytes;
    return this.#held <= HELD_BYTES_MAX;
  }

  release(bytes: number): void {
    this.#held -= bytes;
  }

  /** Requests a reservation, and calls `grant` once it is made. @returns the handle for `endLong`. */
  beginLong(bytes: number, grant: () => void): LongMessage {
    const message = { bytes, grant };
    this.#waiting.add(message);
    this.#grant();
    return message;
  }

  /** Ends the reservation of a message that has been handled or cancelled. */
  endLong(message: LongMessage): void {
    if (this.#waiting.delete(message)) return;
    this.#long -= message.bytes;
    this.#grant();
  }

  #grant(): void {
    for (const message of this.#waiting) {
      // A single message may exceed the limit.
      if (this.#long > 0 && this.#long + message.bytes > LONG_MESSAGE_BYTES_MAX) return;
      this.#waiting.delete(message);
      this.#long += message.bytes;
      message.grant();
    }
  }
}

/**
 * What the bodies of requests may take while they come. A stream's window is small, so most of it is bounded by that; a
 * message that is longer gets a wider one, when there is room for it, and its bytes are sure to be taken then: so that
 * messages that wait for each other can never all be stuck. Pure.
 */

/** Received and not consumed, of one connection. A stream that brings more is refused. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** Long messages under way on one connection; more wait until there is room. */
const LONG_MESSAGE_BYTES_MAX = 32 * 1024 * 1024;

/** One that has room set aside, or waits for it. */
export interface LongMessage {
  readonly bytes: number;
  readonly grant: () => void;
}

/** Of one connection. */
export class ReceiveBudget {
  #held = 0;
  #long = 0;
  /** The first has its turn next. */
  readonly #waiting = new Set<LongMessage>();

  get heldBytes(): number {
    return this.#held;
  }

  /** @returns false: it is too much; it counts until `release` all the same. */
  hold(bytes: number): boolean {
    this.#held += bytes;
    return this.#held <= HELD_BYTES_MAX;
  }

  release(bytes: number): void {
    this.#held -= bytes;
  }

  /**
   * Asks for room for a message that is longer than a stream's window: it has its turn now or later.
   * @param grant From then on its bytes are set aside. @returns What `endLong` has to be told.
   */
  beginLong(bytes: number, grant: () => void): LongMessage {
    const message = { bytes, grant };
    this.#waiting.add(message);
    this.#grant();
    return message;
  }

  /** It has come, or nobody wants it any more. */
  endLong(message: LongMessage): void {
    if (this.#waiting.delete(message)) return;
    this.#long -= message.bytes;
    this.#grant();
  }

  #grant(): void {
    for (const message of this.#waiting) {
      // One alone is never refused.
      if (this.#long > 0 && this.#long + message.bytes > LONG_MESSAGE_BYTES_MAX) return;
      this.#waiting.delete(message);
      this.#long += message.bytes;
      message.grant();
    }
  }
}

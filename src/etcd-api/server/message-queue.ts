/** The messages of one call that have been received but not yet delivered to its handler. */

/** The memory of a message besides its content. Without it, empty messages could pile up without a limit. */
const OVERHEAD_BYTES = 384;

export class MessageQueue {
  #messages: Uint8Array[] = [];
  #bytes = 0;

  get length(): number {
    return this.#messages.length;
  }

  /** The memory that the messages use. */
  get bytes(): number {
    return this.#bytes;
  }

  push(message: Uint8Array): void {
    this.#messages.push(message);
    this.#bytes += message.length + OVERHEAD_BYTES;
  }

  shift(): Uint8Array | undefined {
    const message = this.#messages.shift();
    if (message !== undefined) this.#bytes -= message.length + OVERHEAD_BYTES;
    return message;
  }

  /** Copies the newly pushed messages, because each is a view that would pin a whole socket buffer while it waits. */
  unpin(): void {
    const messages = this.#messages;
    for (let at = messages.length - 1; at >= 0; at--) {
      const message = messages[at];
      if (message === undefined || message.length === message.buffer.byteLength) return;
      messages[at] = new Uint8Array(message);
    }
  }

  clear(): void {
    this.#messages = [];
    this.#bytes = 0;
  }
}

/** The messages of one call that have been received but not yet delivered to its handler. */

/** A message counts as at least this size, because even an empty one takes a few hundred bytes of memory. */
const COST_MIN = 512;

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
    this.#bytes += Math.max(message.length, COST_MIN);
  }

  shift(): Uint8Array | undefined {
    const message = this.#messages.shift();
    if (message !== undefined) this.#bytes -= Math.max(message.length, COST_MIN);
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

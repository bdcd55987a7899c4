/** Applies `--client-limit` to long polls, watches and live pages, and ends all of them at shutdown. */
import { PerClientLimit } from "#lib/limits/per-client-limit.ts";

export class OpenPolls {
  readonly #open = new Set<() => void>();
  readonly #clients: PerClientLimit;
  readonly #onLimit: (client: string) => void;
  #isStopping = false;

  /** @param clientMax The limit for each address. 0 disables it. */
  constructor(clientMax: number, onLimit: (client: string) => void) {
    this.#clients = new PerClientLimit(clientMax);
    this.#onLimit = onLimit;
  }

  get size(): number {
    return this.#open.size;
  }

  /**
   * Registers an open poll.
   * @param end Ends the poll in a way that makes its client retry.
   * @returns a function to call when the poll has ended, or undefined if the client has reached its limit.
   */
  add(client: string, end: () => void): (() => void) | undefined {
    const slots = this.#clients.getSlots(client, () => this.#onLimit(client));
    if (!slots.take()) return undefined;
    if (this.#isStopping) queueMicrotask(end);
    this.#open.add(end);
    return () => {
      if (this.#open.delete(end)) slots.release();
    };
  }

  /** Returns the error for a client that `add` has just rejected. */
  describeLimit(client: string): string {
    const level = this.#clients.getSlots(client).fullLevel ?? "address";
    return `too many long polls and watches from your ${level} (--client-limit); try again later`;
  }

  /** Ends all open polls. Polls that are added later end immediately. */
  endAll(): void {
    this.#isStopping = true;
    for (const end of this.#open) end();
  }
}

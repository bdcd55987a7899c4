/**
 * Delays work for clients that have many unread responses. A limit per connection cannot do that, because each new
 * connection would get at least one more response.
 */

/** While all clients together hold this multiple of the limit, each may hold only `CROWDED_SHARE` of it. */
const CROWDED_FACTOR = 2;
const CROWDED_SHARE = 1 / 256;

interface ClientConnection {
  readonly client: string;
}

export class ClientThrottle {
  readonly #limitBytes: number;
  readonly #debts = new Map<string, number>();
  /** In round-robin order. */
  readonly #waiting = new Map<ClientConnection, Set<() => void>>();
  #totalBytes = 0;
  #isScheduled = false;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  record(connection: ClientConnection, change: number): void {
    if (change === 0) return;
    const { client } = connection;
    const debt = (this.#debts.get(client) ?? 0) + change;
    if (debt === 0) this.#debts.delete(client);
    else this.#debts.set(client, debt);
    this.#totalBytes += change;
    if (change < 0) this.#schedule();
  }

  delays(connection: ClientConnection): boolean {
    if (this.#totalBytes <= this.#limitBytes) return false;
    const share = this.#totalBytes > this.#limitBytes * CROWDED_FACTOR ? CROWDED_SHARE : 1;
    return (this.#debts.get(connection.client) ?? 0) > this.#limitBytes * share;
  }

  /**
   * Like `delays`, but lets a small response pass, because many programs may share one address.
   * @param isSmall May be expensive, so it is not called again while the connection has delayed work.
   */
  delaysResponse(connection: ClientConnection, isSmall: (() => boolean) | undefined): boolean {
    return this.delays(connection) && (this.#waiting.has(connection) || isSmall?.() !== true);
  }

  /** Runs `work`, which must not throw, once the connection is no longer delayed. A function is queued only once. */
  wait(connection: ClientConnection, work: () => void): void {
    this.#waiting.set(connection, (this.#waiting.get(connection) ?? new Set()).add(work));
  }

  cancel(connection: ClientConnection, work: () => void): void {
    const queue = this.#waiting.get(connection);
    if (queue?.delete(work) === true && queue.size === 0) this.#waiting.delete(connection);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => this.#resumeNext());
  }

  /** Runs one piece of work per turn, so that its response is counted before the next one is built. */
  #resumeNext(): void {
    this.#isScheduled = false;
    for (const [connection, queue] of this.#waiting) {
      const [work] = queue;
      if (work === undefined || this.delays(connection)) continue;
      queue.delete(work);
      this.#waiting.delete(connection);
      if (queue.size > 0) this.#waiting.set(connection, queue);
      this.#schedule();
      work();
      return;
    }
  }
}

/**
 * Decides when a response may be built. A response needs its own size, plus as much free room as its client and its
 * connection already hold. One address therefore gets half of the room at most, one connection a third, and the rest
 * stays free for others. Source: Choudhury and Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet
 * Switches" (1998).
 */

/** Every waiting request has a small debt. A connection that holds less may always have a response of this size. */
export const SMALL_BYTES = 16_384;
/** Small responses may fill this share of the room, so that they pass beside a download on their connection. */
const SMALL_SHARE = 0.75;
/** Applied writes cannot be refused, so they wait beyond the bound. From this share of it on, no new request starts. */
const OVERRUN_SHARE = 1.125;

export interface Holder {
  readonly client: string;
  /** The connection's debt and reservations. Only the room changes it. */
  heldBytes: number;
}

export interface Waiter {
  readonly holder: Holder;
  /** The size of the response. */
  readonly bytes: number;
  /** The memory that the request uses meanwhile. */
  readonly requestBytes: number;
  /** Must not throw. */
  readonly run: () => void;
}

/** Amounts by client, with their total. */
class Tally {
  total = 0;
  readonly #amounts = new Map<string, number>();

  of(client: string): number {
    return this.#amounts.get(client) ?? 0;
  }

  add(client: string, change: number): void {
    const amount = this.of(client) + change;
    if (amount === 0) this.#amounts.delete(client);
    else this.#amounts.set(client, amount);
    this.total += change;
  }
}

export class ResponseRoom {
  readonly #roomBytes: number;
  readonly #held = new Tally();
  readonly #waitingRequests = new Tally();
  /** In round-robin order. */
  readonly #queues = new Map<Holder, Set<Waiter>>();
  #isScheduled = false;

  constructor(roomBytes: number) {
    this.#roomBytes = roomBytes;
  }

  /** All debts and reservations. */
  get heldBytes(): number {
    return this.#held.total;
  }

  record(holder: Holder, change: number): void {
    if (change === 0) return;
    holder.heldBytes += change;
    this.#held.add(holder.client, change);
    if (change < 0) this.#schedule();
  }

  /** Whether a response may be built now. It does not overtake its client's waiting responses, unless it is small. */
  admits(holder: Holder, bytes: number): boolean {
    if (bytes < SMALL_BYTES) return this.fits(holder, bytes);
    const waiting = this.#waitingRequests;
    const isOverrun = waiting.total > this.#roomBytes * OVERRUN_SHARE;
    return !isOverrun && waiting.of(holder.client) === 0 && this.fits(holder, bytes);
  }

  /** Waiting requests have a room of their own, which is shared by the same rule. */
  mayWait({ client }: Holder): boolean {
    return this.#waitingRequests.total + this.#waitingRequests.of(client) < this.#roomBytes;
  }

  hasWaitersBeside(holder: Holder): boolean {
    return this.#queues.size > (this.#queues.has(holder) ? 1 : 0);
  }

  /** Returns a test for whether a connection's client holds more than some client that waits now. */
  crowdsOut(): (holder: Holder) => boolean {
    let least = Number.POSITIVE_INFINITY;
    for (const { client } of this.#queues.keys()) least = Math.min(least, this.#held.of(client));
    return ({ client }) => this.#held.of(client) > least;
  }

  wait(waiter: Waiter): void {
    const { holder } = waiter;
    this.#queues.set(holder, (this.#queues.get(holder) ?? new Set()).add(waiter));
    this.#waitingRequests.add(holder.client, waiter.requestBytes);
    this.#schedule();
  }

  cancel(waiter: Waiter): void {
    const { holder } = waiter;
    const queue = this.#queues.get(holder);
    if (queue?.delete(waiter) !== true) return;
    if (queue.size === 0) this.#queues.delete(holder);
    this.#waitingRequests.add(holder.client, -waiter.requestBytes);
    this.#schedule();
  }

  /** Like `admits`, for a response whose turn has come. */
  fits({ client, heldBytes }: Holder, bytes: number): boolean {
    const { total } = this.#held;
    if (bytes < SMALL_BYTES) return heldBytes < SMALL_BYTES || total < this.#roomBytes * SMALL_SHARE;
    // The largest responses would otherwise wait until nobody holds anything.
    const needed = Math.min(bytes, this.#roomBytes / 2);
    return total + this.#held.of(client) + heldBytes + needed <= this.#roomBytes;
  }

  #schedule(): void {
    if (this.#isScheduled || this.#queues.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => this.#resumeNext());
  }

  /** Runs one waiter per turn of the event loop, because building a response takes time. */
  #resumeNext(): void {
    this.#isScheduled = false;
    const blocked = new Set<string>();
    for (const [holder, queue] of this.#queues) {
      const [waiter] = queue;
      if (waiter === undefined || (waiter.bytes >= SMALL_BYTES && blocked.has(holder.client))) continue;
      if (!this.fits(holder, waiter.bytes)) {
        blocked.add(holder.client);
        continue;
      }
      this.cancel(waiter);
      if (this.#queues.delete(holder)) this.#queues.set(holder, queue);
      waiter.run();
      return;
    }
  }
}

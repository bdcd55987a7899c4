/**
 * Decides when a response may be built. A response needs its own size, plus as much free room as its address and its
 * connection already hold, or as its network holds beyond half of the room. One connection therefore gets a third of the
 * room, one address half, and one network about three quarters. The rest stays free for others.
 * Source: Choudhury and Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet Switches" (1998).
 */
import type { Client } from "./client.ts";
import { ClientTally } from "./client-tally.ts";

/** Every waiting request has a small debt. A connection that holds less may always have a response of this size. */
export const SMALL_BYTES = 16_384;
/** Small responses may fill this share of the room, so that they pass beside a download on their connection. */
const SMALL_SHARE = 0.75;
/** Applied writes cannot be rejected, so they wait beyond the bound. From this share of it on, no new request starts. */
const OVERRUN_SHARE = 1.125;

export interface Holder {
  readonly client: Client;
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

export class ResponseRoom {
  readonly #roomBytes: number;
  readonly #held = new ClientTally();
  readonly #waitingRequests = new ClientTally();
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
    return !isOverrun && waiting.get(holder.client, "address") === 0 && this.fits(holder, bytes);
  }

  /** Waiting requests have a room of their own, which is shared by the same rule. */
  mayWait({ client }: Holder): boolean {
    return this.#waitingRequests.total + this.#getSpareBytes(this.#waitingRequests, client) < this.#roomBytes;
  }

  hasWaitersBeside(holder: Holder): boolean {
    return this.#queues.size > (this.#queues.has(holder) ? 1 : 0);
  }

  /** Returns a test for whether a connection's network holds more than a waiting one, or its address more than a waiting neighbour. */
  crowdsOut(): (holder: Holder) => boolean {
    const held = this.#held;
    let leastOfNetworks = Number.POSITIVE_INFINITY;
    const leastInNetwork = new Map<string, number>();
    const getLeast = ({ network }: Client): number => leastInNetwork.get(network) ?? Number.POSITIVE_INFINITY;
    for (const { client } of this.#queues.keys()) {
      leastOfNetworks = Math.min(leastOfNetworks, held.get(client, "network"));
      leastInNetwork.set(client.network, Math.min(getLeast(client), held.get(client, "address")));
    }
    return ({ client }) =>
      held.get(client, "network") > leastOfNetworks || held.get(client, "address") > getLeast(client);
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
    return total + this.#getSpareBytes(this.#held, client, heldBytes) + needed <= this.#roomBytes;
  }

  /** Returns the room that a client must leave free for others. @param connectionBytes Its connection's own amount. */
  #getSpareBytes(tally: ClientTally, client: Client, connectionBytes = 0): number {
    // One address may hold half of the room, and that must not count against its neighbours.
    const forNetwork = tally.get(client, "network") - this.#roomBytes / 2;
    return Math.max(tally.get(client, "address") + connectionBytes, forNetwork);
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
      if (waiter === undefined || (waiter.bytes >= SMALL_BYTES && blocked.has(holder.client.address)))
        continue;
      if (!this.fits(holder, waiter.bytes)) {
        blocked.add(holder.client.address);
        continue;
      }
      this.cancel(waiter);
      if (this.#queues.delete(holder)) this.#queues.set(holder, queue);
      waiter.run();
      return;
    }
  }
}

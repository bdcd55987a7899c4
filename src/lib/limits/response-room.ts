/**
 * Decides when a response may be built. All responses share a fixed amount of memory, called the room.
 *
 * A response is admitted if it fits and still leaves some of the room free. The more its client already holds, the more
 * must stay free: the bytes of its address plus those of its connection, or the bytes that its network holds beyond
 * half of the room, whichever is more. As a result, one connection can get a third of the room, one address half, and
 * one network about three quarters.
 *
 * Source: Choudhury and Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet Switches" (1998).
 */
import type { Client } from "./client.ts";
import { ClientTally } from "./per-client-limit.ts";

/**
 * A response below this size is small. A connection that holds less than this may always build a small response. The
 * threshold is not zero, because every pending request already has a small debt.
 */
export const SMALL_BYTES = 16_384;
/**
 * Small responses are admitted until this share of the room is full, so that a large download on the same connection
 * does not block them.
 */
const SMALL_SHARE = 0.75;
/**
 * A write that has been applied cannot be rejected, so its response waits even if the limit for waiting requests has
 * been reached. Once waiting requests exceed this multiple of the limit, only small responses are admitted without
 * waiting.
 */
const OVERRUN_SHARE = 1.125;

export interface RoomHolder {
  readonly client: Client;
  /** The connection's debt and reservations. Only `ResponseRoom` changes it. */
  heldBytes: number;
}

export interface RoomWaiter {
  readonly holder: RoomHolder;
  /** The size of the response. */
  readonly bytes: number;
  /** The memory that the request holds while it waits. */
  readonly requestBytes: number;
  /** Must not throw. */
  readonly run: () => void;
}

export class ResponseRoom {
  readonly #roomBytes: number;
  readonly #held = new ClientTally();
  readonly #waitingRequests = new ClientTally();
  /** The waiting responses of each connection. Connections are served round-robin, in the order of this map. */
  readonly #queues = new Map<RoomHolder, Set<RoomWaiter>>();
  #isScheduled = false;

  constructor(roomBytes: number) {
    this.#roomBytes = roomBytes;
  }

  /** All debts and reservations. */
  get heldBytes(): number {
    return this.#held.total;
  }

  record(holder: RoomHolder, change: number): void {
    if (change === 0) return;
    holder.heldBytes += change;
    this.#held.add(holder.client, change);
    if (change < 0) this.#schedule();
  }

  /** Whether a response may be built now. It does not overtake its client's waiting responses, unless it is small. */
  canAdmit(holder: RoomHolder, bytes: number): boolean {
    if (bytes < SMALL_BYTES) return this.hasRoomFor(holder, bytes);
    const waiting = this.#waitingRequests;
    const isOverrun = waiting.total > this.#roomBytes * OVERRUN_SHARE;
    return !isOverrun && waiting.get(holder.client, "address") === 0 && this.hasRoomFor(holder, bytes);
  }

  /**
   * Whether one more of the client's requests may wait. Waiting requests have a separate memory limit, which has the
   * size of the room and is shared by the same rule.
   */
  mayWait({ client }: RoomHolder): boolean {
    return this.#waitingRequests.total + this.#getSpareBytes(this.#waitingRequests, client) < this.#roomBytes;
  }

  hasOtherWaiters(holder: RoomHolder): boolean {
    return this.#queues.size > (this.#queues.has(holder) ? 1 : 0);
  }

  /**
   * Returns a function that tells whether a connection is crowding out a waiting one. That is the case if its network
   * holds more than a waiting network, or if its address holds more than a waiting address in the same network.
   */
  createContentionCheck(): (holder: RoomHolder) => boolean {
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

  wait(waiter: RoomWaiter): void {
    const { holder } = waiter;
    this.#queues.set(holder, (this.#queues.get(holder) ?? new Set()).add(waiter));
    this.#waitingRequests.add(holder.client, waiter.requestBytes);
    this.#schedule();
  }

  cancel(waiter: RoomWaiter): void {
    const { holder } = waiter;
    const queue = this.#queues.get(holder);
    if (queue?.delete(waiter) !== true) return;
    if (queue.size === 0) this.#queues.delete(holder);
    this.#waitingRequests.add(holder.client, -waiter.requestBytes);
    this.#schedule();
  }

  /**
   * Whether a response fits into the room. Unlike `canAdmit`, it ignores the queue, so it is also the check for a
   * waiting response whose turn has come.
   */
  hasRoomFor({ client, heldBytes }: RoomHolder, bytes: number): boolean {
    const { total } = this.#held;
    if (bytes < SMALL_BYTES) return heldBytes < SMALL_BYTES || total < this.#roomBytes * SMALL_SHARE;
    // Count at most half of the room, because the largest responses would otherwise wait until nobody holds anything.
    const needed = Math.min(bytes, this.#roomBytes / 2);
    return total + this.#getSpareBytes(this.#held, client, heldBytes) + needed <= this.#roomBytes;
  }

  /**
   * Returns the room that a client must leave free for others.
   * @param connectionBytes The bytes that the client's current connection holds.
   */
  #getSpareBytes(tally: ClientTally, client: Client, connectionBytes = 0): number {
    // One address may hold half of the room, and that must not count against the other addresses in its network.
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
      if (!this.hasRoomFor(holder, waiter.bytes)) {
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

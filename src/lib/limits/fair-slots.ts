/**
 * Limits how many requests are handled at once, and shares those slots between networks.
 *
 * A request never holds a slot while it waits for a turn of its own lane. A busy client can wait seconds for one, so it
 * could otherwise keep the slots from everybody else.
 */
import { identifyClient } from "./client.ts";
import { type Lane, resumedLane } from "./scheduler.ts";

export class FairSlots {
  /** The number of requests that have had to wait for a slot. */
  delayedCount = 0;
  #free: number;
  readonly #held = new Map<string, number>();
  /** The waiting networks in the order of their rotation, each with its requests from oldest to newest. */
  readonly #waiting = new Map<string, Set<() => void>>();

  constructor(total: number) {
    this.#free = total;
  }

  /**
   * Returns false if the network has to wait. Otherwise, call `release` once. A network must hold fewer slots than are
   * free, so busy networks settle at equal shares, and leave one more such share for everybody else.
   */
  tryTake(network: string): boolean {
    const held = this.#held.get(network) ?? 0;
    if (held >= this.#free) return false;
    this.#held.set(network, held + 1);
    this.#free--;
    return true;
  }

  /** Calls `onTaken` once a slot has been taken for it. Call this only after `tryTake` has failed. */
  wait(network: string, onTaken: () => void): void {
    this.delayedCount++;
    this.#waiting.set(network, (this.#waiting.get(network) ?? new Set()).add(onTaken));
  }

  /** Returns false if `onTaken` is not waiting. */
  stopWaiting(network: string, onTaken: () => void): boolean {
    const queue = this.#waiting.get(network);
    if (queue?.delete(onTaken) !== true) return false;
    if (queue.size === 0) this.#waiting.delete(network);
    return true;
  }

  release(network: string): void {
    const held = this.#held.get(network) ?? 0;
    if (held > 1) this.#held.set(network, held - 1);
    else this.#held.delete(network);
    this.#free++;
    this.#serveWaiting();
  }

  #serveWaiting(): void {
    for (const [network, queue] of this.#waiting) {
      if (this.#free === 0) return;
      const [onTaken] = queue;
      if (onTaken === undefined || !this.tryTake(network)) continue;
      queue.delete(onTaken);
      this.#waiting.delete(network);
      if (queue.size > 0) this.#waiting.set(network, queue);
      onTaken();
    }
  }
}

export interface SlotRequest {
  readonly lane: Pick<Lane, "takeTurn" | "runLater">;
  /** Calls the listener when the client gives up, or at once if it already has. */
  onCancel(listener: (reason: Error) => void): void;
}

/** One request's claim on a slot. A cancellation ends a wait, but only `release` frees a slot that has been taken. */
export class Slot {
  readonly #slots: FairSlots;
  readonly #network: string;
  readonly #request: SlotRequest;
  #isHeld = false;

  constructor(slots: FairSlots, ip: string, request: SlotRequest) {
    this.#slots = slots;
    this.#network = identifyClient(ip).network;
    this.#request = request;
  }

  /** Takes the slot if one is available. Call it in the lane's turn, and await `nextTurn` if it returns false. */
  tryTake(): boolean {
    this.#isHeld ||= this.#slots.tryTake(this.#network);
    return this.#isHeld;
  }

  /** Like `Lane.takeTurn`, but also needs the slot. */
  takeTurn(): boolean {
    return this.#request.lane.takeTurn() && this.tryTake();
  }

  /**
   * Gives the slot up, waits for the lane's turn, and takes a slot again. The caller must keep no large decoded input
   * meanwhile.
   * @throws the reason of `onCancel`, because a waiting handler would keep its closed connection in memory.
   */
  async nextTurn(): Promise<void> {
    this.release();
    await new Promise<void>((resolve, reject) => {
      this.#request.onCancel(reject);
      this.#request.lane.runLater(resolve);
    });
    if (this.tryTake()) return;
    await new Promise<void>((resolve, reject) => {
      this.#slots.wait(this.#network, resolve);
      this.#request.onCancel((reason) => {
        if (this.#slots.stopWaiting(this.#network, resolve)) reject(reason);
      });
    });
    this.#isHeld = true;
    await resumedLane.nextTurn();
  }

  /** Does nothing unless the slot is held. */
  release(): void {
    if (this.#isHeld) this.#slots.release(this.#network);
    this.#isHeld = false;
  }
}

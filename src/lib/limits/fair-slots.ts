/**
 * Limits how many requests are handled at once, and shares those slots between networks.
 *
 * A slot is only ever taken in its lane's turn, and never held while the lane waits for one. A busy client can wait
 * seconds for a turn, so it could otherwise keep slots from everybody else. This also leaves the order of the waiting
 * networks to the scheduler, which serves light clients first.
 */
import { identifyClient } from "./client.ts";
import type { Lane } from "./scheduler.ts";

export interface SlotRequest {
  readonly lane: Pick<Lane, "takeTurn" | "runLater">;
  /** Calls the listener when the client gives up, or at once if it already has. */
  onCancel(listener: (reason: Error) => void): void;
}

export class FairSlots {
  /** The number of requests that have found no slot in their turn. */
  delayedCount = 0;
  #free: number;
  readonly #held = new Map<string, number>();
  /** Each network's waiting requests, oldest first, as the functions that make them try again. */
  readonly #waiting = new Map<string, (() => void)[]>();

  constructor(total: number) {
    this.#free = total;
  }

  /** Returns false if the network has to wait. Otherwise, call `release` once. */
  tryTake(network: string): boolean {
    if (!this.#mayTake(network)) return false;
    this.#held.set(network, (this.#held.get(network) ?? 0) + 1);
    this.#free--;
    return true;
  }

  /**
   * Takes a slot in the first of the lane's coming turns that finds one. Call `release` once afterwards.
   * @throws the reason of `onCancel`, as soon as the request is cancelled.
   */
  takeLater(network: string, request: SlotRequest): Promise<void> {
    // The functions below must not refer to the request, because a lane can keep them long after it has ended.
    const { lane } = request;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let state: "new" | "delayed" | "settled" = "new";
    const wake = (): void => lane.runLater(attempt);
    const attempt = (): void => {
      if (state === "settled") return;
      if (this.tryTake(network)) {
        state = "settled";
        resolve();
        return;
      }
      this.#enqueue(network, wake, state === "new");
      state = "delayed";
    };
    request.onCancel((reason) => {
      // A request that has been woken passes its chance on, because no further release may follow.
      if (state === "delayed" && !this.#dequeue(network, wake)) this.#wakeOldest(network);
      state = "settled";
      reject(reason);
    });
    wake();
    return promise;
  }

  release(network: string): void {
    const held = this.#held.get(network) ?? 0;
    if (held > 1) this.#held.set(network, held - 1);
    else this.#held.delete(network);
    this.#free++;
    for (const waiting of this.#waiting.keys()) this.#wakeOldest(waiting);
  }

  /** With this rule, k busy networks settle at equal shares, and leave one more such share free for everybody else. */
  #mayTake(network: string): boolean {
    return (this.#held.get(network) ?? 0) < this.#free;
  }

  #wakeOldest(network: string): void {
    const wake = this.#waiting.get(network)?.[0];
    if (wake === undefined || !this.#mayTake(network)) return;
    this.#dequeue(network, wake);
    wake();
  }

  /** A request that was woken in vain gets its place at the front back. */
  #enqueue(network: string, wake: () => void, isNew: boolean): void {
    const queue = this.#waiting.get(network) ?? [];
    this.#waiting.set(network, queue);
    if (isNew) {
      this.delayedCount++;
      queue.push(wake);
    } else queue.unshift(wake);
  }

  /** Returns false if the request is not in the queue. */
  #dequeue(network: string, wake: () => void): boolean {
    const queue = this.#waiting.get(network) ?? [];
    const at = queue.indexOf(wake);
    if (at === -1) return false;
    queue.splice(at, 1);
    if (queue.length === 0) this.#waiting.delete(network);
    return true;
  }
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
   * Gives the slot up, and resolves in a later turn that has one. The caller must keep no large decoded input meanwhile.
   * @throws the reason of `onCancel`.
   */
  async nextTurn(): Promise<void> {
    this.release();
    await this.#slots.takeLater(this.#network, this.#request);
    this.#isHeld = true;
  }

  /** Does nothing unless the slot is held. */
  release(): void {
    if (this.#isHeld) this.#slots.release(this.#network);
    this.#isHeld = false;
  }
}

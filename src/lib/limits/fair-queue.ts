/**
 * Orders the users of a resource by the time that they have used. Pure.
 * Source: Demers, Keshav and Shenker, "Analysis and Simulation of a Fair Queueing Algorithm" (1989).
 */
import { Heap } from "../heap.ts";

/** An idle user saves up at most this much time, which puts its next request ahead of all busy users. */
const CREDIT_MS = 20;
/**
 * The credit with `trustsNewcomers`, where the users are networks. Once a network has spent its credit, it waits behind
 * all busy networks, so the credit must cover a cluster's bootstrap and a garbage collection.
 */
const TRUSTED_CREDIT_MS = 200;

export class FairUser {
  heapIndex = -1;
  /** The user's position on its queue's clock, or undefined before its first use. */
  usedMs: number | undefined;
  /** Breaks ties in order of arrival. */
  arrival = 0;
}

export class FairQueue<T extends FairUser> {
  readonly #waiting = new Heap<T>((a, b) => ((a.usedMs ?? 0) - (b.usedMs ?? 0) || a.arrival - b.arrival) < 0);
  /**
   * The queue's virtual clock: the time that a user would have received if it had always been waiting. With
   * `trustsNewcomers`, it follows the busy user that has used the least.
   */
  #clockMs = 0;
  /** The credit that all users together have spent since the clock last moved, or nobody was waiting. */
  #spentCreditMs = 0;
  #arrivals = 0;
  readonly #trustsNewcomers: boolean;
  readonly #creditMs: number;
  readonly #newcomerCreditMs: number;

  /**
   * With `trustsNewcomers`, a new user starts with full credit, as if it had been idle. Set it only if users cannot
   * change their identity.
   */
  constructor({ trustsNewcomers = false } = {}) {
    this.#trustsNewcomers = trustsNewcomers;
    this.#creditMs = trustsNewcomers ? TRUSTED_CREDIT_MS : CREDIT_MS;
    // Without `trustsNewcomers`, a new user gets only half of the credit, so that a client cannot overtake a light user
    // by reconnecting.
    this.#newcomerCreditMs = trustsNewcomers ? TRUSTED_CREDIT_MS : CREDIT_MS / 2;
  }

  /** The waiting user that has used the least. */
  get next(): T | undefined {
    return this.#waiting.top;
  }

  /** The waiting user that comes after `next`. */
  get second(): T | undefined {
    return this.#waiting.second;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** Does nothing if the user is already waiting. */
  add(user: T): void {
    if (user.heapIndex !== -1) return;
    user.usedMs = this.#getPosition(user);
    user.arrival = this.#arrivals++;
    this.#waiting.set(user);
  }

  remove(user: T): void {
    this.#waiting.remove(user);
  }

  /** Gives every user this much more credit, up to its limit. Call it only while nobody is waiting. */
  addCredit(ms: number): void {
    this.#clockMs += ms;
  }

  /** Takes away a waiting user's credit. */
  dropCredit(user: T): void {
    if ((user.usedMs ?? 0) >= this.#clockMs) return;
    user.usedMs = this.#clockMs;
    this.#waiting.set(user);
  }

  charge(user: T, ms: number): void {
    const isWaiting = user.heapIndex !== -1;
    const position = this.#getPosition(user);
    user.usedMs = position + (this.#trustsNewcomers ? this.#spendCredit(position, ms) : ms);
    if (isWaiting) this.#waiting.set(user);
    if (!this.#trustsNewcomers) {
      this.#clockMs += ms / (this.size + (isWaiting ? 0 : 1));
      return;
    }
    // The clock follows the user that has used the least. If it advanced by each user's fair share instead, users that
    // all began with full credit would keep that credit forever.
    const leastMs = Math.min(user.usedMs, this.next?.usedMs ?? user.usedMs);
    if (leastMs > this.#clockMs || this.size === 0) this.#spentCreditMs = 0;
    this.#clockMs = Math.max(this.#clockMs, leastMs);
  }

  /**
   * Returns what `ms` cost a user at this position. A user without credit waits until all others have spent theirs,
   * which for 50 new networks would take ten seconds. So beyond one user's credit, the price rises with the amount that
   * has been spent, and n full credits last only as long as 1 + ln n.
   */
  #spendCredit(position: number, ms: number): number {
    const price = Math.max(1, this.#spentCreditMs / this.#creditMs);
    const spentMs = Math.min(ms * price, Math.max(0, this.#clockMs - position));
    this.#spentCreditMs += spentMs;
    return Math.max(ms, spentMs);
  }

  #getPosition({ usedMs }: T): number {
    return usedMs === undefined
      ? this.#clockMs - this.#newcomerCreditMs
      : Math.max(usedMs, this.#clockMs - this.#creditMs);
  }
}

/**
 * Decides which token is looked at next. A token waits for its time, and then for room in its lane. Each lane has a budget
 * of its own, so no number of clusters that hang or have gone can delay one that answers. Pure.
 */
import { Heap, type HeapItem } from "#lib/heap.ts";
import { TokenBucket } from "#lib/limits/token-bucket.ts";

const LANES = {
  /** The cluster has answered quickly. Beyond 2,000 such clusters, each is looked at less often. */
  live: { looksPerSecond: 200, requestsMax: 256 },
  /** It has answered, but a member has kept us waiting, as a machine without power does. */
  slow: { looksPerSecond: 100, requestsMax: 256 },
  /** It has lost its majority a moment ago. */
  lost: { looksPerSecond: 50, requestsMax: 128 },
  /** Its token has just completed. */
  new: { looksPerSecond: 20, requestsMax: 64 },
  silent: { looksPerSecond: 10, requestsMax: 32 },
};

export type Lane = keyof typeof LANES;

export interface Scheduled extends HeapItem {
  lane: Lane;
  dueAt: number;
  /** Among the due items of a lane, the lowest goes first. */
  rank: number;
}

interface LaneState<T extends Scheduled> {
  readonly due: Heap<T>;
  readonly looks: TokenBucket;
  readonly requestsMax: number;
  requests: number;
}

export class LookSchedule<T extends Scheduled> {
  readonly #waiting = new Heap<T>((a, b) => a.dueAt < b.dueAt);
  readonly #lanes: Readonly<Record<Lane, LaneState<T>>>;
  /** The items up to this time have moved to their lanes. */
  #releasedUntil = Number.NEGATIVE_INFINITY;

  /** @param now Milliseconds on a clock that never jumps, as are all times here. */
  constructor(now: number) {
    const create = (lane: Lane): LaneState<T> => {
      const { looksPerSecond, requestsMax } = LANES[lane];
      const looks = new TokenBucket(looksPerSecond, looksPerSecond, now);
      return { due: new Heap((a, b) => a.rank < b.rank), looks, requestsMax, requests: 0 };
    };
    this.#lanes = {
      live: create("live"),
      slow: create("slow"),
      lost: create("lost"),
      new: create("new"),
      silent: create("silent"),
    };
  }

  /** Adds an item, or moves it. */
  set(item: T, place: Pick<Scheduled, "lane" | "dueAt" | "rank">): void {
    this.remove(item);
    item.lane = place.lane;
    item.dueAt = place.dueAt;
    item.rank = place.rank;
    this.#findHeap(item).set(item);
  }

  remove(item: T): void {
    this.#findHeap(item).remove(item);
  }

  #findHeap({ lane, dueAt }: T): Heap<T> {
    return dueAt <= this.#releasedUntil ? this.#lanes[lane].due : this.#waiting;
  }

  /** Removes and yields the items that may start now. Call `countRequests` for each before you take the next. */
  *takeDue(now: number): Generator<T> {
    this.#releasedUntil = now;
    for (let item = this.#waiting.top; item !== undefined && item.dueAt <= now; item = this.#waiting.top) {
      this.#waiting.remove(item);
      this.#lanes[item.lane].due.set(item);
    }
    for (const lane of Object.values(this.#lanes))
      for (let item = lane.due.top; item !== undefined; item = lane.due.top) {
        if (lane.requests >= lane.requestsMax || lane.looks.getTokens(now) < 1) break;
        lane.due.remove(item);
        lane.looks.take(now);
        yield item;
      }
  }

  countRequests(lane: Lane, change: number): void {
    this.#lanes[lane].requests += change;
  }

  /** Gives a look back to its lane, because it has taken its token to another lane, or has asked nobody. */
  refund(lane: Lane, now: number): void {
    this.#lanes[lane].looks.take(now, -1);
  }
}

/**
 * Decides which token is looked at next. A token waits for its time, and then for room in its lane. Each lane has a budget
 * of its own, so no number of clusters that hang or have gone can delay one that answers. Pure.
 */
import { Heap, type HeapItem } from "#lib/heap.ts";
import { TokenBucket } from "#lib/limits/token-bucket.ts";

const LANES = {
  /** The cluster has answered quickly. Beyond 2,000 such clusters, each is looked at less often. */
  live: { looksPerSecond: 200, requestsMax: 512 },
  /** It still counts as seen, but a member has kept us waiting, as a machine without power does. */
  slow: { looksPerSecond: 100, requestsMax: 768 },
  /** It will probably answer soon: its token has just been completed or edited, or it has just lost its majority. */
  expected: { looksPerSecond: 20, requestsMax: 128 },
  silent: { looksPerSecond: 10, requestsMax: 64 },
  /** Its token is not watched, and the daily sweep has come to it. */
  sweep: { looksPerSecond: 10, requestsMax: 64 },
};
/** About the CPU time of a look. A lane starts one look for each such time that the event loop has been idle. */
const LOOK_MS = 3;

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
      expected: create("expected"),
      silent: create("silent"),
      sweep: create("sweep"),
    };
  }

  /** Whether no item will ever be due. */
  get isIdle(): boolean {
    const isWaiting = Number.isFinite(this.#waiting.top?.dueAt);
    return !isWaiting && Object.values(this.#lanes).every(({ due }) => due.size === 0);
  }

  hasDue(lane: Lane): boolean {
    return this.#lanes[lane].due.size > 0;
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

  /**
   * Removes and yields the items that may start now. Call `countRequests` for each before you take the next.
   * @param idleMs The time that the event loop has had to spare since the last call. Without any, each lane starts one look.
   */
  *takeDue(now: number, idleMs = Number.POSITIVE_INFINITY): Generator<T> {
    this.#releasedUntil = now;
    for (let item = this.#waiting.top; item !== undefined && item.dueAt <= now; item = this.#waiting.top) {
      this.#waiting.remove(item);
      this.#lanes[item.lane].due.set(item);
    }
    for (const lane of Object.values(this.#lanes))
      for (let spareMs = idleMs; spareMs >= 0; spareMs -= LOOK_MS) {
        const item = lane.due.top;
        if (item === undefined || lane.requests >= lane.requestsMax || lane.looks.getTokens(now) < 1) break;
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

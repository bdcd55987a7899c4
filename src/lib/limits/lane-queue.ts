/**
 * Lets the connections of one address take turns in rounds. Ranking them by the time that they have used, as
 * `FairQueue` does, would make equal connections unequal: a garbage collection or another process adds to one
 * connection's time, and that connection then waits for several rounds. Pure.
 */
import { Heap } from "../heap.ts";

/** The time that the waiting lanes share in one round. */
const ROUND_MS = 25;
/** A lane's largest share of a round, which applies while only a few lanes wait. */
const SHARE_MS_MAX = 5;

export class LaneUser {
  heapIndex = -1;
  /** The lowest place goes first. It is undefined before the lane's first use. */
  place: number | undefined;
  /** The time that the lane has used since it got its place. */
  usedMs = 0;
  /** Lets a new lane start at the front of the round instead of in the middle. */
  startsAtFront = false;
}

/**
 * A lane keeps its place until it has used its share of a round, even while it is idle. A connection with few requests
 * therefore goes before the busy ones, and a busy one sends its responses together.
 */
export class LaneQueue<T extends LaneUser> {
  readonly #waiting = new Heap<T>((a, b) => (a.place ?? 0) < (b.place ?? 0));
  #lastPlace = 0;

  get next(): T | undefined {
    return this.#waiting.top;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** Does nothing if the lane is already waiting. */
  add(lane: T): void {
    if (lane.heapIndex !== -1) return;
    // A new lane starts in the middle. At the front, a client could keep the others waiting by reconnecting.
    lane.place ??= ++this.#lastPlace - (lane.startsAtFront ? this.size : this.size / 2);
    this.#waiting.set(lane);
  }

  remove(lane: T): void {
    this.#waiting.remove(lane);
  }

  /** Sends the lane to the back once it has used its share. Any time beyond that share is forgiven. */
  charge(lane: T, ms: number): void {
    lane.usedMs += ms;
    if (lane.usedMs < Math.min(SHARE_MS_MAX, ROUND_MS / (this.size + 1))) return;
    lane.usedMs = 0;
    lane.place = ++this.#lastPlace;
    if (lane.heapIndex !== -1) this.#waiting.set(lane);
  }
}

/**
 * What is due first comes first: a binary heap in which each item knows its place, so that any can be moved or taken
 * out in O(log n), and a million can be put in order in O(n). Pure.
 */
import { must } from "../../../lib/assert.ts";

/** Of a clock that only goes on, from a beginning of its own. */
export type Milliseconds = number;

export interface Queued {
  dueAt: Milliseconds;
  /** In the heap; -1: in none. */
  place: number;
}

export class ExpiryQueue<T extends Queued> {
  #items: T[] = [];

  get size(): number {
    return this.#items.length;
  }

  /** Undefined: it is empty. */
  get top(): T | undefined {
    return this.#items[0];
  }

  /** In place of all that was in it. The array is the queue's from now on. */
  rebuild(items: T[]): void {
    this.clear();
    this.#items = items;
    for (const [place, item] of items.entries()) item.place = place;
    for (let at = (items.length >> 1) - 1; at >= 0; at -= 1) this.#down(at, this.#at(at));
  }

  clear(): void {
    for (const item of this.#items) item.place = -1;
    this.#items = [];
  }

  /** Puts it in, or to another place if it is in. */
  set(item: T, dueAt: Milliseconds): void {
    item.dueAt = dueAt;
    if (item.place === -1) {
      item.place = this.#items.length;
      this.#items.push(item);
    }
    this.#up(item.place, item);
    this.#down(item.place, item);
  }

  /** One that is not in it stays out of it. */
  remove(item: T): void {
    const { place } = item;
    if (place === -1) return;
    item.place = -1;
    const last = must(this.#items.pop(), () => `an item has place ${place} in an empty queue`);
    if (last === item) return;
    this.#up(place, last);
    this.#down(last.place, last);
  }

  #up(from: number, item: T): void {
    let at = from;
    while (at > 0) {
      const above = (at - 1) >> 1;
      const other = this.#at(above);
      if (item.dueAt >= other.dueAt) break;
      this.#put(at, other);
      at = above;
    }
    this.#put(at, item);
  }

  #down(from: number, item: T): void {
    const { length } = this.#items;
    let at = from;
    for (let below = 2 * at + 1; below < length; below = 2 * at + 1) {
      let other = this.#at(below);
      if (below + 1 < length) {
        const right = this.#at(below + 1);
        if (right.dueAt < other.dueAt) {
          other = right;
          below += 1;
        }
      }
      if (other.dueAt >= item.dueAt) break;
      this.#put(at, other);
      at = below;
    }
    this.#put(at, item);
  }

  #at(place: number): T {
    return must(this.#items[place], () => `place ${place} of ${this.#items.length} is empty`);
  }

  #put(place: number, item: T): void {
    this.#items[place] = item;
    item.place = place;
  }
}

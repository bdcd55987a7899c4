/** A binary min-heap. Items store their own position, so any item can be moved or removed in O(log n). Pure. */
import { must } from "./assert.ts";

export interface HeapItem {
  /** Maintained by the heap; -1 while the item is outside it. */
  heapIndex: number;
}

export class Heap<T extends HeapItem> {
  readonly #isBefore: (a: T, b: T) => boolean;
  #items: T[] = [];

  constructor(isBefore: (a: T, b: T) => boolean) {
    this.#isBefore = isBefore;
  }

  get size(): number {
    return this.#items.length;
  }

  get top(): T | undefined {
    return this.#items[0];
  }

  /** The item that comes next after `top`. */
  get second(): T | undefined {
    const [, left, right] = this.#items;
    return left !== undefined && right !== undefined && this.#isBefore(right, left) ? right : left;
  }

  /** Replaces the contents in O(n), and takes ownership of the array. */
  rebuild(items: T[]): void {
    this.clear();
    this.#items = items;
    for (const [index, item] of items.entries()) item.heapIndex = index;
    for (let at = (items.length >> 1) - 1; at >= 0; at -= 1) this.#siftDown(at, this.#getAt(at));
  }

  clear(): void {
    for (const item of this.#items) item.heapIndex = -1;
    this.#items = [];
  }

  /** Inserts an item, or repositions it after its priority has changed. */
  set(item: T): void {
    if (item.heapIndex === -1) {
      item.heapIndex = this.#items.length;
      this.#items.push(item);
    }
    this.#siftUp(item.heapIndex, item);
    this.#siftDown(item.heapIndex, item);
  }

  /** Does nothing if the item is not in the heap. */
  remove(item: T): void {
    const index = item.heapIndex;
    if (index === -1) return;
    item.heapIndex = -1;
    const last = must(this.#items.pop(), () => `an item has index ${index} in an empty heap`);
    if (last === item) return;
    this.#siftUp(index, last);
    this.#siftDown(last.heapIndex, last);
  }

  #siftUp(from: number, item: T): void {
    let at = from;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const other = this.#getAt(parent);
      if (!this.#isBefore(item, other)) break;
      this.#put(at, other);
      at = parent;
    }
    this.#put(at, item);
  }

  #siftDown(from: number, item: T): void {
    const { length } = this.#items;
    let at = from;
    for (let child = 2 * at + 1; child < length; child = 2 * at + 1) {
      let other = this.#getAt(child);
      if (child + 1 < length) {
        const right = this.#getAt(child + 1);
        if (this.#isBefore(right, other)) {
          other = right;
          child += 1;
        }
      }
      if (!this.#isBefore(other, item)) break;
      this.#put(at, other);
      at = child;
    }
    this.#put(at, item);
  }

  #getAt(index: number): T {
    return must(this.#items[index], () => `index ${index} of ${this.#items.length} is empty`);
  }

  #put(index: number, item: T): void {
    this.#items[index] = item;
    item.heapIndex = index;
  }
}

/**
 * The last 1000 events of the whole store, for watches that begin in the past. Pure.
 * Source: etcd `server/etcdserver/api/v2store/{event_history,event_queue}.go`.
 */
import { must } from "../../../lib/assert.ts";
import type { Event } from "./event.ts";

/** A watch that starts before the oldest kept event fails with code 401. */
export const HISTORY_CAPACITY = 1000;

/** A ring buffer with `HISTORY_CAPACITY` slots, which holds `size` events starting at `front`. */
export interface SavedHistory {
  readonly events: readonly (Event | undefined)[];
  readonly size: number;
  readonly front: number;
  readonly back: number;
  readonly startIndex: number;
  readonly lastIndex: number;
}

export class EventHistory {
  #events: (Event | undefined)[];
  #size = 0;
  #front = 0;
  #back = 0;
  #startIndex = 0;
  #lastIndex = 0;

  constructor(saved?: SavedHistory) {
    this.#events = saved?.events.slice() ?? Array.from({ length: HISTORY_CAPACITY }, () => undefined);
    if (saved === undefined) return;
    ({
      size: this.#size,
      front: this.#front,
      back: this.#back,
      startIndex: this.#startIndex,
      lastIndex: this.#lastIndex,
    } = saved);
  }

  /** The index of the oldest event, or 0 if the history is empty. */
  get startIndex(): number {
    return this.#startIndex;
  }

  add(event: Event): void {
    this.#events[this.#back] = event;
    this.#back = (this.#back + 1) % HISTORY_CAPACITY;
    if (this.#size === HISTORY_CAPACITY) this.#front = (this.#front + 1) % HISTORY_CAPACITY;
    else this.#size += 1;
    this.#lastIndex = event.node.modifiedIndex;
    this.#startIndex = must(this.#events[this.#front], () => "the oldest event is absent").node.modifiedIndex;
  }

  /**
   * Returns the first event at or after `since` that matches a watch of `path`. Hidden keys match, unlike in a live
   * watch. The caller must check `since` against `startIndex` first.
   */
  find(path: string, recursive: boolean, since: number): Event | undefined {
    if (since > this.#lastIndex) return undefined;
    const below = path.endsWith("/") ? path : `${path}/`;
    // Events have consecutive indexes.
    for (let skip = Math.max(0, since - this.#startIndex); skip < this.#size; skip += 1) {
      const event = this.#events[(this.#front + skip) % HISTORY_CAPACITY];
      if (event !== undefined && !event.refresh && matches(event, path, below, recursive)) return event;
    }
    return undefined;
  }

  /** Returns a copy that later events do not affect. */
  save(): SavedHistory {
    return {
      events: this.#events.slice(),
      size: this.#size,
      front: this.#front,
      back: this.#back,
      startIndex: this.#startIndex,
      lastIndex: this.#lastIndex,
    };
  }
}

function matches(
  { action, node, prevNode }: Event,
  path: string,
  below: string,
  recursive: boolean,
): boolean {
  const { key } = node;
  if (key === path || (recursive && key.startsWith(below))) return true;
  // Deleting a directory deletes its descendants. etcd compares string prefixes, so /foo also matches /foobar.
  const gone = action === "delete" || action === "expire";
  return gone && prevNode?.dir === true && path.startsWith(prevNode.key);
}

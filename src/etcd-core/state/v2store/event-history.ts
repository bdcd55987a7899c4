/**
 * The last 1000 events of the whole store, for watches that begin in the past. Pure.
 * Source: etcd `server/etcdserver/api/v2store/{event_history,event_queue}.go`.
 */
import { must } from "#lib/assert.ts";
import type { Event, NodeView } from "./event.ts";

/** A watch that starts before the oldest kept event fails with code 401. */
export const HISTORY_CAPACITY = 1000;

/** A ring buffer with `HISTORY_CAPACITY` slots, which holds `size` events starting at `front`. */
export interface SavedHistory {
  readonly events: (Event | undefined)[];
  size: number;
  front: number;
  back: number;
  startIndex: number;
  lastIndex: number;
}

export class EventHistory {
  readonly #ring: SavedHistory;

  constructor(saved?: SavedHistory) {
    const events = saved?.events.slice() ?? Array.from({ length: HISTORY_CAPACITY }, () => undefined);
    this.#ring = { size: 0, front: 0, back: 0, startIndex: 0, lastIndex: 0, ...saved, events };
  }

  /** The index of the oldest event, or 0 if the history is empty. */
  get startIndex(): number {
    return this.#ring.startIndex;
  }

  add(event: Event): void {
    const ring = this.#ring;
    ring.events[ring.back] = event.refresh ? withoutValues(event) : event;
    ring.back = (ring.back + 1) % HISTORY_CAPACITY;
    if (ring.size === HISTORY_CAPACITY) ring.front = (ring.front + 1) % HISTORY_CAPACITY;
    else ring.size += 1;
    ring.lastIndex = event.node.modifiedIndex;
    ring.startIndex = must(ring.events[ring.front], () => "the oldest event is absent").node.modifiedIndex;
  }

  /**
   * Returns the first event at or after `since` that matches a watch of `path`. Hidden keys match, unlike in a live
   * watch. The caller must check `since` against `startIndex` first.
   */
  find(path: string, recursive: boolean, since: number): Event | undefined {
    const ring = this.#ring;
    if (since > ring.lastIndex) return undefined;
    const below = path.endsWith("/") ? path : `${path}/`;
    // Events have consecutive indexes.
    for (let skip = Math.max(0, since - ring.startIndex); skip < ring.size; skip += 1) {
      const event = ring.events[(ring.front + skip) % HISTORY_CAPACITY];
      if (event !== undefined && !event.refresh && matches(event, path, below, recursive)) return event;
    }
    return undefined;
  }

  /** Returns a copy that later events do not affect. */
  save(): SavedHistory {
    return { ...this.#ring, events: this.#ring.events.slice() };
  }
}

/**
 * Strips the values from a refresh event, which no watch receives anyway. Otherwise 1,000 short requests could put
 * 2,000 copies of one large value into a snapshot.
 */
function withoutValues(event: Event): Event {
  const clearValue = (node: NodeView): NodeView => ({ ...node, value: node.value && "" });
  return { ...event, node: clearValue(event.node), prevNode: event.prevNode && clearValue(event.prevNode) };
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

/**
 * The v2 watchers by path. Events are queued during a change, and `flush` delivers them once it is complete. Pure.
 * Source: etcd `server/etcdserver/api/v2store/{watcher,watcher_hub}.go`.
 */
import type { Event } from "./event.ts";

/**
 * Events arrive through `onEvent` in order, until `onEnd`. A watch ends after its first event unless it is a stream,
 * and when the store recovers from a snapshot. A slow reader must keep its own bounded buffer.
 */
export interface V2Watch {
  /** The store's index when the watch began. */
  readonly startIndex: number;
  cancel(): void;
}

export interface WatchRequest {
  readonly path: string;
  readonly recursive: boolean;
  readonly stream: boolean;
  /** The first index to report, or 0 for the next change. */
  readonly since: number;
  readonly onEvent: (event: Event) => void;
  /** `recovered` means that a snapshot has replaced the store (code 400). */
  readonly onEnd: (reason: "done" | "recovered") => void;
}

class Watcher implements V2Watch {
  readonly path: string;
  readonly startIndex: number;
  readonly since: number;
  readonly request: WatchRequest;
  readonly #pending: Event[] = [];
  readonly #hub: WatcherHub;
  #isEnded = false;

  constructor(hub: WatcherHub, path: string, startIndex: number, since: number, request: WatchRequest) {
    this.#hub = hub;
    this.path = path;
    this.startIndex = startIndex;
    this.since = since;
    this.request = request;
  }

  enqueue(event: Event): void {
    this.#pending.push(event);
  }

  cancel(): void {
    this.#isEnded = true;
    this.#hub.remove(this);
  }

  deliver(): void {
    for (const event of this.#pending.splice(0)) {
      if (this.#isEnded) return;
      this.request.onEvent(event);
      if (!this.request.stream) this.end("done");
    }
  }

  end(reason: "done" | "recovered"): void {
    if (this.#isEnded) return;
    this.cancel();
    this.request.onEnd(reason);
  }
}

export class WatcherHub {
  readonly #byPath = new Map<string, Set<Watcher>>();
  /** Watchers with queued events, in order. */
  #pending: Watcher[] = [];
  #count = 0;

  /** The number of open watches. */
  get count(): number {
    return this.#count;
  }

  /**
   * Starts a watch.
   * @param past Events from the history, which are delivered at once. Unless the watch is a stream, it ends after the
   * first.
   */
  watch(
    path: string,
    since: number,
    storeIndex: number,
    request: WatchRequest,
    past: readonly Event[],
  ): V2Watch {
    const watcher = new Watcher(this, path, storeIndex, since, request);
    for (const event of past) watcher.enqueue(event);
    if (request.stream || past.length === 0) this.#add(watcher);
    watcher.deliver();
    return watcher;
  }

  /** Queues the event for the watchers of its path and of all ancestors. */
  notify(event: Event): void {
    if (this.#count === 0) return;
    const { key } = event.node;
    this.notifyPath(event, "/", false);
    for (let end = key.indexOf("/", 1); end !== -1; end = key.indexOf("/", end + 1)) {
      this.notifyPath(event, key.slice(0, end), false);
    }
    if (key !== "/") this.notifyPath(event, key, false);
  }

  /** Queues the event for the watchers of one path. @param isGone Whether the event deletes that path. */
  notifyPath(event: Event, path: string, isGone: boolean): void {
    const watchers = this.#byPath.get(path);
    if (watchers === undefined) return;
    const isItself = event.node.key === path;
    if (!isItself && isHiddenFrom(path, event.node.key)) return;
    for (const watcher of watchers) {
      if (!(watcher.request.recursive || isItself || isGone) || event.node.modifiedIndex < watcher.since)
        continue;
      watcher.enqueue(event);
      this.#pending.push(watcher);
    }
  }

  /** Delivers the queued events in order. */
  flush(): void {
    while (this.#pending.length > 0) {
      const pending = this.#pending;
      this.#pending = [];
      for (const watcher of pending) watcher.deliver();
    }
  }

  /** Ends all watches, because a snapshot has replaced the store. */
  endAll(): void {
    const all = [...this.#byPath.values()].flatMap((watchers) => [...watchers]);
    for (const watcher of all) watcher.end("recovered");
  }

  remove(watcher: Watcher): void {
    const watchers = this.#byPath.get(watcher.path);
    if (watchers?.delete(watcher) !== true) return;
    this.#count -= 1;
    if (watchers.size === 0) this.#byPath.delete(watcher.path);
  }

  #add(watcher: Watcher): void {
    const watchers = this.#byPath.get(watcher.path);
    if (watchers === undefined) this.#byPath.set(watcher.path, new Set([watcher]));
    else watchers.add(watcher);
    this.#count += 1;
  }
}

/** Whether the path from `watched` down to `key` has a hidden name. */
function isHiddenFrom(watched: string, key: string): boolean {
  // If `watched` is inside a deleted directory, the slice is empty.
  return `/${key.slice(watched.length)}`.includes("/_");
}

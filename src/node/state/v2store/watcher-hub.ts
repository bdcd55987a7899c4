/**
 * Who waits for changes of which paths. Pure: what is told is collected while the store changes, and handed over by
 * `flush` when the change is complete. Source: etcd `server/etcdserver/api/v2store/{watcher,watcher_hub}.go`.
 */
import type { Event } from "./event.ts";
import type { Watch, WatchRequest } from "./store.ts";

class Watcher implements Watch {
  readonly path: string;
  readonly startIndex: number;
  readonly since: number;
  readonly request: WatchRequest;
  /** Told to it, to be handed over when the change is complete. */
  readonly #told: Event[] = [];
  readonly #hub: WatcherHub;
  #isEnded = false;

  constructor(hub: WatcherHub, path: string, startIndex: number, since: number, request: WatchRequest) {
    this.#hub = hub;
    this.path = path;
    this.startIndex = startIndex;
    this.since = since;
    this.request = request;
  }

  tell(event: Event): void {
    this.#told.push(event);
  }

  cancel(): void {
    this.#isEnded = true;
    this.#hub.remove(this);
  }

  /** A watch of one event is done with it. */
  handOver(): void {
    for (const event of this.#told.splice(0)) {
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
  /** Told something, in order; handed over by `flush`. */
  #told: Watcher[] = [];
  #count = 0;

  /** Watches that wait for changes to come. */
  get count(): number {
    return this.#count;
  }

  /** @param past What it is told of the past; a watch of one event is done with that. */
  watch(
    path: string,
    since: number,
    storeIndex: number,
    request: WatchRequest,
    past: readonly Event[],
  ): Watch {
    const watcher = new Watcher(this, path, storeIndex, since, request);
    for (const event of past) watcher.tell(event);
    if (request.stream || past.length === 0) this.#add(watcher);
    watcher.handOver();
    return watcher;
  }

  /** Tells the watches of the event's path and of all above it. */
  notify(event: Event): void {
    if (this.#count === 0) return;
    const { key } = event.node;
    this.tell(event, "/", false);
    for (let end = key.indexOf("/", 1); end !== -1; end = key.indexOf("/", end + 1)) {
      this.tell(event, key.slice(0, end), false);
    }
    if (key !== "/") this.tell(event, key, false);
  }

  /** Tells the watches of one path. @param isGone The path itself went away: also those that are not recursive. */
  tell(event: Event, path: string, isGone: boolean): void {
    const watchers = this.#byPath.get(path);
    if (watchers === undefined) return;
    const isItself = event.node.key === path;
    if (!isItself && isHiddenFrom(path, event.node.key)) return;
    for (const watcher of watchers) {
      if (!(watcher.request.recursive || isItself || isGone) || event.node.modifiedIndex < watcher.since)
        continue;
      watcher.tell(event);
      this.#told.push(watcher);
    }
  }

  /** Hands over what was told since the last time, to each in order. */
  flush(): void {
    while (this.#told.length > 0) {
      const told = this.#told;
      this.#told = [];
      for (const watcher of told) watcher.handOver();
    }
  }

  /** Ends all watches: the store is another one. */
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

/** True where the way from the watched path down to the changed key leads through a hidden name. */
function isHiddenFrom(watched: string, key: string): boolean {
  // What is watched may also be below a directory that went: then nothing is left over.
  return `/${key.slice(watched.length)}`.includes("/_");
}

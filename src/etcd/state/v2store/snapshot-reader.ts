/**
 * Parses a v2 store snapshot from etcd 3.4, 3.5 or quorate. Fields may come in any order, and unknown ones are skipped.
 * The history and the statistics are optional, because storage tools omit them. Pure.
 */
import { catchRejection, RefusedError } from "#lib/errors.ts";
import { parseGoTime } from "#lib/go/json.ts";
import { JsonReader } from "#lib/json-reader.ts";
import { ACTIONS, type Action, type Event, type NodeView } from "./event.ts";
import { EventHistory, HISTORY_CAPACITY, type SavedHistory } from "./event-history.ts";
import { PERMANENT, STORE_VERSION, type StoreState } from "./snapshot-writer.ts";
import { emptyStats, STAT_NAMES, type StatName, type Stats } from "./statistics.ts";
import { Children, TreeNode } from "./tree-node.ts";

/** @throws RefusedError v2_snapshot */
export function readStore(saved: Uint8Array): StoreState {
  const state = catchRejection(() => new StoreReader(saved).read());
  if (state instanceof RefusedError) throw invalidSnapshotError(state.message, { cause: state });
  return state;
}

function invalidSnapshotError(what: string, options?: ErrorOptions): RefusedError {
  return new RefusedError("v2_snapshot", `invalid v2 store snapshot: ${what}`, options);
}

/** A node whose end has not been read yet. */
interface OpenNode {
  readonly path: string;
  readonly name: string;
  created: number;
  modified: number;
  expiration: bigint | undefined;
  value: string;
  children: Children | undefined;
  isAmongChildren: boolean;
}

type Queue = Pick<SavedHistory, "events" | "size" | "front" | "back"> & { readonly capacity: number };
const EMPTY_QUEUE: Queue = { events: [], size: 0, front: 0, back: 0, capacity: 0 };

class StoreReader {
  readonly #json: JsonReader;

  constructor(saved: Uint8Array) {
    this.#json = new JsonReader(saved);
  }

  read(): StoreState {
    const json = this.#json;
    let root: TreeNode | undefined;
    let index: number | undefined;
    let history: SavedHistory | undefined;
    let stats = emptyStats();
    for (const key of json.keys()) {
      if (key === "Root") root = this.#readTree();
      else if (key === "CurrentIndex") index = json.safeInteger();
      else if (key === "WatcherHub") history = this.#readWatcherHub();
      else if (key === "Stats") stats = this.#readStats();
      else if (key === "CurrentVersion") this.#checkVersion();
      else json.skip();
    }
    json.end();
    if (root === undefined) throw invalidSnapshotError("it has no Root");
    if (root.children === undefined) throw invalidSnapshotError("its Root is a file");
    if (index === undefined) throw invalidSnapshotError("it has no CurrentIndex");
    return { root, index, history: history ?? new EventHistory().save(), stats };
  }

  #checkVersion(): void {
    const version = this.#json.safeInteger();
    if (version !== STORE_VERSION)
      throw invalidSnapshotError(`its version is ${version}, but only ${STORE_VERSION} is supported`);
  }

  /** Reads the tree with an explicit stack, because a deep path could overflow the call stack. */
  #readTree(): TreeNode {
    const json = this.#json;
    const open: OpenNode[] = [this.#openNode("/", "")];
    for (;;) {
      const node = open.at(-1);
      if (node === undefined) throw invalidSnapshotError("its tree is malformed");
      const key = json.key();
      if (node.isAmongChildren) {
        if (key === undefined) node.isAmongChildren = false;
        else if (!json.skipNull())
          open.push(this.#openNode(node.path === "/" ? `/${key}` : `${node.path}/${key}`, key));
      } else if (key === undefined) {
        open.pop();
        const { path, name, value, children, created, modified, expiration } = node;
        const isFile = children === undefined;
        const done = new TreeNode(path, isFile ? value : "", children, created, modified, expiration);
        const parent = open.at(-1);
        if (parent === undefined) return done;
        parent.children?.entries.set(name, done);
      } else {
        this.#readNodeField(node, key);
      }
    }
  }

  #openNode(path: string, name: string): OpenNode {
    this.#json.enterObject();
    return {
      path,
      name,
      created: 0,
      modified: 0,
      expiration: undefined,
      value: "",
      children: undefined,
      isAmongChildren: false,
    };
  }

  #readNodeField(node: OpenNode, key: string): void {
    const json = this.#json;
    switch (key) {
      case "CreatedIndex":
        node.created = json.safeInteger();
        return;
      case "ModifiedIndex":
        node.modified = json.safeInteger();
        return;
      case "ExpireTime":
        node.expiration = this.#readTime();
        return;
      case "Value":
        node.value = json.string();
        return;
      case "Children":
        if (json.skipNull()) return;
        json.enterObject();
        node.children ??= new Children();
        node.isAmongChildren = true;
        return;
      default:
        // This includes Path, which follows from the node's position.
        json.skip();
    }
  }

  #readTime(): bigint | undefined {
    const text = this.#json.string();
    if (text === PERMANENT) return undefined;
    const time = parseGoTime(text);
    if (time === undefined) throw invalidSnapshotError(`${JSON.stringify(text)} is not a valid time`);
    return time;
  }

  #readWatcherHub(): SavedHistory | undefined {
    const json = this.#json;
    let history: SavedHistory | undefined;
    if (json.skipNull()) return undefined;
    for (const key of json.keys()) {
      if (key === "EventHistory" && json.kind === "object") history = this.#readHistory();
      else json.skip();
    }
    return history;
  }

  #readHistory(): SavedHistory {
    const json = this.#json;
    let queue = EMPTY_QUEUE;
    let startIndex = 0;
    let lastIndex = 0;
    for (const key of json.keys()) {
      if (key === "StartIndex") startIndex = json.safeInteger();
      else if (key === "LastIndex") lastIndex = json.safeInteger();
      else if (key === "Queue") queue = this.#readQueue();
      else json.skip();
    }
    const { events, size, front, back, capacity } = queue;
    const isCompatible =
      capacity === HISTORY_CAPACITY && events.length === capacity && (front + size) % capacity === back;
    if (isCompatible && size <= capacity) return { events, size, front, back, startIndex, lastIndex };
    // The queue has another capacity or inconsistent counters, so rebuild it.
    const rebuilt = new EventHistory();
    for (let skip = 0; skip < Math.min(size, events.length); skip += 1) {
      const event = events[(front + skip) % events.length];
      if (event !== undefined) rebuilt.add(event);
    }
    return rebuilt.save();
  }

  #readQueue(): Queue {
    const json = this.#json;
    const queue = { ...EMPTY_QUEUE };
    for (const key of json.keys()) {
      if (key === "Size") queue.size = json.safeInteger();
      else if (key === "Front") queue.front = json.safeInteger();
      else if (key === "Back") queue.back = json.safeInteger();
      else if (key === "Capacity") queue.capacity = json.safeInteger();
      else if (key !== "Events") json.skip();
      else if (!json.skipNull())
        queue.events = json.list(() => (json.skipNull() ? undefined : this.#readEvent()));
    }
    return queue;
  }

  #readEvent(): Event {
    const json = this.#json;
    let action: Action | undefined;
    let node: NodeView | undefined;
    let prevNode: NodeView | undefined;
    let refresh = false;
    for (const key of json.keys()) {
      if (key === "action") action = parseAction(json.string());
      else if (key === "node") node = this.#readNodeView();
      else if (key === "prevNode") prevNode = json.skipNull() ? undefined : this.#readNodeView();
      else if (key === "refresh") refresh = json.boolean();
      else json.skip();
    }
    if (action === undefined || node === undefined)
      throw invalidSnapshotError("an event has no action or no node");
    return { action, node, prevNode, etcdIndex: node.modifiedIndex, refresh };
  }

  /** Reads an event's node. Events in the history never list child nodes. */
  #readNodeView(): NodeView {
    const json = this.#json;
    let key = "";
    let value: string | undefined;
    let dir = false;
    let expiration: bigint | undefined;
    let ttl = 0;
    let modifiedIndex = 0;
    let createdIndex = 0;
    for (const field of json.keys()) {
      if (field === "key") key = json.string();
      else if (field === "value") value = json.string();
      else if (field === "dir") dir = json.boolean();
      else if (field === "expiration") expiration = this.#readTime();
      else if (field === "ttl") ttl = json.safeInteger();
      else if (field === "modifiedIndex") modifiedIndex = json.safeInteger();
      else if (field === "createdIndex") createdIndex = json.safeInteger();
      else json.skip();
    }
    return { key, value, dir, expiration, ttl, nodes: undefined, modifiedIndex, createdIndex };
  }

  #readStats(): Stats {
    const json = this.#json;
    const stats = emptyStats();
    if (json.skipNull()) return stats;
    for (const key of json.keys()) {
      if (isStatName(key)) stats[key] = json.safeInteger();
      else json.skip();
    }
    return stats;
  }
}

function isStatName(name: string): name is StatName {
  return (STAT_NAMES as readonly string[]).includes(name);
}

function parseAction(name: string): Action {
  const action = ACTIONS.find((known) => known === name);
  if (action === undefined) throw invalidSnapshotError(`${JSON.stringify(name)} is not a valid action`);
  return action;
}

/**
 * Parses a v2 store snapshot from etcd 3.4, 3.5 or quorate. Fields may come in any order, and unknown ones are skipped.
 * The history and the statistics are optional, because storage tools omit them. Pure.
 */
import { orRefusal, RefusedError } from "#lib/errors.ts";
import { parseGoTime } from "#lib/go/json.ts";
import { JsonReader } from "#lib/json-reader.ts";
import { ACTIONS, type Action, type Event, type NodeView } from "./event.ts";
import { EventHistory, HISTORY_CAPACITY, type SavedHistory } from "./event-history.ts";
import { PERMANENT, STORE_VERSION, type StoreState } from "./snapshot-writer.ts";
import { emptyStats, STAT_NAMES, type StatName, type Stats } from "./statistics.ts";
import { Children, TreeNode } from "./tree-node.ts";

/** @throws RefusedError v2_snapshot */
export function readStore(saved: Uint8Array): StoreState {
  const state = orRefusal(() => new StoreReader(saved).read());
  if (state instanceof RefusedError) throw refused(state.message, { cause: state });
  return state;
}

function refused(what: string, options?: ErrorOptions): RefusedError {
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
      if (key === "Root") root = this.#tree();
      else if (key === "CurrentIndex") index = json.safeInteger();
      else if (key === "WatcherHub") history = this.#watcherHub();
      else if (key === "Stats") stats = this.#stats();
      else if (key === "CurrentVersion") this.#version();
      else json.skip();
    }
    json.end();
    if (root === undefined) throw refused("it has no Root");
    if (root.children === undefined) throw refused("its Root is a file");
    if (index === undefined) throw refused("it has no CurrentIndex");
    return { root, index, history: history ?? new EventHistory().save(), stats };
  }

  #version(): void {
    const version = this.#json.safeInteger();
    if (version !== STORE_VERSION)
      throw refused(`its version is ${version}, but only ${STORE_VERSION} is supported`);
  }

  /** Reads the tree with an explicit stack, because a deep path could overflow the call stack. */
  #tree(): TreeNode {
    const json = this.#json;
    const open: OpenNode[] = [this.#open("/", "")];
    for (;;) {
      const node = open.at(-1);
      if (node === undefined) throw refused("its tree is malformed");
      const key = json.key();
      if (node.isAmongChildren) {
        if (key === undefined) node.isAmongChildren = false;
        else if (!json.skipNull())
          open.push(this.#open(node.path === "/" ? `/${key}` : `${node.path}/${key}`, key));
      } else if (key === undefined) {
        open.pop();
        const { path, name, value, children, created, modified, expiration } = node;
        const isFile = children === undefined;
        const done = new TreeNode(path, isFile ? value : "", children, created, modified, expiration);
        const parent = open.at(-1);
        if (parent === undefined) return done;
        parent.children?.entries.set(name, done);
      } else {
        this.#nodeField(node, key);
      }
    }
  }

  #open(path: string, name: string): OpenNode {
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

  #nodeField(node: OpenNode, key: string): void {
    const json = this.#json;
    switch (key) {
      case "CreatedIndex":
        node.created = json.safeInteger();
        return;
      case "ModifiedIndex":
        node.modified = json.safeInteger();
        return;
      case "ExpireTime":
        node.expiration = this.#time();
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

  #time(): bigint | undefined {
    const text = this.#json.string();
    if (text === PERMANENT) return undefined;
    const time = parseGoTime(text);
    if (time === undefined) throw refused(`${JSON.stringify(text)} is not a valid time`);
    return time;
  }

  #watcherHub(): SavedHistory | undefined {
    const json = this.#json;
    let history: SavedHistory | undefined;
    if (json.skipNull()) return undefined;
    for (const key of json.keys()) {
      if (key === "EventHistory" && json.kind === "object") history = this.#history();
      else json.skip();
    }
    return history;
  }

  #history(): SavedHistory {
    const json = this.#json;
    let queue = EMPTY_QUEUE;
    let startIndex = 0;
    let lastIndex = 0;
    for (const key of json.keys()) {
      if (key === "StartIndex") startIndex = json.safeInteger();
      else if (key === "LastIndex") lastIndex = json.safeInteger();
      else if (key === "Queue") queue = this.#queue();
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

  #queue(): Queue {
    const json = this.#json;
    const queue = { ...EMPTY_QUEUE };
    for (const key of json.keys()) {
      if (key === "Size") queue.size = json.safeInteger();
      else if (key === "Front") queue.front = json.safeInteger();
      else if (key === "Back") queue.back = json.safeInteger();
      else if (key === "Capacity") queue.capacity = json.safeInteger();
      else if (key !== "Events") json.skip();
      else if (!json.skipNull())
        queue.events = json.list(() => (json.skipNull() ? undefined : this.#event()));
    }
    return queue;
  }

  #event(): Event {
    const json = this.#json;
    let action: Action | undefined;
    let node: NodeView | undefined;
    let prevNode: NodeView | undefined;
    let refresh = false;
    for (const key of json.keys()) {
      if (key === "action") action = actionNamed(json.string());
      else if (key === "node") node = this.#view();
      else if (key === "prevNode") prevNode = json.skipNull() ? undefined : this.#view();
      else if (key === "refresh") refresh = json.boolean();
      else json.skip();
    }
    if (action === undefined || node === undefined) throw refused("an event has no action or no node");
    return { action, node, prevNode, etcdIndex: node.modifiedIndex, refresh };
  }

  /** Reads an event's node. Events in the history never list child nodes. */
  #view(): NodeView {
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
      else if (field === "expiration") expiration = this.#time();
      else if (field === "ttl") ttl = json.safeInteger();
      else if (field === "modifiedIndex") modifiedIndex = json.safeInteger();
      else if (field === "createdIndex") createdIndex = json.safeInteger();
      else json.skip();
    }
    return { key, value, dir, expiration, ttl, nodes: undefined, modifiedIndex, createdIndex };
  }

  #stats(): Stats {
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

function actionNamed(name: string): Action {
  const action = ACTIONS.find((known) => known === name);
  if (action === undefined) throw refused(`${JSON.stringify(name)} is not a valid action`);
  return action;
}

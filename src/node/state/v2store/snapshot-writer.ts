/**
 * The saved store: etcd's JSON, made piece by piece while the store goes on. Pure.
 *
 * Nodes never change, so a save needs no copy of the tree: only what stood in a directory when the save began, for
 * directories that are changed before it has come by. The store notes that (`note`); it costs memory for what changes
 * meanwhile, not for what is there. Source: etcd `server/etcdserver/api/v2store/store.go` (Save).
 */
import { goString, goTime } from "../../../lib/go-json.ts";
import { utf8Encode } from "../../../lib/utf8.ts";
import type { SavedHistory } from "./event-history.ts";
import { compareAsBytes, nameOf } from "./path.ts";
import { renderSavedEvent } from "./render.ts";
import { renderStats, type Stats } from "./statistics.ts";
import type { Children, TreeNode } from "./tree-node.ts";

/** In UTF-16 units: about the size of the pieces. */
const PIECE_LENGTH = 65_536;

/**
 * Up to so many children are written in the order of their names, as etcd does; more in the order in which they came,
 * which says the same to every reader: sorting a million names would block for a second.
 */
const SORTED_CHILDREN_MAX = 20_000;

/** `time.Time{}` of Go: never expires. */
export const PERMANENT = "0001-01-01T00:00:00Z";
export const STORE_VERSION = 2;

/** What is saved, as of one moment. */
export interface StoreState {
  readonly root: TreeNode;
  readonly index: number;
  readonly history: SavedHistory;
  readonly stats: Stats;
}

export class Saving implements IterableIterator<Uint8Array> {
  readonly #number: number;
  readonly #texts: Iterator<string>;
  /** Pieces that were made before they were asked for. */
  readonly #made: Uint8Array[] = [];
  #isDone = false;

  /** @param number Of this save: greater than that of all before it. */
  constructor(number: number, state: StoreState) {
    this.#number = number;
    this.#texts = textsOf(state, number);
  }

  /** True while it needs to be told what changes. */
  get isDone(): boolean {
    return this.#isDone;
  }

  /** To be called before the entry `name` of `children` is changed. */
  note(children: Children, name: string): void {
    if (children.seenBy === this.#number) return;
    if (children.before === undefined || children.beforeOf !== this.#number) {
      children.before = new Map();
      children.beforeOf = this.#number;
    }
    if (!children.before.has(name)) children.before.set(name, children.entries.get(name));
  }

  next(): IteratorResult<Uint8Array, undefined> {
    const value = this.#made.shift() ?? this.#make();
    return value === undefined ? { done: true, value } : { done: false, value };
  }

  return(): IteratorResult<Uint8Array, undefined> {
    this.#isDone = true;
    this.#made.length = 0;
    return { done: true, value: undefined };
  }

  /** Makes the rest at once, and keeps it until it is asked for. */
  finish(): void {
    for (let piece = this.#make(); piece !== undefined; piece = this.#make()) this.#made.push(piece);
  }

  [Symbol.iterator](): this {
    return this;
  }

  #make(): Uint8Array | undefined {
    if (this.#isDone) return undefined;
    const { done, value } = this.#texts.next();
    if (done === true) {
      this.#isDone = true;
      return undefined;
    }
    return utf8Encode(value);
  }
}

interface Level {
  readonly nodes: readonly TreeNode[];
  next: number;
}

function* textsOf({ root, index, history, stats }: StoreState, number: number): Generator<string, undefined> {
  let text = `{"Root":${headOf(root)}`;
  const levels: Level[] = [];
  if (root.children !== undefined) levels.push({ nodes: nodesAsOf(root.children, number), next: 0 });
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    const node = level.nodes[level.next];
    if (node === undefined) {
      text += "}}";
      levels.pop();
      continue;
    }
    text += `${level.next === 0 ? "" : ","}${goString(nameOf(node.path))}:${headOf(node)}`;
    level.next += 1;
    if (node.children !== undefined) levels.push({ nodes: nodesAsOf(node.children, number), next: 0 });
    if (text.length >= PIECE_LENGTH) {
      yield text;
      text = "";
    }
  }
  text += ',"WatcherHub":{"EventHistory":{"Queue":{"Events":[';
  for (const [at, event] of history.events.entries()) {
    text += `${at === 0 ? "" : ","}${event === undefined ? "null" : renderSavedEvent(event)}`;
    if (text.length >= PIECE_LENGTH) {
      yield text;
      text = "";
    }
  }
  yield `${text}],"Size":${history.size},"Front":${history.front},"Back":${history.back},"Capacity":${history.events.length}},` +
    `"StartIndex":${history.startIndex},"LastIndex":${history.lastIndex}}},"CurrentIndex":${index},` +
    `"Stats":${renderStats(stats)},"CurrentVersion":${STORE_VERSION}}`;
}

/** A whole file, or a directory up to its children. */
function headOf({ path, value, children, createdIndex, modifiedIndex, expiration }: TreeNode): string {
  return (
    `{"Path":${goString(path)},"CreatedIndex":${createdIndex},"ModifiedIndex":${modifiedIndex},` +
    `"ExpireTime":"${expiration === undefined ? PERMANENT : goTime(expiration)}",` +
    (children === undefined ? `"Value":${goString(value)},"Children":null}` : '"Value":"","Children":{')
  );
}

/** What was in a directory when save `number` began; from now on that save need not be told of its changes. */
function nodesAsOf(children: Children, number: number): TreeNode[] {
  const { entries } = children;
  const before = children.beforeOf === number ? children.before : undefined;
  children.seenBy = number;
  children.before = undefined;
  let nodes = [...entries.values()];
  if (before !== undefined) {
    nodes = nodes.filter((node) => !before.has(nameOf(node.path)));
    for (const node of before.values()) if (node !== undefined) nodes.push(node);
  }
  const [first] = nodes;
  if (first === undefined || nodes.length > SORTED_CHILDREN_MAX) return nodes;
  const shared = first.path.length - nameOf(first.path).length;
  return nodes.toSorted((a, b) => compareAsBytes(a.path, b.path, shared));
}

/**
 * Writes a v2 store snapshot as etcd's JSON, in chunks, while the store keeps changing. Pure.
 *
 * Nodes are immutable, so the tree is not copied. The store calls `preserve` before it changes a directory entry, and
 * the writer keeps the old entry if it still needs it. Memory use therefore grows only with concurrent changes.
 * Source: etcd `server/etcdserver/api/v2store/store.go` (Save).
 */

import { utf8Encode } from "#lib/bytes/utf8.ts";
import { formatGoTime, toGoJsonString } from "#lib/go/json.ts";
import type { SavedHistory } from "./event-history.ts";
import { compareAsBytes, getBaseName } from "./path.ts";
import { renderSavedEvent } from "./render.ts";
import { renderStats, type Stats } from "./statistics.ts";
import type { Children, TreeNode } from "./tree-node.ts";

/** The approximate chunk size in UTF-16 units. */
const PIECE_LENGTH = 65_536;

/**
 * Larger directories are written in insertion order, because sorting a million names would block for a second. etcd
 * always sorts, but no reader depends on the order.
 */
const SORTED_CHILDREN_MAX = 20_000;

/** Go's zero `time.Time`, which marks a node that never expires. */
export const PERMANENT = "0001-01-01T00:00:00Z";
/** The `CurrentVersion` field of a snapshot. The reader rejects any other value. */
export const STORE_VERSION = 2;

/** The contents of a snapshot. */
export interface StoreState {
  readonly root: TreeNode;
  readonly index: number;
  readonly history: SavedHistory;
  readonly stats: Stats;
}

export class SnapshotWriter implements IterableIterator<Uint8Array> {
  readonly #number: number;
  readonly #texts: Iterator<string>;
  /** Chunks that `finish` produced ahead of the reader. */
  readonly #buffered: Uint8Array[] = [];
  #isDone = false;

  /** @param number Identifies this snapshot, and must be greater than all earlier numbers. */
  constructor(number: number, state: StoreState) {
    this.#number = number;
    this.#texts = renderSnapshot(state, number);
  }

  /** Once this is true, the store can stop calling `preserve`. */
  get isDone(): boolean {
    return this.#isDone;
  }

  /** Call it before changing the entry `name` of `children`. */
  preserve(children: Children, name: string): void {
    if (children.seenBy === this.#number) return;
    if (children.before === undefined || children.beforeSnapshot !== this.#number) {
      children.before = new Map();
      children.beforeSnapshot = this.#number;
    }
    if (!children.before.has(name)) children.before.set(name, children.entries.get(name));
  }

  next(): IteratorResult<Uint8Array, undefined> {
    const value = this.#buffered.shift() ?? this.#nextChunk();
    return value === undefined ? { done: true, value } : { done: false, value };
  }

  return(): IteratorResult<Uint8Array, undefined> {
    this.#isDone = true;
    this.#buffered.length = 0;
    return { done: true, value: undefined };
  }

  /** Produces and buffers all remaining chunks. */
  finish(): void {
    for (let piece = this.#nextChunk(); piece !== undefined; piece = this.#nextChunk())
      this.#buffered.push(piece);
  }

  [Symbol.iterator](): this {
    return this;
  }

  #nextChunk(): Uint8Array | undefined {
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

function* renderSnapshot(
  { root, index, history, stats }: StoreState,
  number: number,
): Generator<string, undefined> {
  let text = `{"Root":${renderHead(root)}`;
  const levels: Level[] = [];
  if (root.children !== undefined) levels.push({ nodes: listSnapshotNodes(root.children, number), next: 0 });
  for (let level = levels.at(-1); level !== undefined; level = levels.at(-1)) {
    const node = level.nodes[level.next];
    if (node === undefined) {
      text += "}}";
      levels.pop();
      continue;
    }
    text += `${level.next === 0 ? "" : ","}${toGoJsonString(getBaseName(node.path))}:${renderHead(node)}`;
    level.next += 1;
    if (node.children !== undefined)
      levels.push({ nodes: listSnapshotNodes(node.children, number), next: 0 });
    if (text.length >= PIECE_LENGTH) {
      yield text;
      text = "";
    }
  }
  text += ',"WatcherHub":{"EventHistory":{"Queue":{"Events":[';
  // A new store's ring is mostly empty, so the slots after the last event are written in one step.
  const used = history.events.slice(0, Math.max(0, history.events.findLastIndex(Boolean)) + 1);
  for (const [at, event] of used.entries()) {
    text += `${at === 0 ? "" : ","}${event === undefined ? "null" : renderSavedEvent(event)}`;
    if (text.length >= PIECE_LENGTH) {
      yield text;
      text = "";
    }
  }
  text += ",null".repeat(history.events.length - used.length);
  yield `${text}],"Size":${history.size},"Front":${history.front},"Back":${history.back},"Capacity":${history.events.length}},` +
    `"StartIndex":${history.startIndex},"LastIndex":${history.lastIndex}}},"CurrentIndex":${index},` +
    `"Stats":${renderStats(stats)},"CurrentVersion":${STORE_VERSION}}`;
}

/** Renders a whole file, or a directory up to its children. */
function renderHead({ path, value, children, createdIndex, modifiedIndex, expiration }: TreeNode): string {
  return (
    `{"Path":${toGoJsonString(path)},"CreatedIndex":${createdIndex},"ModifiedIndex":${modifiedIndex},` +
    `"ExpireTime":"${expiration === undefined ? PERMANENT : formatGoTime(expiration)}",` +
    (children === undefined ? `"Value":${toGoJsonString(value)},"Children":null}` : '"Value":"","Children":{')
  );
}

/** Returns a directory's nodes as of the start of snapshot `number`, and marks the directory as visited. */
function listSnapshotNodes(children: Children, number: number): TreeNode[] {
  const { entries } = children;
  const before = children.beforeSnapshot === number ? children.before : undefined;
  children.seenBy = number;
  children.before = undefined;
  let nodes = [...entries.values()];
  if (before !== undefined) {
    nodes = nodes.filter((node) => !before.has(getBaseName(node.path)));
    for (const node of before.values()) if (node !== undefined) nodes.push(node);
  }
  const [first] = nodes;
  if (first === undefined || nodes.length > SORTED_CHILDREN_MAX) return nodes;
  const shared = first.path.length - getBaseName(first.path).length;
  return nodes.toSorted((a, b) => compareAsBytes(a.path, b.path, shared));
}

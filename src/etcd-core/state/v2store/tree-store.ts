/**
 * The v2 keyspace: a tree of files and directories with history, watchers and TTLs. Pure: time is an argument.
 * Source: etcd `server/etcdserver/api/v2store/{store,node}.go`. Like 3.4.23 and unlike 3.5.16, it allows updating a
 * directory.
 */

import { must } from "#lib/assert.ts";
import { concatBytes } from "#lib/bytes/bytes.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import type { Action, Event, NodeView } from "./event.ts";
import { EventHistory } from "./event-history.ts";
import { cleanPath, getBaseName } from "./path.ts";
import { readStore } from "./snapshot-reader.ts";
import { SnapshotWriter } from "./snapshot-writer.ts";
import { renderStats, Statistics, type V2StoreMetrics, type WriteOperation } from "./statistics.ts";
import { Children, TreeNode } from "./tree-node.ts";
import { TtlHeap } from "./ttl-heap.ts";
import { V2Error } from "./v2-error.ts";
import { openListing, toNodeView } from "./views.ts";
import { type V2Watch, WatcherHub, type WatchRequest } from "./watcher-hub.ts";

/** Nanoseconds since 1970. */
export type Nanoseconds = bigint;

export interface TtlOptions {
  /** Undefined if the node never expires. */
  readonly expiration: Nanoseconds | undefined;
  /** Renews only the TTL. The value stays, and watchers are not notified. */
  readonly refresh: boolean;
}

/** `/0` holds the cluster's own keys, and `/1` the users' keys. */
const ROOTS: readonly string[] = ["/0", "/1"];
const READ_ONLY: ReadonlySet<string> = new Set(["/", ...ROOTS]);

/** 2000-01-01. An earlier expiration on a new node is treated as a client's mistake, and the node is permanent. */
const EXPIRATION_MIN: Nanoseconds = 946_684_800_000_000_000n;

/** The width of the names that POST generates from the index. */
const INDEX_DIGITS = 20;

/** Paths include their root (`/1/foo`) and are cleaned as in etcd. `now` is only for the TTLs in responses. */
export class TreeStore {
  #root = new TreeNode("/", "", new Children(), 0, 0, undefined);
  #index = 0;
  #heap = new TtlHeap();
  #history = new EventHistory();
  readonly #hub = new WatcherHub();
  readonly #statistics = new Statistics();
  #snapshotWriter: SnapshotWriter | undefined;
  #saves = 0;

  constructor() {
    for (const root of ROOTS) {
      this.#put(getChildren(this.#root), new TreeNode(root, "", new Children(), 0, 0, undefined));
    }
  }

  /** The index of the last change. */
  get index(): number {
    return this.#index;
  }

  get hasUserKeys(): boolean {
    return (getChildren(this.#root).entries.get("1")?.children?.entries.size ?? 0) > 0;
  }

  /** The leader proposes SYNC while this is true. */
  get hasTtlKeys(): boolean {
    return this.#heap.size > 0;
  }

  /**
   * The number of successful reads. Failed reads are left out, because every request causes one when it checks whether
   * authentication is enabled and finds that it is not.
   */
  get readCount(): number {
    return this.#statistics.stats.getsSuccess;
  }

  get metrics(): V2StoreMetrics {
    return this.#statistics.getMetrics(this.#hub.count);
  }

  get(path: string, recursive: boolean, sorted: boolean, now: Nanoseconds): Event | V2Error {
    const found = this.open(path, recursive, sorted, now);
    if (!(found instanceof V2Error) && found.listing !== undefined) runToEnd(found.listing.rest);
    return found;
  }

  /** Like `get`, but leaves the rest of a long listing to the caller. */
  open(path: string, recursive: boolean, sorted: boolean, now: Nanoseconds): Event | V2Error {
    const found = this.#find(cleanPath(path));
    this.#statistics.countRead(recursive, found instanceof TreeNode);
    if (found instanceof V2Error) return found;
    if (found.children === undefined)
      return createEvent("get", toNodeView(found, now, undefined), undefined, this.#index, false);
    const nodes: NodeView[] = [];
    const event = createEvent("get", toNodeView(found, now, nodes), undefined, this.#index, false);
    const listing = openListing(found, recursive, sorted, now, nodes);
    return listing.rest.next().done === true ? event : { ...event, listing };
  }

  /** Returns the length of a key's value and the number of nodes in its listing. This does not count as a read. */
  measure(clean: string, recursive: boolean): { readonly characters: number; readonly nodes: number } {
    const found = this.#find(clean);
    if (found instanceof V2Error) return { characters: 0, nodes: 0 };
    const directories = [found];
    let nodes = 0;
    for (const { children } of directories) {
      nodes += children?.entries.size ?? 0;
      if (recursive)
        for (const child of children?.entries.values() ?? [])
          if (child.children !== undefined) directories.push(child);
    }
    return { characters: found.value.length, nodes };
  }

  set(path: string, dir: boolean, value: string, ttl: TtlOptions, now: Nanoseconds): Event | V2Error {
    const clean = cleanPath(path);
    const found = this.#find(clean);
    const exists = found instanceof TreeNode;
    if (!exists && (found.name !== "keyNotFound" || ttl.refresh)) {
      this.#statistics.countWrite("set", false);
      return found;
    }
    const kept = ttl.refresh && exists ? found.value : value;
    const result = this.#create(clean, dir, kept, true, ttl, "set", now);
    this.#statistics.countWrite("set", !(result instanceof V2Error));
    return result instanceof V2Error ? result : this.#publish(result);
  }

  create(
    path: string,
    dir: boolean,
    value: string,
    unique: boolean,
    ttl: TtlOptions,
    now: Nanoseconds,
  ): Event | V2Error {
    const name = String(this.#index + 1).padStart(INDEX_DIGITS, "0");
    const clean = cleanPath(unique ? `${path}/${name}` : path);
    const result = this.#create(clean, dir, value, false, { ...ttl, refresh: false }, "create", now);
    this.#statistics.countWrite("create", !(result instanceof V2Error));
    return result instanceof V2Error ? result : this.#publish(result);
  }

  update(path: string, value: string, ttl: TtlOptions, now: Nanoseconds): Event | V2Error {
    const clean = cleanPath(path);
    // etcd counts some early errors as successes, so we do too, here and below.
    if (READ_ONLY.has(clean)) return this.#countError("update", true, this.#rootReadOnlyError());
    const found = this.#find(clean);
    if (found instanceof V2Error) return this.#countError("update", false, found);
    const { children, createdIndex, modifiedIndex } = found;
    if (children !== undefined && value !== "") {
      return this.#countError("update", true, this.#error("notFile", clean));
    }
    const next = this.#index + 1;
    const kept = ttl.refresh ? found.value : value;
    // A directory keeps its modifiedIndex, although the response shows the new one.
    const stored = children === undefined ? next : modifiedIndex;
    const node = new TreeNode(clean, kept, children, createdIndex, stored, ttl.expiration);
    this.#replace(found, node);
    this.#index = next;
    this.#statistics.countWrite("update", true);
    const view = { ...toNodeView(node, now, undefined), modifiedIndex: next };
    return this.#publish(createEvent("update", view, toNodeView(found, now, undefined), next, ttl.refresh));
  }

  compareAndSwap(
    path: string,
    prevValue: string,
    prevIndex: number,
    value: string,
    ttl: TtlOptions,
    now: Nanoseconds,
  ): Event | V2Error {
    const clean = cleanPath(path);
    if (READ_ONLY.has(clean)) return this.#countError("compareAndSwap", true, this.#rootReadOnlyError());
    const found = this.#find(clean);
    if (found instanceof V2Error) return this.#countError("compareAndSwap", false, found);
    const failure = this.#compare(found, prevValue, prevIndex);
    if (failure !== undefined) return this.#countError("compareAndSwap", false, failure);
    const next = this.#index + 1;
    const kept = ttl.refresh ? found.value : value;
    const node = new TreeNode(clean, kept, undefined, found.createdIndex, next, ttl.expiration);
    this.#replace(found, node);
    this.#index = next;
    this.#statistics.countWrite("compareAndSwap", true);
    const prev = toNodeView(found, now, undefined);
    return this.#publish(
      createEvent("compareAndSwap", toNodeView(node, now, undefined), prev, next, ttl.refresh),
    );
  }

  delete(path: string, dir: boolean, recursive: boolean, now: Nanoseconds): Event | V2Error {
    const clean = cleanPath(path);
    if (READ_ONLY.has(clean)) return this.#countError("delete", true, this.#rootReadOnlyError());
    const found = this.#find(clean);
    if (found instanceof V2Error) return this.#countError("delete", false, found);
    if (found.children !== undefined) {
      if (!dir && !recursive) return this.#countError("delete", false, this.#error("notFile", clean));
      if (found.children.entries.size > 0 && !recursive) {
        return this.#countError("delete", false, this.#error("directoryNotEmpty", clean));
      }
    }
    this.#statistics.countWrite("delete", true);
    return this.#publish(this.#remove(found, "delete", now));
  }

  compareAndDelete(path: string, prevValue: string, prevIndex: number, now: Nanoseconds): Event | V2Error {
    const clean = cleanPath(path);
    const found = this.#find(clean);
    if (found instanceof V2Error) return this.#countError("compareAndDelete", false, found);
    const failure = this.#compare(found, prevValue, prevIndex);
    if (failure !== undefined) return this.#countError("compareAndDelete", true, failure);
    this.#statistics.countWrite("compareAndDelete", true);
    return this.#publish(this.#remove(found, "compareAndDelete", now));
  }

  /** Deletes the nodes that have expired by `cutoff`, each with an `expire` event. */
  deleteExpired(cutoff: Nanoseconds): void {
    for (let node = this.#heap.top; node !== undefined; node = this.#heap.top) {
      if ((node.expiration ?? cutoff) > cutoff) return;
      this.#statistics.countExpiry();
      this.#publish(this.#remove(node, "expire", cutoff));
    }
  }

  /** Starts a watch. Events from the history may be delivered before this method returns. */
  watch(request: WatchRequest): V2Watch | V2Error {
    const { recursive, stream } = request;
    const path = cleanPath(request.path);
    const since = request.since === 0 ? this.#index + 1 : request.since;
    const oldest = this.#history.startIndex;
    this.#statistics.countWatchRequest();
    if (since < oldest) {
      return this.#error("eventIndexCleared", `the requested history has been cleared [${oldest}/${since}]`);
    }
    const past: Event[] = [];
    let event = this.#history.find(path, recursive, since);
    while (event !== undefined) {
      past.push(event);
      // etcd ends a streaming watch whose first event came from the history. We keep it going.
      event = stream ? this.#history.find(path, recursive, event.node.modifiedIndex + 1) : undefined;
    }
    return this.#hub.watch(path, since, this.#index, request, past);
  }

  /** Returns a snapshot of the store as etcd's JSON. */
  save(): Uint8Array {
    return concatBytes([...this.saveChunks()]);
  }

  /**
   * Like `save`, but lazily and in chunks of about 64 KiB, so that a large store does not block. The snapshot shows the
   * state at the time of the call. If an earlier snapshot is unfinished, its remaining chunks are buffered first.
   */
  saveChunks(): IterableIterator<Uint8Array> {
    this.#snapshotWriter?.finish();
    this.#saves += 1;
    this.#snapshotWriter = new SnapshotWriter(this.#saves, {
      root: this.#root,
      index: this.#index,
      history: this.#history.save(),
      stats: { ...this.#statistics.stats },
    });
    return this.#snapshotWriter;
  }

  /** Replaces the store with a snapshot and ends all watches. @throws RefusedError v2_snapshot */
  recover(saved: Uint8Array): void {
    const { root, index, history, stats } = readStore(saved);
    // A running snapshot continues with the old tree, which no longer changes.
    this.#snapshotWriter = undefined;
    this.#root = root;
    this.#index = index;
    this.#history = new EventHistory(history);
    this.#statistics.recover(stats);
    this.#heap = new TtlHeap();
    for (const node of walkSubtree(root)) this.#heap.add(node);
    this.#hub.endAll();
  }

  /** Returns the body of `/v2/stats/store`. */
  renderStats(): string {
    this.#statistics.stats.watchers = this.#hub.count;
    return renderStats(this.#statistics.stats);
  }

  /** Creates a file or directory, and any missing parents. */
  #create(
    clean: string,
    dir: boolean,
    value: string,
    replace: boolean,
    ttl: TtlOptions,
    action: "set" | "create",
    now: Nanoseconds,
  ): Event | V2Error {
    if (READ_ONLY.has(clean)) return this.#rootReadOnlyError();
    const parent = this.#makeParent(clean);
    if (parent instanceof V2Error) {
      this.#statistics.countWriteBelowFile(action);
      return parent;
    }
    const before = parent.entries.get(getBaseName(clean));
    if (before !== undefined) {
      if (!replace) return this.#error("nodeExist", clean);
      if (before.children !== undefined) return this.#error("notFile", clean);
      this.#heap.remove(before);
    }
    const { expiration } = ttl;
    const next = this.#index + 1;
    const node = new TreeNode(
      clean,
      dir ? "" : value,
      dir ? new Children() : undefined,
      next,
      next,
      expiration !== undefined && expiration >= EXPIRATION_MIN ? expiration : undefined,
    );
    this.#put(parent, node);
    this.#heap.add(node);
    this.#index = next;
    const prev = before === undefined ? undefined : toNodeView(before, now, undefined);
    return createEvent(action, toNodeView(node, now, undefined), prev, next, ttl.refresh);
  }

  /** Returns the children of the parent of `clean`, creating directories as needed. */
  #makeParent(clean: string): Children | V2Error {
    let children = getChildren(this.#root);
    for (let start = 1, end = clean.indexOf("/", 1); end !== -1; end = clean.indexOf("/", start)) {
      let node = children.entries.get(clean.slice(start, end));
      if (node === undefined) {
        const next = this.#index + 1;
        node = new TreeNode(clean.slice(0, end), "", new Children(), next, next, undefined);
        this.#put(children, node);
      }
      if (node.children === undefined) return this.#error("notDirectory", node.path);
      children = node.children;
      start = end + 1;
    }
    return children;
  }

  #find(clean: string): TreeNode | V2Error {
    let node = this.#root;
    if (clean === "/") return node;
    for (let start = 1; start !== 0;) {
      const end = clean.indexOf("/", start);
      if (node.children === undefined) return this.#error("notDirectory", node.path);
      const child = node.children.entries.get(end === -1 ? clean.slice(start) : clean.slice(start, end));
      if (child === undefined) return this.#error("keyNotFound", end === -1 ? clean : clean.slice(0, end));
      node = child;
      start = end + 1;
    }
    return node;
  }

  /** Removes a subtree and queues the event for the watchers inside it. */
  #remove(node: TreeNode, action: Action, now: Nanoseconds): Event {
    const { path, children, createdIndex } = node;
    this.#index += 1;
    const view: NodeView = {
      key: path,
      value: undefined,
      dir: children !== undefined,
      expiration: undefined,
      ttl: 0,
      nodes: undefined,
      modifiedIndex: this.#index,
      createdIndex,
    };
    const event = createEvent(action, view, toNodeView(node, now, undefined), this.#index, false);
    const siblings = this.#getSiblings(path);
    this.#preserveForSnapshot(siblings, getBaseName(path));
    siblings.entries.delete(getBaseName(path));
    if (this.#hub.count > 0 || this.#heap.size > 0) {
      for (const gone of walkSubtree(node)) {
        this.#heap.remove(gone);
        this.#hub.notifyPath(event, gone.path, true);
      }
    }
    return event;
  }

  #replace(old: TreeNode, node: TreeNode): void {
    this.#heap.remove(old);
    this.#put(this.#getSiblings(node.path), node);
    this.#heap.add(node);
  }

  #put(children: Children, node: TreeNode): void {
    const name = getBaseName(node.path);
    this.#preserveForSnapshot(children, name);
    children.entries.set(name, node);
  }

  #preserveForSnapshot(children: Children, name: string): void {
    if (this.#snapshotWriter?.isDone === true) this.#snapshotWriter = undefined;
    this.#snapshotWriter?.preserve(children, name);
  }

  /** Returns the children of the parent of `path`, which must exist. */
  #getSiblings(path: string): Children {
    const parent = this.#find(path.slice(0, path.lastIndexOf("/")) || "/");
    return getChildren(must(parent instanceof TreeNode ? parent : undefined, () => `${path} has no parent`));
  }

  #compare(node: TreeNode, prevValue: string, prevIndex: number): V2Error | undefined {
    if (node.children !== undefined) return this.#error("notFile", node.path);
    const isSameValue = prevValue === "" || prevValue === node.value;
    const isSameIndex = prevIndex === 0 || prevIndex === node.modifiedIndex;
    if (isSameValue && isSameIndex) return undefined;
    const value = `[${prevValue} != ${node.value}]`;
    const index = `[${prevIndex} != ${node.modifiedIndex}]`;
    if (isSameValue) return this.#error("compareFailed", index);
    return this.#error("compareFailed", isSameIndex ? value : `${value} ${index}`);
  }

  /** Records the event, and notifies watchers unless it is a refresh. */
  #publish(event: Event): Event {
    this.#history.add(event);
    if (!event.refresh) this.#hub.notify(event);
    this.#hub.flush();
    return event;
  }

  #countError(write: WriteOperation, ok: boolean, error: V2Error): V2Error {
    this.#statistics.countWrite(write, ok);
    return error;
  }

  #rootReadOnlyError(): V2Error {
    return this.#error("rootReadOnly", "/");
  }

  #error(name: V2Error["name"], cause: string): V2Error {
    return new V2Error(name, cause, this.#index);
  }
}

function getChildren({ path, children }: TreeNode): Children {
  return must(children, () => `${path} is not a directory`);
}

function createEvent(
  action: Action,
  node: NodeView,
  prevNode: NodeView | undefined,
  etcdIndex: number,
  refresh: boolean,
): Event {
  return { action, node, prevNode, etcdIndex, refresh };
}

/** Yields a node and all its descendants, including hidden ones. */
function* walkSubtree(top: TreeNode): Generator<TreeNode> {
  const open = [top];
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    yield node;
    if (node.children !== undefined) for (const child of node.children.entries.values()) open.push(child);
  }
}

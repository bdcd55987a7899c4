/** A simple reference model of the v2 keyspace: a flat list of paths. Its responses use etcd's JSON. */
import type { TtlOptions } from "#etcd-core/state/v2store/tree-store.ts";
import { V2_ERRORS, type V2ErrorName } from "#etcd-core/state/v2store/v2-error.ts";

interface Entry {
  /** Undefined for a directory. */
  readonly value: string | undefined;
  readonly created: number;
  readonly modified: number;
  readonly expiration: bigint | undefined;
}

/** A node in JSON. */
type View = Readonly<Record<string, unknown>>;

class ModelError extends Error {
  readonly reason: V2ErrorName;
  readonly about: string;
  constructor(reason: V2ErrorName, about: string) {
    super(reason);
    this.reason = reason;
    this.about = about;
  }
}

export interface ModelWatch {
  readonly path: string;
  readonly recursive: boolean;
  readonly told: string[];
}

const getParentPath = (path: string): string => path.slice(0, path.lastIndexOf("/"));
/** Returns `/1`, `/1/a` and `/1/a/b` for `/1/a/b`. */
const listPrefixes = (path: string): string[] => {
  const names = path.split("/").slice(1);
  return names.map((_, at) => `/${names.slice(0, at + 1).join("/")}`);
};
const isBelow = (path: string, top: string): boolean => path.startsWith(`${top}/`);
const isHiddenBelow = (path: string, top: string): boolean => path.slice(top.length).includes("/_");

export class Model {
  index = 0;
  readonly entries: Map<string, Entry> = new Map([
    ["/1", { value: undefined, created: 0, modified: 0, expiration: undefined }],
  ]);
  readonly watches: ModelWatch[] = [];

  /** Runs an operation on the model and returns the response as JSON. */
  respond(run: (model: Model) => string): string {
    try {
      return run(this);
    } catch (error) {
      if (!(error instanceof ModelError)) throw error;
      const { code, message } = V2_ERRORS[error.reason];
      const cause = error.about.replace(/^\/1/, "");
      return JSON.stringify({
        errorCode: code,
        message,
        ...(cause === "" ? {} : { cause }),
        index: this.index,
      });
    }
  }

  get(path: string, recursive: boolean, now: bigint): string {
    this.#lookUp(path);
    return this.#event("get", this.#view(path, now, true, recursive), undefined);
  }

  set(path: string, dir: boolean, value: string, ttl: TtlOptions, now: bigint): string {
    const there = this.entries.get(path);
    const ancestor = this.#fileAbove(path);
    if (ancestor !== undefined) throw new ModelError("notDirectory", ancestor);
    if (ttl.refresh) this.#lookUp(path);
    if (path === "/1") throw new ModelError("rootReadOnly", "/");
    if (there !== undefined && there.value === undefined) throw new ModelError("notFile", path);
    const prev = there === undefined ? undefined : this.#view(path, now, false, false);
    this.#make(path, dir, ttl.refresh ? (there?.value ?? "") : value, ttl.expiration);
    return this.#notify("set", path, this.#view(path, now, false, false), prev, ttl.refresh, []);
  }

  create(path: string, dir: boolean, value: string, unique: boolean, ttl: TtlOptions, now: bigint): string {
    const at = unique ? `${path}/${String(this.index + 1).padStart(20, "0")}` : path;
    if (at === "/1") throw new ModelError("rootReadOnly", "/");
    const ancestor = this.#fileAbove(at);
    if (ancestor !== undefined) throw new ModelError("notDirectory", ancestor);
    if (this.entries.has(at)) throw new ModelError("nodeExist", at);
    this.#make(at, dir, value, ttl.expiration);
    return this.#notify("create", at, this.#view(at, now, false, false), undefined, false, []);
  }

  update(path: string, value: string, ttl: TtlOptions, now: bigint): string {
    if (path === "/1") throw new ModelError("rootReadOnly", "/");
    const there = this.#lookUp(path);
    if (there.value === undefined && value !== "") throw new ModelError("notFile", path);
    const prev = this.#view(path, now, false, false);
    this.index += 1;
    const { expiration } = ttl;
    if (there.value === undefined) this.entries.set(path, { ...there, expiration });
    else
      this.entries.set(path, {
        ...there,
        value: ttl.refresh ? there.value : value,
        modified: this.index,
        expiration,
      });
    const view = { ...this.#view(path, now, false, false), modifiedIndex: this.index };
    return this.#notify("update", path, view, prev, ttl.refresh, []);
  }

  swap(
    path: string,
    prevValue: string,
    prevIndex: number,
    value: string,
    ttl: TtlOptions,
    now: bigint,
  ): string {
    if (path === "/1") throw new ModelError("rootReadOnly", "/");
    const there = this.#lookUpAndCompare(path, prevValue, prevIndex);
    const prev = this.#view(path, now, false, false);
    this.index += 1;
    const kept = ttl.refresh ? there.value : value;
    this.entries.set(path, { ...there, value: kept, modified: this.index, expiration: ttl.expiration });
    return this.#notify("compareAndSwap", path, this.#view(path, now, false, false), prev, ttl.refresh, []);
  }

  delete(path: string, dir: boolean, recursive: boolean, now: bigint): string {
    if (path === "/1") throw new ModelError("rootReadOnly", "/");
    const there = this.#lookUp(path);
    if (there.value === undefined && !dir && !recursive) throw new ModelError("notFile", path);
    const isEmpty = ![...this.entries.keys()].some((key) => isBelow(key, path));
    if (there.value === undefined && !isEmpty && !recursive) throw new ModelError("directoryNotEmpty", path);
    return this.#remove("delete", path, now);
  }

  compareAndDelete(path: string, prevValue: string, prevIndex: number, now: bigint): string {
    this.#lookUpAndCompare(path, prevValue, prevIndex);
    return this.#remove("compareAndDelete", path, now);
  }

  expire(cutoff: bigint): void {
    for (;;) {
      const due = [...this.entries]
        .filter(([, { expiration }]) => expiration !== undefined && expiration <= cutoff)
        .toSorted(
          ([a, x], [b, y]) => Number((x.expiration ?? 0n) - (y.expiration ?? 0n)) || (a < b ? -1 : 1),
        );
      const [first] = due;
      if (first === undefined) return;
      this.#remove("expire", first[0], cutoff);
    }
  }

  #lookUp(path: string): Entry {
    for (const prefix of listPrefixes(path)) {
      const entry = this.entries.get(prefix);
      if (entry === undefined) throw new ModelError("keyNotFound", prefix);
      if (prefix === path) return entry;
      if (entry.value !== undefined) throw new ModelError("notDirectory", prefix);
    }
    throw new Error(`${path} has no end`);
  }

  #fileAbove(path: string): string | undefined {
    return listPrefixes(getParentPath(path)).find((prefix) => this.entries.get(prefix)?.value !== undefined);
  }

  #lookUpAndCompare(path: string, prevValue: string, prevIndex: number): Entry {
    const there = this.#lookUp(path);
    if (there.value === undefined) throw new ModelError("notFile", path);
    const wrong: string[] = [];
    if (prevValue !== "" && prevValue !== there.value) wrong.push(`[${prevValue} != ${there.value}]`);
    if (prevIndex !== 0 && prevIndex !== there.modified) wrong.push(`[${prevIndex} != ${there.modified}]`);
    if (wrong.length > 0) throw new ModelError("compareFailed", wrong.join(" "));
    return there;
  }

  #make(path: string, dir: boolean, value: string, expiration: bigint | undefined): void {
    this.index += 1;
    const made = { created: this.index, modified: this.index };
    for (const prefix of listPrefixes(getParentPath(path))) {
      if (!this.entries.has(prefix))
        this.entries.set(prefix, { value: undefined, ...made, expiration: undefined });
    }
    this.entries.set(path, { value: dir ? undefined : value, ...made, expiration });
  }

  #remove(action: string, path: string, now: bigint): string {
    const prev = this.#view(path, now, false, false);
    const { value, created } = this.#lookUp(path);
    this.index += 1;
    const gone = [...this.entries.keys()].filter((key) => key === path || isBelow(key, path));
    for (const key of gone) this.entries.delete(key);
    const dir = value === undefined ? { dir: true } : {};
    const view = { key: path.slice(2), ...dir, modifiedIndex: this.index, createdIndex: created };
    return this.#notify(action, path, view, prev, false, gone);
  }

  #notify(
    action: string,
    path: string,
    node: View,
    prev: View | undefined,
    isRefresh: boolean,
    gone: readonly string[],
  ): string {
    const event = this.#event(action, node, prev);
    for (const { path: watched, recursive, told: events } of isRefresh ? [] : this.watches) {
      // A watch whose own node is deleted gets the event twice: once for the removal, and once for the change.
      if (gone.includes(watched)) events.push(event);
      if (watched === path) events.push(event);
      else if (recursive && isBelow(path, watched) && !isHiddenBelow(path, watched)) events.push(event);
    }
    return event;
  }

  #event(action: string, node: View, prevNode: View | undefined): string {
    return JSON.stringify({ action, node, ...(prevNode === undefined ? {} : { prevNode }) });
  }

  /** Fields in etcd's order. */
  #view(path: string, now: bigint, isListed: boolean, recursive: boolean): View {
    const { value, created, modified, expiration } = this.#lookUp(path);
    const key = path.slice(2);
    const children = isListed && value === undefined ? this.#children(path, now, recursive) : [];
    const ttl = expiration === undefined ? 0 : Math.ceil(Number(expiration - now) / 1e9);
    return {
      ...(key === "" ? {} : { key }),
      ...(value === undefined ? { dir: true } : { value }),
      ...(expiration === undefined
        ? {}
        : { expiration: new Date(Number(expiration / 1_000_000n)).toISOString().replace(".000Z", "Z") }),
      ...(ttl === 0 ? {} : { ttl }),
      ...(children.length === 0 ? {} : { nodes: children }),
      ...(modified === 0 ? {} : { modifiedIndex: modified, createdIndex: created }),
    };
  }

  #children(path: string, now: bigint, recursive: boolean): View[] {
    return [...this.entries.keys()]
      .filter((key) => getParentPath(key) === path && !isHiddenBelow(key, path))
      .toSorted()
      .map((key) => this.#view(key, now, recursive, recursive));
  }
}

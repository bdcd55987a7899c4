/** The nodes of the v2 tree. Pure. */
import type { HeapItem } from "#lib/heap.ts";

/** The children of a directory, with the old entries that a running snapshot needs (`snapshot-writer.ts`). */
export class Children {
  readonly entries: Map<string, TreeNode> = new Map();
  /** For each name that has changed since snapshot number `beforeSnapshot` began, the entry that it had then. */
  before: Map<string, TreeNode | undefined> | undefined;
  beforeSnapshot = 0;
  /** The number of the last snapshot that visited this directory. */
  seenBy = 0;
}

/** A file or directory. A write replaces the node, so snapshots and events can hold one without copying it. */
export class TreeNode implements HeapItem {
  /** The full path including its root, or `/`. */
  readonly path: string;
  /** Empty for a directory. */
  readonly value: string;
  /** Undefined for a file. */
  readonly children: Children | undefined;
  readonly createdIndex: number;
  readonly modifiedIndex: number;
  /** Nanoseconds since 1970, or undefined if the node never expires. */
  readonly expiration: bigint | undefined;
  heapIndex = -1;

  constructor(
    path: string,
    value: string,
    children: Children | undefined,
    createdIndex: number,
    modifiedIndex: number,
    expiration: bigint | undefined,
  ) {
    this.path = path;
    this.value = value;
    this.children = children;
    this.createdIndex = createdIndex;
    this.modifiedIndex = modifiedIndex;
    this.expiration = expiration;
  }
}

/** A name that starts with `_` is hidden from the listings and watchers of its ancestors. */
export function isHiddenName(name: string): boolean {
  return name.charCodeAt(0) === 95;
}

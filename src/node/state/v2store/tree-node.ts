/** A place in the tree. Pure. */

/**
 * The children of a directory. Not changed but by the store (`tree.ts`), which notes here what a save that has not come
 * by yet must still find (`snapshot-writer.ts`).
 */
export class Children {
  readonly entries: Map<string, TreeNode> = new Map();
  /** What stood under a name when save number `beforeOf` began, for the names that were changed since. */
  before: Map<string, TreeNode | undefined> | undefined;
  beforeOf = 0;
  /** The last save that has seen these children. */
  seenBy = 0;
}

/**
 * A file or a directory as it was last written. Never changed but for its place in the heap: a write puts another node
 * in its place, so that whoever holds one (a save, an event) needs no copy.
 */
export class TreeNode {
  /** Full, with its root; `/` for the root itself. */
  readonly path: string;
  /** Empty for a directory. */
  readonly value: string;
  /** Undefined: a file. */
  readonly children: Children | undefined;
  readonly createdIndex: number;
  readonly modifiedIndex: number;
  /** Nanoseconds since 1970; undefined: permanent. */
  readonly expiration: bigint | undefined;
  /** Place in the heap of what expires; -1: not there. */
  heapAt = -1;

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

/** Left out of listings above it, and its changes are not told to watchers above it. */
export function isHiddenName(name: string): boolean {
  return name.charCodeAt(0) === 95;
}

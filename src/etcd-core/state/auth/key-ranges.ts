/**
 * A set of key ranges that tests whether their union covers another range. Pure.
 * Source: etcd `server/auth/range_perm_cache.go`, `pkg/adt/interval_tree.go`.
 *
 * Keys are latin1 strings. A range end is exclusive; it is empty for a single key and `"\0"` for an unbounded range.
 *
 * This must be a red-black interval tree as in Cormen et al., "Introduction to Algorithms", §13.3 and §14.3. For a
 * range that ends before it begins, etcd's result depends on the shape of its tree, and all members must agree.
 */

interface Range {
  readonly begin: string;
  /** Exclusive. */
  readonly end: string;
}

/** 0 is left and 1 is right. */
type Side = 0 | 1;
type Child = Node | undefined;

interface Node extends Range {
  readonly isRed: boolean;
  readonly children: readonly [left: Child, right: Child];
  /** The greatest end in this subtree. */
  readonly maxEnd: string;
}

/** Sorts after every key. */
const NO_END = "";

/** Whether the range can contain any key at all. A permission's range has to. */
export function isKeyRange(key: string, rangeEnd: string): boolean {
  return key !== "" && (rangeEnd === "" || rangeEnd === "\0" || rangeEnd > key);
}

export class KeyRanges {
  readonly #root: Child;

  /** @param ranges In etcd's insertion order. */
  constructor(ranges: Iterable<readonly [key: string, rangeEnd: string]>) {
    let root: Child;
    for (const [key, rangeEnd] of ranges) root = { ...insert(root, toRange(key, rangeEnd)), isRed: false };
    this.#root = root;
  }

  /** Whether the union covers the whole range. */
  covers(key: string, rangeEnd: string): boolean {
    const query = toRange(key, rangeEnd);
    let reached = query.begin;
    for (const { begin, end } of findOverlapping(this.#root, query)) {
      if (isAfter(begin, reached)) return false;
      if (isAfter(end, reached)) reached = end;
      if (!isAfter(query.end, reached)) return true;
    }
    return false;
  }
}

function toRange(key: string, rangeEnd: string): Range {
  if (rangeEnd === "") return { begin: key, end: `${key}\0` };
  return { begin: key, end: rangeEnd === "\0" ? NO_END : rangeEnd };
}

function isAfter(a: string, b: string): boolean {
  if (b === NO_END) return false;
  return a === NO_END || a > b;
}

/** Compares two ranges. Returns 0 if they overlap, and for some ranges that end before they begin. */
function compareRanges(range: Range, other: Range): -1 | 0 | 1 {
  if (isAfter(other.begin, range.begin) && !isAfter(range.end, other.begin)) return -1;
  return isAfter(other.end, range.begin) ? 0 : 1;
}

/** Returns the overlapping ranges, sorted by their beginning. */
function findOverlapping(node: Child, query: Range, found: Range[] = []): readonly Range[] {
  if (node === undefined) return found;
  const where = compareRanges(query, node);
  const isBeyond = where > 0 && compareRanges({ begin: node.begin, end: node.maxEnd }, query) !== 0;
  if (isBeyond) return found;
  findOverlapping(node.children[0], query, found);
  if (where === 0) found.push(node);
  if (where >= 0) findOverlapping(node.children[1], query, found);
  return found;
}

/** Returns a new subtree, whose root may be red. */
function insert(node: Child, range: Range): Node {
  if (node === undefined) return createNode(range, true, 0, undefined, undefined);
  const side = isAfter(node.begin, range.begin) ? 0 : 1;
  const child = insert(node.children[side], range);
  return rebalance(createNode(node, node.isRed, side, child, node.children[opposite(side)]), side);
}

/** Fixes a red child with a red child of its own, which an insertion on `side` may have caused. */
function rebalance(node: Node, side: Side): Node {
  const far = opposite(side);
  const child = node.children[side];
  if (child?.isRed !== true || !child.children.some((below) => below?.isRed)) return node;
  const other = node.children[far];
  if (other?.isRed === true)
    return createNode(node, true, side, { ...child, isRed: false }, { ...other, isRed: false });
  if (child.children[far]?.isRed !== true) return rotate(node, side, child);
  return rotate(node, side, rotate(child, far, child.children[far]));
}

/** Rotates `child`, which is on `side`, above its parent. */
function rotate(parent: Node, side: Side, child: Node): Node {
  const far = opposite(side);
  const lowered = createNode(parent, true, side, child.children[far], parent.children[far]);
  return createNode(child, false, side, child.children[side], lowered);
}

const opposite = (side: Side): Side => (side === 0 ? 1 : 0);

/** Creates a node. `near` is the child on `side`, and `far` is the other child. */
function createNode({ begin, end }: Range, isRed: boolean, side: Side, near: Child, far: Child): Node {
  let maxEnd = end;
  for (const child of [near, far])
    if (child !== undefined && isAfter(child.maxEnd, maxEnd)) maxEnd = child.maxEnd;
  return { begin, end, isRed, children: side === 0 ? [near, far] : [far, near], maxEnd };
}

/**
 * A set of ranges of keys, and what is inside of their union. Pure. Source: etcd `server/auth/range_perm_cache.go`,
 * `pkg/adt/interval_tree.go`.
 *
 * Keys are latin1 strings. A range goes from a key to an exclusive end: empty for that one key, `"\0"` for no end.
 *
 * It is a red-black tree by the beginnings, grown as in Cormen et al., "Introduction to Algorithms", §13.3 and §14.3, and
 * no other tree would do: for a range that ends before it begins etcd's answer depends on the shape of its tree, and what
 * is in the log must be allowed by all members or by none.
 */

interface Range {
  readonly begin: string;
  /** Exclusive. */
  readonly end: string;
}

/** Left or right: what begins before a node, or does not. */
type Side = 0 | 1;
type Child = Node | undefined;

interface Node extends Range {
  readonly isRed: boolean;
  readonly children: readonly [left: Child, right: Child];
  /** The greatest end from here down. */
  readonly furthest: string;
}

/** As an end: behind every key. */
const NO_END = "";

/** Whether a range can hold a key at all: role permissions must. */
export function isKeyRange(key: string, rangeEnd: string): boolean {
  return key !== "" && (rangeEnd === "" || rangeEnd === "\0" || rangeEnd > key);
}

export class KeyRanges {
  private readonly root: Child;

  /** @param ranges In the order in which etcd has them. */
  constructor(ranges: Iterable<readonly [key: string, rangeEnd: string]>) {
    let root: Child;
    for (const [key, rangeEnd] of ranges) root = { ...grown(root, rangeOf(key, rangeEnd)), isRed: false };
    this.root = root;
  }

  /** Whether all of it is inside. @param rangeEnd Empty: the one key. */
  holds(key: string, rangeEnd: string): boolean {
    const asked = rangeOf(key, rangeEnd);
    let reached = asked.begin;
    for (const { begin, end } of overlapping(this.root, asked)) {
      if (isAfter(begin, reached)) return false;
      if (isAfter(end, reached)) reached = end;
      if (!isAfter(asked.end, reached)) return true;
    }
    return false;
  }
}

function rangeOf(key: string, rangeEnd: string): Range {
  if (rangeEnd === "") return { begin: key, end: `${key}\0` };
  return { begin: key, end: rangeEnd === "\0" ? NO_END : rangeEnd };
}

function isAfter(a: string, b: string): boolean {
  if (b === NO_END) return false;
  return a === NO_END || a > b;
}

/** Where `range` lies, seen from `other`: 0 where they overlap, and for some that end before they begin. */
function order(range: Range, other: Range): -1 | 0 | 1 {
  if (isAfter(other.begin, range.begin) && !isAfter(range.end, other.begin)) return -1;
  return isAfter(other.end, range.begin) ? 0 : 1;
}

/** In the order of their beginnings. */
function overlapping(node: Child, asked: Range, found: Range[] = []): readonly Range[] {
  if (node === undefined) return found;
  const where = order(asked, node);
  const isBeyond = where > 0 && order({ begin: node.begin, end: node.furthest }, asked) !== 0;
  if (isBeyond) return found;
  overlapping(node.children[0], asked, found);
  if (where === 0) found.push(node);
  if (where >= 0) overlapping(node.children[1], asked, found);
  return found;
}

/** With one more range; the top may be red. */
function grown(node: Child, range: Range): Node {
  if (node === undefined) return nodeOf(range, true, 0, undefined, undefined);
  const side = isAfter(node.begin, range.begin) ? 0 : 1;
  const child = grown(node.children[side], range);
  return balanced(nodeOf(node, node.isRed, side, child, node.children[opposite(side)]), side);
}

/** Mends what a new node on this side may have left: a red child with a red one below it. */
function balanced(node: Node, side: Side): Node {
  const far = opposite(side);
  const child = node.children[side];
  if (child?.isRed !== true || !child.children.some((below) => below?.isRed)) return node;
  const other = node.children[far];
  if (other?.isRed === true)
    return nodeOf(node, true, side, { ...child, isRed: false }, { ...other, isRed: false });
  if (child.children[far]?.isRed !== true) return lifted(node, side, child);
  return lifted(node, side, lifted(child, far, child.children[far]));
}

/** A rotation: the child from this side in the place of its parent, which goes down on the other one. */
function lifted(parent: Node, side: Side, child: Node): Node {
  const far = opposite(side);
  const lowered = nodeOf(parent, true, side, child.children[far], parent.children[far]);
  return nodeOf(child, false, side, child.children[side], lowered);
}

const opposite = (side: Side): Side => (side === 0 ? 1 : 0);

/** @param near On `side`. @param far On the other one. */
function nodeOf({ begin, end }: Range, isRed: boolean, side: Side, near: Child, far: Child): Node {
  let furthest = end;
  for (const child of [near, far])
    if (child !== undefined && isAfter(child.furthest, furthest)) ({ furthest } = child);
  return { begin, end, isRed, children: side === 0 ? [near, far] : [far, near], furthest };
}

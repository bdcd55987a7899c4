/**
 * Values by ranges of keys, and the ranges that a key lies in: a search tree by the beginnings of the ranges, balanced by
 * chance (a treap), in which each node knows the furthest end below it. With n ranges, m of them around a key, asking
 * takes some log n + m steps. Pure: the same changes make the same tree.
 *
 * Source: Aragon and Seidel, "Randomized search trees" (1989); Cormen et al., "Introduction to Algorithms", §14.3.
 */

/** No end. */
export type End = string | undefined;

interface Node<T> {
  readonly start: string;
  readonly end: End;
  value: T;
  /** Of a node, none below it has a higher one. */
  readonly priority: number;
  left: Node<T> | undefined;
  right: Node<T> | undefined;
  /** The greatest end from here down. */
  furthest: End;
}

export class IntervalTree<T> {
  #root: Node<T> | undefined;
  #size = 0;
  #chance = 0x9e37_79b9;

  get size(): number {
    return this.#size;
  }

  /** Of exactly this range. */
  get(start: string, end: End): T | undefined {
    let node = this.#root;
    while (node !== undefined) {
      const order = compareRanges(start, end, node);
      if (order === 0) return node.value;
      node = order < 0 ? node.left : node.right;
    }
    return undefined;
  }

  set(start: string, end: End, value: T): void {
    this.#root = this.#set(this.#root, start, end, value);
  }

  delete(start: string, end: End): void {
    this.#root = this.#delete(this.#root, start, end);
  }

  /** Calls `visit` for each range with start <= key < end, in the order of their beginnings, until it says false. */
  visitAround(key: string, visit: (value: T) => boolean): void {
    visitAround(this.#root, key, visit);
  }

  hasAround(key: string): boolean {
    let found = false;
    this.visitAround(key, () => {
      found = true;
      return false;
    });
    return found;
  }

  /** Calls `visit` for all, in order. */
  forEach(visit: (start: string, end: End, value: T) => void): void {
    const below = (node: Node<T> | undefined): void => {
      if (node === undefined) return;
      below(node.left);
      visit(node.start, node.end, node.value);
      below(node.right);
    };
    below(this.#root);
  }

  #set(node: Node<T> | undefined, start: string, end: End, value: T): Node<T> {
    if (node === undefined) {
      this.#size += 1;
      return { start, end, value, priority: this.#next(), left: undefined, right: undefined, furthest: end };
    }
    const order = compareRanges(start, end, node);
    if (order === 0) {
      node.value = value;
      return node;
    }
    if (order < 0) {
      const left = this.#set(node.left, start, end, value);
      node.left = left;
      if (left.priority > node.priority) {
        node.left = left.right;
        left.right = measured(node);
        return measured(left);
      }
    } else {
      const right = this.#set(node.right, start, end, value);
      node.right = right;
      if (right.priority > node.priority) {
        node.right = right.left;
        right.left = measured(node);
        return measured(right);
      }
    }
    return measured(node);
  }

  #delete(node: Node<T> | undefined, start: string, end: End): Node<T> | undefined {
    if (node === undefined) return undefined;
    const order = compareRanges(start, end, node);
    if (order === 0) {
      this.#size -= 1;
      return joined(node.left, node.right);
    }
    if (order < 0) node.left = this.#delete(node.left, start, end);
    else node.right = this.#delete(node.right, start, end);
    return measured(node);
  }

  /** Marsaglia's xorshift, of 32 bits: any even spread will do. */
  #next(): number {
    let x = this.#chance;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.#chance = x;
    return x;
  }
}

/** Whether `a` is further than `b`. */
const isFurther = (a: End, b: End): boolean => b !== undefined && (a === undefined || a > b);

/** Order of a range and that of a node: by the beginning, then by the end. */
function compareRanges(start: string, end: End, node: { readonly start: string; readonly end: End }): number {
  if (start !== node.start) return start < node.start ? -1 : 1;
  if (end === node.end) return 0;
  return isFurther(end, node.end) ? 1 : -1;
}

/** The node, when what is below it has changed. */
function measured<T>(node: Node<T>): Node<T> {
  let furthest = node.end;
  const { left, right } = node;
  if (left !== undefined && isFurther(left.furthest, furthest)) furthest = left.furthest;
  if (right !== undefined && isFurther(right.furthest, furthest)) furthest = right.furthest;
  node.furthest = furthest;
  return node;
}

/** One tree of two, of which all of the first comes before all of the second. */
function joined<T>(first: Node<T> | undefined, second: Node<T> | undefined): Node<T> | undefined {
  if (first === undefined) return second;
  if (second === undefined) return first;
  if (first.priority > second.priority) {
    first.right = joined(first.right, second);
    return measured(first);
  }
  second.left = joined(first, second.left);
  return measured(second);
}

/** @returns whether to go on. */
function visitAround<T>(node: Node<T> | undefined, key: string, visit: (value: T) => boolean): boolean {
  if (node === undefined || !isFurther(node.furthest, key)) return true;
  if (!visitAround(node.left, key, visit)) return false;
  if (node.start > key) return true;
  if (isFurther(node.end, key) && !visit(node.value)) return false;
  return visitAround(node.right, key, visit);
}

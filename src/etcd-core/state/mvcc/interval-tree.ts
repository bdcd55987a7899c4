/**
 * A map from key ranges to values that finds the ranges containing a key. It is a treap ordered by range start, in
 * which each node stores the greatest end in its subtree. Finding m of n ranges takes about log n + m steps. Pure: the
 * priorities come from a fixed seed.
 *
 * Source: Aragon and Seidel, "Randomized search trees" (1989); Cormen et al., "Introduction to Algorithms", §14.3.
 */

/** Undefined means unbounded. */
export type IntervalEnd = string | undefined;

interface Node<T> {
  readonly start: string;
  readonly end: IntervalEnd;
  value: T;
  /** No descendant has a higher priority. */
  readonly priority: number;
  left: Node<T> | undefined;
  right: Node<T> | undefined;
  /** The greatest end in this subtree. */
  maxEnd: IntervalEnd;
}

export class IntervalTree<T> {
  #root: Node<T> | undefined;
  #size = 0;
  #seed = 0x9e37_79b9;

  get size(): number {
    return this.#size;
  }

  /** Looks up an exact range. */
  get(start: string, end: IntervalEnd): T | undefined {
    let node = this.#root;
    while (node !== undefined) {
      const order = compareRanges(start, end, node);
      if (order === 0) return node.value;
      node = order < 0 ? node.left : node.right;
    }
    return undefined;
  }

  set(start: string, end: IntervalEnd, value: T): void {
    this.#root = this.#set(this.#root, start, end, value);
  }

  delete(start: string, end: IntervalEnd): void {
    this.#root = this.#delete(this.#root, start, end);
  }

  /** Calls `visit` for each range with start <= key < end, in order of start, until it returns false. */
  visitContaining(key: string, visit: (value: T) => boolean): void {
    visitContaining(this.#root, key, visit);
  }

  contains(key: string): boolean {
    let found = false;
    this.visitContaining(key, () => {
      found = true;
      return false;
    });
    return found;
  }

  /** Visits all ranges in order. */
  forEach(visit: (start: string, end: IntervalEnd, value: T) => void): void {
    const visitSubtree = (node: Node<T> | undefined): void => {
      if (node === undefined) return;
      visitSubtree(node.left);
      visit(node.start, node.end, node.value);
      visitSubtree(node.right);
    };
    visitSubtree(this.#root);
  }

  #set(node: Node<T> | undefined, start: string, end: IntervalEnd, value: T): Node<T> {
    if (node === undefined) {
      this.#size += 1;
      return {
        start,
        end,
        value,
        priority: this.#nextPriority(),
        left: undefined,
        right: undefined,
        maxEnd: end,
      };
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
        left.right = updateMaxEnd(node);
        return updateMaxEnd(left);
      }
    } else {
      const right = this.#set(node.right, start, end, value);
      node.right = right;
      if (right.priority > node.priority) {
        node.right = right.left;
        right.left = updateMaxEnd(node);
        return updateMaxEnd(right);
      }
    }
    return updateMaxEnd(node);
  }

  #delete(node: Node<T> | undefined, start: string, end: IntervalEnd): Node<T> | undefined {
    if (node === undefined) return undefined;
    const order = compareRanges(start, end, node);
    if (order === 0) {
      this.#size -= 1;
      return merge(node.left, node.right);
    }
    if (order < 0) node.left = this.#delete(node.left, start, end);
    else node.right = this.#delete(node.right, start, end);
    return updateMaxEnd(node);
  }

  /** Marsaglia's 32-bit xorshift. Any uniform generator would do. */
  #nextPriority(): number {
    let x = this.#seed;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.#seed = x;
    return x;
  }
}

const isAfter = (a: IntervalEnd, b: IntervalEnd): boolean => b !== undefined && (a === undefined || a > b);

function compareRanges(
  start: string,
  end: IntervalEnd,
  node: { readonly start: string; readonly end: IntervalEnd },
): number {
  if (start !== node.start) return start < node.start ? -1 : 1;
  if (end === node.end) return 0;
  return isAfter(end, node.end) ? 1 : -1;
}

function updateMaxEnd<T>(node: Node<T>): Node<T> {
  let maxEnd = node.end;
  const { left, right } = node;
  if (left !== undefined && isAfter(left.maxEnd, maxEnd)) maxEnd = left.maxEnd;
  if (right !== undefined && isAfter(right.maxEnd, maxEnd)) maxEnd = right.maxEnd;
  node.maxEnd = maxEnd;
  return node;
}

/** Merges two trees. Every range of `first` must sort before every range of `second`. */
function merge<T>(first: Node<T> | undefined, second: Node<T> | undefined): Node<T> | undefined {
  if (first === undefined) return second;
  if (second === undefined) return first;
  if (first.priority > second.priority) {
    first.right = merge(first.right, second);
    return updateMaxEnd(first);
  }
  second.left = merge(first, second.left);
  return updateMaxEnd(second);
}

/** Visits the ranges in a subtree that contain `key`. Returns false once `visit` has returned false. */
function visitContaining<T>(node: Node<T> | undefined, key: string, visit: (value: T) => boolean): boolean {
  if (node === undefined || !isAfter(node.maxEnd, key)) return true;
  if (!visitContaining(node.left, key, visit)) return false;
  if (node.start > key) return true;
  if (isAfter(node.end, key) && !visit(node.value)) return false;
  return visitContaining(node.right, key, visit);
}

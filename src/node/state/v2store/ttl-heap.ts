/**
 * What expires, soonest first; at the same time in the order of paths, so that all members, whatever they went through,
 * expire in one order (etcd's depends on the history of its heap). A binary heap; every node knows its place. Pure.
 */
import { must } from "../../../lib/assert.ts";
import { compareAsBytes } from "./path.ts";
import type { TreeNode } from "./tree-node.ts";

export class TtlHeap {
  readonly #nodes: TreeNode[] = [];

  get size(): number {
    return this.#nodes.length;
  }

  /** Undefined: nothing expires. */
  get top(): TreeNode | undefined {
    return this.#nodes[0];
  }

  /** A node without expiration has no place here. */
  add(node: TreeNode): void {
    if (node.expiration === undefined) return;
    this.#nodes.push(node);
    this.#up(this.#nodes.length - 1, node);
  }

  remove(node: TreeNode): void {
    const at = node.heapAt;
    if (at === -1) return;
    node.heapAt = -1;
    const last = must(this.#nodes.pop(), () => `${node.path} has place ${at} in an empty heap`);
    if (last === node) return;
    this.#up(at, last);
    this.#down(last.heapAt, last);
  }

  #up(from: number, node: TreeNode): void {
    let at = from;
    while (at > 0) {
      const above = (at - 1) >> 1;
      const other = this.#at(above);
      if (!isBefore(node, other)) break;
      this.#put(at, other);
      at = above;
    }
    this.#put(at, node);
  }

  #down(from: number, node: TreeNode): void {
    let at = from;
    for (let below = 2 * at + 1; below < this.#nodes.length; below = 2 * at + 1) {
      let other = this.#at(below);
      if (below + 1 < this.#nodes.length) {
        const right = this.#at(below + 1);
        if (isBefore(right, other)) {
          other = right;
          below += 1;
        }
      }
      if (!isBefore(other, node)) break;
      this.#put(at, other);
      at = below;
    }
    this.#put(at, node);
  }

  #at(place: number): TreeNode {
    return must(this.#nodes[place], () => `place ${place} of ${this.#nodes.length} is empty`);
  }

  #put(place: number, node: TreeNode): void {
    this.#nodes[place] = node;
    node.heapAt = place;
  }
}

function isBefore(a: TreeNode, b: TreeNode): boolean {
  const x = a.expiration ?? 0n;
  const y = b.expiration ?? 0n;
  return x === y ? compareAsBytes(a.path, b.path) < 0 : x < y;
}

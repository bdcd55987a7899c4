/**
 * The nodes that have a TTL, soonest first. Ties are ordered by path, so that all members expire nodes in the same
 * order. etcd's order depends on the history of its heap. Pure.
 */
import { Heap } from "#lib/heap.ts";
import { compareAsBytes } from "./path.ts";
import type { TreeNode } from "./tree-node.ts";

export class TtlHeap extends Heap<TreeNode> {
  constructor() {
    super(isBefore);
  }

  /** Ignores a permanent node. */
  add(node: TreeNode): void {
    if (node.expiration !== undefined) this.set(node);
  }
}

function isBefore(a: TreeNode, b: TreeNode): boolean {
  const x = a.expiration ?? 0n;
  const y = b.expiration ?? 0n;
  return x === y ? compareAsBytes(a.path, b.path) < 0 : x < y;
}

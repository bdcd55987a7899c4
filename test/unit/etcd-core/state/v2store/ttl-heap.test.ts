import * as fc from "fast-check";
import { expect, test } from "vitest";
import { TreeNode } from "#etcd-core/state/v2store/tree-node.ts";
import { TtlHeap } from "#etcd-core/state/v2store/ttl-heap.ts";

const createNode = (path: string, expiration: bigint | undefined): TreeNode =>
  new TreeNode(path, "", undefined, 1, 1, expiration);

test("the TTL heap's top is the earliest expiration, with ties broken by path", async () => {
  const changes = fc.array(
    fc.oneof(
      fc.record({ type: fc.constant("add"), at: fc.bigInt(0n, 9n), name: fc.nat(99) }),
      fc.record({ type: fc.constant("remove"), which: fc.nat() }),
    ),
  );
  await fc.assert(
    fc.property(changes, (list) => {
      const heap = new TtlHeap();
      let nodes: TreeNode[] = [];
      for (const change of list) {
        if ("at" in change) {
          const node = createNode(`/${change.name}`, change.at);
          heap.add(node);
          nodes.push(node);
        } else {
          const node = nodes[change.which % nodes.length];
          if (node !== undefined) heap.remove(node);
          nodes = nodes.filter((each) => each !== node);
        }
        expect(heap.size).toBe(nodes.length);
        const first = nodes.toSorted(
          (a, b) => Number((a.expiration ?? 0n) - (b.expiration ?? 0n)) || (a.path < b.path ? -1 : 1),
        )[0];
        expect([heap.top?.expiration, heap.top?.path]).toEqual([first?.expiration, first?.path]);
      }
    }),
  );
});

test("the TTL heap ignores adding and removing a node without an expiration", () => {
  const heap = new TtlHeap();
  const node = createNode("/a", undefined);
  heap.add(node);
  heap.remove(node);
  expect([heap.size, heap.top]).toEqual([0, undefined]);
});

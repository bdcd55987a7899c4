import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Heap, type HeapItem } from "#lib/heap.ts";

interface Item extends HeapItem {
  dueAt: number;
  readonly name: number;
}

const item = (name: number, dueAt: number): Item => ({ name, dueAt, heapIndex: -1 });

test("the heap's top is always the minimum, after any inserts, updates, removals and rebuilds", async () => {
  const step = fc.record({
    type: fc.constantFrom("set", "set", "remove", "rebuild"),
    name: fc.nat(30),
    dueAt: fc.nat(50),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 100 }), (steps) => {
      const items = Array.from({ length: 31 }, (_, name) => item(name, 0));
      const inside = new Set<Item>();
      const queue = new Heap<Item>((a, b) => a.dueAt < b.dueAt);
      for (const { type, name, dueAt } of steps) {
        const one = items[name];
        if (one === undefined) continue;
        if (type === "set") {
          one.dueAt = dueAt;
          queue.set(one);
          inside.add(one);
        } else if (type === "remove") {
          queue.remove(one);
          inside.delete(one);
        } else {
          inside.clear();
          for (const [at, other] of items.entries()) {
            if (at % 3 === name % 3) inside.add(other);
            other.dueAt = (at * dueAt) % 17;
          }
          queue.rebuild([...inside]);
        }
        expect(queue.size).toBe(inside.size);
        expect(queue.top?.dueAt).toBe(
          inside.size === 0 ? undefined : Math.min(...[...inside].map((o) => o.dueAt)),
        );
        for (const other of items) expect(other.heapIndex === -1).toBe(!inside.has(other));
      }
    }),
    { numRuns: 300 },
  );
});

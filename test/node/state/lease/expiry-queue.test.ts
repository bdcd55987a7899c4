import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ExpiryQueue, type Queued } from "../../../../src/node/state/lease/expiry-queue.ts";

interface Item extends Queued {
  readonly name: number;
}

const item = (name: number, dueAt: number): Item => ({ name, dueAt, place: -1 });

test("against a sorted list: the first is due first, whatever is moved or taken out", () => {
  const step = fc.record({
    type: fc.constantFrom("set", "set", "remove", "rebuild"),
    name: fc.nat(30),
    dueAt: fc.nat(50),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 100 }), (steps) => {
      const items = Array.from({ length: 31 }, (_, name) => item(name, 0));
      const inside = new Set<Item>();
      const queue = new ExpiryQueue<Item>();
      for (const { type, name, dueAt } of steps) {
        const one = items[name];
        if (one === undefined) continue;
        if (type === "set") {
          queue.set(one, dueAt);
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
        for (const other of items) expect(other.place === -1).toBe(!inside.has(other));
      }
    }),
    { numRuns: 300 },
  );
});

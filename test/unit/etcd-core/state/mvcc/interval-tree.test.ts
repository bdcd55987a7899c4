import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type IntervalEnd, IntervalTree } from "#etcd-core/state/mvcc/interval-tree.ts";

const key = fc.string({ minLength: 1, maxLength: 2, unit: fc.constantFrom("a", "b", "c", "d") });
const range = fc.record({ start: key, end: fc.option(key, { nil: undefined }), isDeleted: fc.boolean() });

test("the interval tree finds the same ranges containing a key as a linear scan", async () => {
  await fc.assert(
    fc.property(fc.array(range, { maxLength: 60, size: "max" }), fc.array(key), (ranges, keys) => {
      const tree = new IntervalTree<string>();
      const list = new Map<string, { readonly start: string; readonly end: IntervalEnd }>();
      for (const { start, end, isDeleted } of ranges) {
        const name = `${start} to ${end}`;
        if (isDeleted) tree.delete(start, end);
        else tree.set(start, end, name);
        if (isDeleted) list.delete(name);
        else list.set(name, { start, end });
        expect(tree.get(start, end)).toBe(isDeleted ? undefined : name);
      }
      expect(tree.size).toBe(list.size);
      for (const at of keys) {
        const around: string[] = [];
        tree.visitContaining(at, (name) => around.push(name) > 0);
        const expected = [...list].filter(
          ([, { start, end }]) => start <= at && (end === undefined || at < end),
        );
        expect(around.toSorted()).toEqual(expected.map(([name]) => name).toSorted());
        expect(tree.contains(at)).toBe(expected.length > 0);
      }
      const all: string[] = [];
      tree.forEach((_start, _end, name) => all.push(name));
      expect(all.toSorted()).toEqual([...list.keys()].toSorted());
    }),
  );
});

test("a visit ends when the callback returns false", () => {
  const tree = new IntervalTree<number>();
  for (const end of ["b", "c", "d", undefined]) tree.set("a", end, 1);
  let visits = 0;
  tree.visitContaining("a", () => {
    visits += 1;
    return visits < 2;
  });
  expect(visits).toBe(2);
});

test("the interval tree handles ten thousand sorted inserts without overflowing the stack", () => {
  const tree = new IntervalTree<number>();
  for (let at = 0; at < 10_000; at += 1)
    tree.set(String(at).padStart(5, "0"), `${String(at).padStart(5, "0")}~`, at);
  const found: number[] = [];
  // An unbalanced tree would degenerate into a list, and recursing along it would overflow the stack.
  tree.visitContaining("04711/x", (at) => found.push(at) > 0);
  expect(found).toEqual([4711]);
});

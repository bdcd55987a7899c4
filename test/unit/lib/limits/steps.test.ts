import * as fc from "fast-check";
import { expect, test } from "vitest";
import { concatInSteps, runToEnd, STEP_BYTES, sortInSteps } from "#lib/limits/steps.ts";

const byTens = (a: number, b: number): number => Math.floor(a / 10) - Math.floor(b / 10);

test("sorting in steps gives the same order as the built-in stable sort", async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(99), { maxLength: 70, size: "max" }), (items) => {
      expect(runToEnd(sortInSteps([...items], byTens))).toEqual(items.toSorted(byTens));
    }),
  );
});

test("no step of a sort makes more than about a thousand comparisons", () => {
  let comparisons = 0;
  const items = Array.from({ length: 5000 }, (_, at) => (at * 7919) % 5003);
  const steps = sortInSteps(items, (a, b) => (comparisons++, a - b));
  for (let isDone = false; !isDone; comparisons = 0) {
    isDone = steps.next().done === true;
    expect(comparisons).toBeLessThanOrEqual(1024);
  }
});

test("concatenation generates only one step's pieces at a time", () => {
  let made = 0;
  function* pieces(): Generator<Uint8Array> {
    while (made < 6) yield new Uint8Array(STEP_BYTES / 2).fill(made++);
  }
  const steps = concatInSteps(pieces());
  steps.next();
  expect(made).toBe(2);
  expect(runToEnd(steps).filter((_, at) => at % (STEP_BYTES / 2) === 0)).toEqual(
    Uint8Array.of(0, 1, 2, 3, 4, 5),
  );
  expect(runToEnd(concatInSteps([]))).toHaveLength(0);
});

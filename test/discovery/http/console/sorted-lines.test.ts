import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SortedLines } from "#discovery/http/console/sorted-lines.ts";

/** Long lines, so that a few hundred fill more chunks than one step reads. */
const lineOf = (number: number): string => `${number}${"x".repeat(900)}`;

test("sorted lines agree with a sorted array, even if lines come and go during a search", () => {
  const changes = fc.array(fc.tuple(fc.nat(400), fc.nat(3)), { maxLength: 600, size: "max" });
  fc.assert(
    fc.property(changes, fc.nat(400), fc.integer({ min: 1, max: 400 }), (all, from, limit) => {
      const [lines, model] = [new SortedLines(), new Set<string>()];
      for (const [number, choice] of all) {
        const [line, isPresent] = [lineOf(number), choice > 0];
        expect(lines.set(line, isPresent)).toBe(model.has(line) !== isPresent);
        if (isPresent) model.add(line);
        else model.delete(line);
      }
      const after = from % 2 === 0 ? "" : lineOf(from);
      const steps = lines.find([after, "8"], limit, ["x"], (line) => !line.includes("5"));
      let step = steps.next();
      for (; step.done !== true; step = steps.next())
        for (const line of model) if (line.includes("5")) lines.set(line, false);
      const expected = [...model].filter((line) => line > after && line < "8" && !line.includes("5"));
      expect(step.value).toEqual(expected.toSorted().slice(0, limit));
    }),
    { numRuns: 40 },
  );
});

/** Compares the keyspace with a model that keeps every revision and scans all of them. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { KeySpacePair, steps } from "./support/key-space-pair.ts";

test("the keyspace's responses and stored data match a model, across compactions and restarts", async () => {
  await fc.assert(
    fc.property(fc.array(steps, { maxLength: 60, size: "max" }), (list) => {
      const pair = new KeySpacePair();
      for (const step of list) pair.do(step);
      expect(pair.listStoredAfterCompaction()).toEqual(pair.listModelledAfterCompaction());
      pair.do({ type: "restart" });
      expect(pair.listStoredAfterCompaction()).toEqual(pair.listModelledAfterCompaction());
    }),
    { numRuns: 400 },
  );
});

/** Compares watches with a model of the history, under slow receivers, compactions, cancellations and snapshots. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { WatchPair, watchSteps } from "./support/watch-pair.ts";

test("a watch receives each event once, in order and in whole revisions, and all once synced", async () => {
  await fc.assert(
    fc.property(fc.array(watchSteps, { maxLength: 80, size: "max" }), (list) => {
      const pair = new WatchPair();
      for (const step of list) pair.do(step);
      pair.finish();
      expect(pair.hub.unsyncedCount).toBe(0);
    }),
    { numRuns: 300 },
  );
});

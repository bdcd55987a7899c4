import * as fc from "fast-check";
import { expect, test } from "vitest";
import { RevisionHistory } from "#agent/rules/space.ts";

test("nothing may be compacted without a retention", () => {
  const history = new RevisionHistory(undefined);
  history.advance(0, 100);
  expect(history.advance(1e12, 200)).toBe(0);
});

test("a revision may be compacted once it is a period old, and not before", () => {
  const history = new RevisionHistory({ mode: "periodic", periodMs: 60_000 });
  expect(history.advance(0, 10)).toBe(0);
  expect(history.advance(30_000, 20)).toBe(0);
  expect(history.advance(59_999, 30)).toBe(0);
  expect(history.advance(60_000, 40)).toBe(10);
  expect(history.advance(90_000, 40)).toBe(20);
  expect(history.advance(150_000, 40)).toBe(40);
});

test("the revision that was current a period ago always stays readable", async () => {
  const steps = fc.array(fc.tuple(fc.nat(20_000), fc.nat(50)), { maxLength: 60 });
  await fc.assert(
    fc.property(steps, (changes) => {
      const history = new RevisionHistory({ mode: "periodic", periodMs: 60_000 });
      const past = [{ atMs: 0, revision: 0 }];
      let atMs = 0;
      let revision = 0;
      for (const [pauseMs, writes] of changes) {
        atMs += pauseMs;
        revision += writes;
        past.push({ atMs, revision });
        const limitMs = atMs - 60_000;
        const then = past.findLast((each) => each.atMs <= limitMs)?.revision ?? 0;
        expect(history.advance(atMs, revision)).toBeLessThanOrEqual(then);
      }
    }),
  );
});

test.for([
  [999, 0],
  [1049, 0],
  [1050, 50],
  [2e12 + 1070, 2e12 + 50],
] as const)("with 1,000 revisions to keep, revision %i allows a compaction at %i", ([revision, allowed]) => {
  expect(new RevisionHistory({ mode: "revision", revisions: 1000 }).advance(0, revision)).toBe(allowed);
});

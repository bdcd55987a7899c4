import { expect, test } from "vitest";
import {
  getVacancyBackoffMs,
  type LearnerWatch,
  watchLearner,
} from "#agent/rules/membership/watch-learner.ts";

const REACHES = { voter: "a" };
const FAILS = { voter: "b", failure: "url (timed out)" };

/** Each word is one second's evidence: the snapshot's size, or `?` for a silent agent, with `!` if no voter reaches the learner. */
function countStalledSeconds(timeline: string): number {
  let watch: LearnerWatch | undefined;
  for (const [second, word] of timeline.split(" ").entries()) {
    const position = word.includes("?") ? undefined : { snapshotBytes: Number.parseInt(word, 10) };
    watch = watchLearner(
      watch,
      "1",
      { calls: [word.includes("!") ? FAILS : REACHES], position },
      second * 1000,
    );
  }
  return (watch?.stalledMs ?? 0) / 1000;
}

test.for([
  ["receives a snapshot slowly", "1 1 1 2", 0],
  ["stands still", "1 2 2 2", 2],
  ["follows the log behind a firewall", "1! 2! 3! 4!", 3],
  ["repeats its work after each crash", "1 5 ?! 1 5", 3],
  ["has a closed agent's port", "? ? ? ?", 0],
  ["keeps crashing behind a closed agent's port", "? ?! ? ?!", 2],
] as const)("a learner that %s (%s) has stalled for %i seconds", ([, timeline, seconds]) => {
  expect(countStalledSeconds(timeline)).toBe(seconds);
});

test("another learner, or a long pause of the observer, starts the watch again", () => {
  const evidence = { calls: [], position: undefined };
  const first = watchLearner(undefined, "1", evidence, 0);
  expect(watchLearner(first, "1", evidence, 30_000).stalledMs).toBe(30_000);
  expect(watchLearner(first, "1", evidence, 30_001).stalledMs).toBe(0);
  expect(watchLearner(first, "2", evidence, 1000).stalledMs).toBe(0);
});

test("a learner counts as reached if most of the voters that answer say so", () => {
  const results = [[], [REACHES], [REACHES, FAILS], [REACHES, REACHES, FAILS]].map(
    (calls) => watchLearner(undefined, "1", { calls, position: undefined }, 0).unreached === undefined,
  );
  expect(results).toEqual([false, true, false, true]);
});

test("a machine backs off for longer after each failure, up to ten minutes", () => {
  expect([0, 1, 2, 2000].map(getVacancyBackoffMs)).toEqual([0, 15_000, 30_000, 600_000]);
});

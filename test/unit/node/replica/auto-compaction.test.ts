import { expect, test } from "vitest";
import { createCompactionPlan } from "#node/replica/auto-compaction.ts";

const MINUTE = 60_000;
const HOUR = 3_600_000;

/** Returns the leader's compactions when one revision is written per minute. */
function compactions(
  plan: ReturnType<typeof createCompactionPlan>,
  untilMs: number,
  isLeader: (now: number) => boolean = () => true,
): string[] {
  const done: string[] = [];
  for (let now = plan.intervalMs; now <= untilMs; now += plan.intervalMs) {
    const revision = plan.poll(now, Math.floor(now / MINUTE) + 1, isLeader(now));
    if (revision === undefined) continue;
    plan.recordCompaction(now, revision);
    done.push(`${now / MINUTE} min: ${revision}`);
  }
  return done;
}

test("a one-hour retention samples the revision ten times an hour and compacts hourly", () => {
  const plan = createCompactionPlan({ mode: "periodic", periodMs: HOUR }, 0, 1);
  expect(plan.intervalMs).toBe(6 * MINUTE);
  expect(compactions(plan, 3 * HOUR)).toEqual(["60 min: 1", "120 min: 55", "180 min: 115"]);
});

test("a longer retention compacts hourly once the retention period has passed", () => {
  const plan = createCompactionPlan({ mode: "periodic", periodMs: 3 * HOUR }, 0, 1);
  expect(compactions(plan, 5 * HOUR)).toEqual(["180 min: 1", "240 min: 55", "300 min: 115"]);
});

test("a retention below an hour compacts once per retention period", () => {
  const plan = createCompactionPlan({ mode: "periodic", periodMs: 10 * MINUTE }, 0, 1);
  expect(compactions(plan, 30 * MINUTE)).toEqual(["10 min: 1", "20 min: 10", "30 min: 20"]);
});

test("only the leader compacts, but followers also sample the revision", () => {
  const plan = createCompactionPlan({ mode: "periodic", periodMs: HOUR }, 0, 1);
  expect(compactions(plan, 3 * HOUR, (now) => now > 2 * HOUR)).toEqual(["126 min: 61"]);
});

test("a revision is not compacted again if nothing was written since", () => {
  const plan = createCompactionPlan({ mode: "periodic", periodMs: HOUR }, 0, 7);
  const looks = Array.from({ length: 50 }, (_, at) => {
    const now = (at + 1) * plan.intervalMs;
    const revision = plan.poll(now, 7, true);
    if (revision !== undefined) plan.recordCompaction(now, revision);
    return revision;
  });
  expect(looks.filter((revision) => revision !== undefined)).toEqual([7]);
});

test("a failed compaction is retried at the next poll", () => {
  const plan = createCompactionPlan({ mode: "periodic", periodMs: HOUR }, 0, 1);
  for (let at = 1; at < 10; at += 1) expect(plan.poll(at * plan.intervalMs, at, true)).toBeUndefined();
  expect(plan.poll(HOUR, 10, true)).toBe(1);
  expect(plan.poll(HOUR + plan.intervalMs, 11, true)).toBe(1);
});

test("in revision mode, all but the retained revisions are compacted every five minutes", () => {
  const plan = createCompactionPlan({ mode: "revision", revisions: 10 }, 0, 1);
  expect(plan.intervalMs).toBe(5 * MINUTE);
  expect(compactions(plan, 20 * MINUTE)).toEqual(["10 min: 1", "15 min: 6", "20 min: 11"]);
  expect(plan.poll(21 * MINUTE, 21, true)).toBeUndefined();
  expect(plan.poll(26 * MINUTE, 30, false)).toBeUndefined();
});

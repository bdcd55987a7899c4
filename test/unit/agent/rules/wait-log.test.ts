import { expect, test } from "vitest";
import { createWaitLog, type WaitLog } from "#agent/rules/wait-log.ts";

/** Polls once a second, and returns one field of each line. */
function poll(seconds: number, field: string, step: (wait: WaitLog, nowMs: number) => void): unknown[] {
  const lines: unknown[] = [];
  let nowMs = 0;
  const wait = createWaitLog({ info: (fields) => void lines.push(fields[field]) }, () => nowMs);
  for (; nowMs < seconds * 1000; nowMs += 1000) step(wait, nowMs);
  return lines;
}

test("a wait with a known end counts down", () => {
  expect(poll(300, "remaining", (wait, nowMs) => wait("silent", 300_000 - nowMs))).toEqual(
    "5m 4m 3m 2m 1m 30s 15s 5s".split(" "),
  );
});

test("a wait without a known end says how long it has lasted, ever less often", () => {
  expect(poll(1600, "waited", (wait) => wait("no quorum"))).toEqual([
    undefined,
    ..."30s 1m 2m 4m 8m 16m 26m".split(" "),
  ]);
});

test("a new reason for a wait is logged at once", () => {
  expect(poll(4, "reason", (wait, nowMs) => wait(nowMs < 2000 ? "a" : "b"))).toEqual(["a", "b"]);
});

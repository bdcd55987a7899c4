import { expect, test } from "vitest";
import { createThrottledLog } from "#lib/log/throttled-log.ts";

test("at most one line is logged per second, with a count that includes the suppressed ones", () => {
  const lines: unknown[] = [];
  let now = 5;
  const log = createThrottledLog(
    (fields, msg) => lines.push([msg, fields]),
    () => now,
  );
  for (let i = 0; i < 1000; i++) log({ i }, "failed");
  expect(lines).toEqual([["failed", { i: 0, times: 1 }]]);
  now += 1000;
  log({ i: "later" }, "failed");
  expect(lines.slice(1)).toEqual([["failed", { i: "later", times: 1000 }]]);
});

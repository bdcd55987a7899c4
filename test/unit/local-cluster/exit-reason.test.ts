import { expect, test } from "vitest";
import { describeLogEnd, extractExitReason } from "#local-cluster/exit-reason.ts";

const line = (level: string, msg: string, error?: string): string => JSON.stringify({ level, msg, error });

test("the exit reason of a JSON log is its warnings and errors, with their error fields", () => {
  const log = [line("warn", "first"), line("fatal", "no way", "disk full"), line("info", "bye"), ""].join(
    "\n",
  );
  expect(extractExitReason(log)).toEqual(["first", "no way: disk full"]);
});

test("the exit reason of a plain log is its last lines, truncated", () => {
  expect(extractExitReason(`one\ntwo\nthree\n\n${"x".repeat(1000)}\n`)).toEqual([
    "two",
    "three",
    "x".repeat(300),
  ]);
  expect(extractExitReason("")).toEqual([]);
});

test("the exit reason of a usage error omits the help text", () => {
  expect(extractExitReason("not defined: -x\nUsage: node [FLAGS]\n\n  --help  lists them\n")).toEqual([
    "not defined: -x",
  ]);
});

test("the exit reason of a crash is the error line, without the stack trace", () => {
  expect(
    extractExitReason("file:///x.js:1\n\nError [E_X]: no such module\n    at y (z.js)\n\nNode.js v26"),
  ).toEqual(["Error [E_X]: no such module"]);
});

test("a quoted line has no secret, even if the line is cut off in the middle of it", () => {
  const secret = "0123456789abcdef".repeat(4);
  for (const log of [`bad URL quorate://${secret}@example.com`, `${"x".repeat(260)} ${secret}`]) {
    expect(extractExitReason(log).join()).not.toContain("0123");
    expect(describeLogEnd(log)).not.toContain("0123");
  }
});

test.each([
  ["\n", "has logged nothing"],
  ["first\nsecond\n", "last logged: second"],
  ['{"level":"info","msg":"waiting","reason":"no quorum"}\n', "last logged: waiting: no quorum"],
  [
    '{"level":"warn","msg":"slow","error":"disk"}\n{"level":"info","msg":"voting"}\n',
    "last logged: voting (last warning: slow: disk)",
  ],
])("the end of the log %j is described as: %s", (log, expected) => {
  expect(describeLogEnd(log)).toBe(expected);
});

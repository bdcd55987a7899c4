import { expect, test } from "vitest";
import { exitReason } from "#tools/up/exit-reason.ts";

const line = (level: string, msg: string, error?: string): string => JSON.stringify({ level, msg, error });

test("of JSON lines the grave ones count, each with its error", () => {
  const log = [line("warn", "first"), line("fatal", "no way", "disk full"), line("info", "bye"), ""].join(
    "\n",
  );
  expect(exitReason(log)).toEqual(["first", "no way: disk full"]);
});

test("of other text the last lines count, cut to what a terminal takes", () => {
  expect(exitReason(`one\ntwo\nthree\n\n${"x".repeat(1000)}\n`)).toEqual(["two", "three", "x".repeat(300)]);
  expect(exitReason("")).toEqual([]);
});

test("of bad usage the reason counts, not the help below it", () => {
  expect(exitReason("not defined: -x\nUsage: node [FLAGS]\n\n  --help  lists them\n")).toEqual([
    "not defined: -x",
  ]);
});

test("of a crash the reason counts, not the way to it", () => {
  expect(exitReason("file:///x.js:1\n\nError [E_X]: no such module\n    at y (z.js)\n\nNode.js v26")).toEqual(
    ["Error [E_X]: no such module"],
  );
});

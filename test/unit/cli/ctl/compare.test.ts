import { expect, test } from "vitest";
import { readCompare } from "#cli/ctl/compare.ts";

test.each([
  ['mod("k") = "0"', { case: "modRevision", value: 0n }],
  ['lease("k") = "7fffffffffffffff"', { case: "lease", value: 2n ** 63n - 1n }],
])("ctl reads the comparison %s", (line, expected) => {
  expect(readCompare(line).targetUnion).toEqual(expected);
});

test.each(['mod("k") = "1.5"', 'lease("k") = "8000000000000000"'])(
  "ctl rejects the comparison %s",
  (line) => {
    expect(() => readCompare(line)).toThrow("invalid txn compare request");
  },
);

import { expect, test } from "vitest";
import { Print } from "#test/support/lab/print.ts";

test("Print matches documented output literally, except for ellipses, dates and IDs", () => {
  const print = new Print();
  expect(print.matches("a.b", "a.b")).toBe(true);
  expect(print.matches("axb", "a.b")).toBe(false);
  expect(print.matches("a, b and c", "a…c")).toBe(true);
  expect(print.matches("a, b and c", "a…b")).toBe(false);
  expect(print.matches("until 2027-01-02", "until 2026-12-31")).toBe(true);
  expect(print.matches("until then", "until 2026-12-31")).toBe(false);
  const ours = "86cd60fca37da25";
  const another = "bbf43d1c2c0446a0";
  expect(print.matches(`added ${ours}`, "added 1111111111111111")).toBe(true);
  expect(print.command("remove 1111111111111111")).toBe(`remove ${ours}`);
  expect(print.matches(`removed ${another}`, "removed 1111111111111111")).toBe(false);
  expect(print.matches(`removed  ${ours}`, "removed 1111111111111111")).toBe(true);
});

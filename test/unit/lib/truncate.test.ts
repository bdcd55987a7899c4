import { expect, test } from "vitest";
import { truncate } from "#lib/truncate.ts";

test("truncate cuts only longer text, and leaves no lone surrogate", () => {
  expect(["ab", "abc", "a😀"].map((text) => truncate(text, 2))).toEqual(["ab", "ab…", "a\ufffd…"]);
});

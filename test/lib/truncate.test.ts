import { expect, test } from "vitest";
import { truncate } from "#lib/truncate.ts";

test("only longer text is cut, and no half of a surrogate pair remains", () => {
  expect(["ab", "abc", "a😀"].map((text) => truncate(text, 2))).toEqual(["ab", "ab…", "a\ufffd…"]);
});

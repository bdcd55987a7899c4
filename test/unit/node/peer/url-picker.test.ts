import { expect, test } from "vitest";
import { UrlPicker } from "#node/peer/url-picker.ts";

test("UrlPicker moves to the next URL when the current one fails, and wraps around", () => {
  const picker = new UrlPicker(["a", "b", "c"]);
  expect(picker.pick()).toBe("a");
  picker.markUnreachable("a");
  expect(picker.pick()).toBe("b");
  // Another request that also used "a" fails later, which must not advance the picker again.
  picker.markUnreachable("a");
  expect(picker.pick()).toBe("b");
  picker.markUnreachable("b");
  picker.markUnreachable("c");
  expect(picker.pick()).toBe("a");
});

test("UrlPicker starts from the first URL after an update", () => {
  const picker = new UrlPicker(["a", "b"]);
  picker.markUnreachable("a");
  picker.update(["c", "d"]);
  expect(picker.pick()).toBe("c");
});

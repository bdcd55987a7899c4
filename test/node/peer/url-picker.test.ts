import { expect, test } from "vitest";
import { UrlPicker } from "#node/peer/url-picker.ts";

test("UrlPicker moves to the next URL when the current one fails, and wraps around", () => {
  const picker = new UrlPicker(["a", "b", "c"]);
  expect(picker.pick()).toBe("a");
  picker.unreachable("a");
  expect(picker.pick()).toBe("b");
  // Another request that also used "a" fails later, which must not advance the picker again.
  picker.unreachable("a");
  expect(picker.pick()).toBe("b");
  picker.unreachable("b");
  picker.unreachable("c");
  expect(picker.pick()).toBe("a");
});

test("UrlPicker starts from the first URL after an update", () => {
  const picker = new UrlPicker(["a", "b"]);
  picker.unreachable("a");
  picker.update(["c", "d"]);
  expect(picker.pick()).toBe("c");
});

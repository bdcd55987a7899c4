import { expect, test } from "vitest";
import { UrlPicker } from "#node/peer/url-picker.ts";

test("the next URL comes into use when the one in use fails, and after the last the first", () => {
  const picker = new UrlPicker(["a", "b", "c"]);
  expect(picker.pick()).toBe("a");
  picker.unreachable("a");
  expect(picker.pick()).toBe("b");
  // Somebody else who began with it fails later.
  picker.unreachable("a");
  expect(picker.pick()).toBe("b");
  picker.unreachable("b");
  picker.unreachable("c");
  expect(picker.pick()).toBe("a");
});

test("new URLs are tried from the first on", () => {
  const picker = new UrlPicker(["a", "b"]);
  picker.unreachable("a");
  picker.update(["c", "d"]);
  expect(picker.pick()).toBe("c");
});

import { expect, test } from "vitest";
import { hasStreams, isCompatible } from "#node/peer/versions.ts";

test.for([
  ["3.5.16", "3.0.0", true],
  ["3.4.23", "3.0.0", true],
  ["3.0.0", "3.0.0", true],
  ["3.6.1", "3.0.0", true],
  ["3.6.1-rc.0", "3.5.0", true],
  ["2.3.8", "2.1.0", false],
  ["3.6.0", "3.6.0", false],
  ["4.0.0", "4.0.0", false],
  [undefined, undefined, false],
  ["3.5.16", undefined, true],
  [undefined, "3.0.0", false],
  ["3.5", "3.0.0", false],
  ["garbage", "3.0.0", false],
  ["3.5.16", "1e9.0.0", false],
] as const)("a peer of version %s, minimum %s, is compatible: %s", ([server, minimum, isAccepted]) => {
  expect(isCompatible(server, minimum)).toBe(isAccepted);
});

test("peers of version 2.1 or newer support streams", () => {
  expect(["3.5.16", "3.4.23", "2.1.0"].map(hasStreams)).toEqual([true, true, true]);
  expect(["2.0.9", undefined, "nonsense"].map(hasStreams)).toEqual([false, false, false]);
});

import { assert, constantFrom, property, string, uint8Array } from "fast-check";
import { expect, test } from "vitest";
import {
  displayKey,
  formatKeyText,
  parseKeyText,
  readTypedKey,
  toPrintableText,
} from "#node/api/ui/key-text.ts";

test("any key survives a round trip through its display text", async () => {
  await assert(
    property(uint8Array(), (key) => {
      expect(parseKeyText(formatKeyText(key))).toEqual(key);
    }),
  );
});

test("a typed key is taken literally, and is shown as it was typed", async () => {
  await assert(
    property(string({ unit: constantFrom("\\", "t", "x", "8", "6", '"', "/", "ü") }), (typed) => {
      const key = readTypedKey(typed, "");
      expect(parseKeyText(key)).toEqual(new Uint8Array(Buffer.from(typed)));
      expect(displayKey(key)).toBe(typed);
    }),
  );
});

test("a key that is typed after a binary folder stays in that folder", () => {
  const folder = formatKeyText(new Uint8Array([0xff, 92, 47]));
  expect(displayKey(folder)).toBe(String.raw`\xff\\/`);
  const key = readTypedKey(`${displayKey(folder)}\\t`, folder);
  expect(parseKeyText(key)).toEqual(new Uint8Array([0xff, 92, 47, 92, 116]));
});

test.for([
  ["plain\n\ttext ü 🙂", true],
  ["", true],
  ["\u0000", false],
  ["\u001b[31m", false],
  [Buffer.from([0xff, 0xfe]), false],
  [Buffer.from([0x61, 0xc3]), false],
] as const)("the key browser shows the value %j as text: %s", ([value, isText]) => {
  const bytes = new Uint8Array(Buffer.from(value));
  expect(toPrintableText(bytes)).toBe(isText ? value : undefined);
});

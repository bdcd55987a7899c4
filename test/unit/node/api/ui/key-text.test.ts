import { assert, property, string, uint8Array } from "fast-check";
import { expect, test } from "vitest";
import { formatKeyText, parseKeyText, toPrintableText } from "#node/api/ui/key-text.ts";

test("any key survives a round trip through its display text", () => {
  assert(
    property(uint8Array(), (key) => {
      expect(parseKeyText(formatKeyText(key))).toEqual(key);
    }),
  );
});

test("a typed key is taken literally, except for escapes", () => {
  assert(
    property(
      string({ unit: "grapheme" }).filter((text) => !text.includes("\\")),
      (text) => {
        expect(parseKeyText(text)).toEqual(new Uint8Array(Buffer.from(text)));
      },
    ),
  );
  expect(parseKeyText(String.raw`C:\Windows`)).toEqual(new Uint8Array(Buffer.from(String.raw`C:\Windows`)));
  expect(parseKeyText(String.raw`a\x00"`)).toEqual(new Uint8Array([97, 0, 34]));
  expect(formatKeyText(new Uint8Array([47, 0xff, 0]))).toBe(String.raw`/\xff\x00`);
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

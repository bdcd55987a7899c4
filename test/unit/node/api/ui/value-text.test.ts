import { assert, constantFrom, json, property, uint8Array } from "fast-check";
import { expect, test } from "vitest";
import { formatHexDump, formatValuePreview, indentJson } from "#node/api/ui/value-text.ts";
import { codePoint } from "#test/support/code-point.ts";

test("indenting JSON keeps large numbers, escapes, the order of keys and duplicates", () => {
  const text = String.raw`{"b":12345678901234567890,"2":1.0e+0,"1":[ ],"b":"\u00e9 ,:{\"\\","":[-0,{}]}`;
  expect(indentJson(text, 1000)).toBe(String.raw`{
  "b": 12345678901234567890,
  "2": 1.0e+0,
  "1": [],
  "b": "\u00e9 ,:{\"\\",
  "": [
    -0,
    {}
  ]
}`);
});

test("canonical JSON is indented as by JSON.stringify, whatever white space it had", async () => {
  await assert(
    property(json({ stringUnit: codePoint }), constantFrom("", "\t", " \r\n"), (text, space) => {
      const value: unknown = [JSON.parse(text)];
      expect(indentJson(JSON.stringify(value, null, space), 1e9)).toBe(JSON.stringify(value, null, 2));
    }),
  );
});

test.each(["", "12", '"text"', "{", "[1,]", "{'a':1}", "[1] [2]"])("%j is not indented as JSON", (text) => {
  expect(indentJson(text, 1000)).toBeUndefined();
});

test("indenting stops at the limit, however deep or long the JSON is", () => {
  expect(indentJson("[".repeat(100_000) + "]".repeat(100_000), 1000)?.length).toBeLessThan(1200);
  expect(indentJson(`[${"1,".repeat(100_000)}1]`, 1000)?.length).toBeLessThan(1200);
  expect(indentJson(JSON.stringify(["\n".repeat(100_000)]), 1000)).toMatch(/^\[\n {2}"\\n/);
});

test("a megabyte of JSON is not parsed, because that would stall the member", () => {
  expect(indentJson("[".repeat(500_000) + "]".repeat(500_000), 1000)).toBeUndefined();
});

test("a preview is one short line without control characters, for any bytes", async () => {
  expect(formatValuePreview(Buffer.from('{\n  "a": 1\n}'))).toBe('{ "a": 1 }');
  expect(formatValuePreview(Buffer.from("k8s\0\xff", "latin1"))).toBe(String.raw`k8s\x00\xff`);
  expect(formatValuePreview(Buffer.from("€".repeat(500)))).toBe(`${"€".repeat(80)}…`);
  await assert(
    property(uint8Array({ maxLength: 1000, size: "max" }), (value) => {
      expect(formatValuePreview(value)).toMatch(/^[^\p{Cc}\p{Cs}]{0,81}$/u);
    }),
  );
});

test("a hex dump has offsets, bytes and their ASCII in aligned columns", () => {
  expect(formatHexDump(Buffer.from("0123456789abcdef\0\xffz", "latin1")).split("\n")).toEqual([
    "0000  30 31 32 33 34 35 36 37 38 39 61 62 63 64 65 66  0123456789abcdef",
    "0010  00 ff 7a                                         ..z",
  ]);
});

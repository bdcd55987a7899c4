import * as fc from "fast-check";
import { expect, test } from "vitest";
import { formatGoTime, parseGoTime, toGoJsonString } from "#lib/go/json.ts";
import { codePoint } from "#test/support/code-point.ts";

test.each([
  ["plain", '"plain"'],
  ["", '""'],
  ['"\\', '"\\"\\\\"'],
  ["\n\r\t\b\f\u0000\u001f", '"\\n\\r\\t\\u0008\\u000c\\u0000\\u001f"'],
  ["<a>&", '"\\u003ca\\u003e\\u0026"'],
  ["\u2028\u2029\u2027", '"\\u2028\\u2029\u2027"'],
  ["é€😀\u007f", '"é€😀\u007f"'],
  // U+FFFD stands for a byte that was not valid UTF-8, which Go writes as an escape.
  ["\ufffd", '"\\ufffd"'],
  ["\ud83d", '"\\ufffd"'],
  ["\ude00\ud83d😀<", '"\\ufffd\\ufffd😀\\u003c"'],
])("%j is written as %s", (text, json) => {
  expect(toGoJsonString(text)).toBe(json);
  // Long text takes another path.
  const padding = "x".repeat(70_000);
  expect(toGoJsonString(padding + text).replace(padding, "")).toBe(json);
});

test("JSON.parse reads back every string that toGoJsonString writes", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: codePoint }), (text) => {
      expect(JSON.parse(toGoJsonString(text))).toBe(text.toWellFormed());
    }),
  );
});

test.each([
  [0n, "1970-01-01T00:00:00Z"],
  [1n, "1970-01-01T00:00:00.000000001Z"],
  [1_500_000_000n, "1970-01-01T00:00:01.5Z"],
  [-1n, "1969-12-31T23:59:59.999999999Z"],
  [-2_000_000_000n, "1969-12-31T23:59:58Z"],
  [9_223_372_036_854_775_807n, "2262-04-11T23:47:16.854775807Z"],
  [-9_223_372_036_854_775_808n, "1677-09-21T00:12:43.145224192Z"],
  [-62_135_596_800_000_000_000n, "0001-01-01T00:00:00Z"],
])("%d ns is formatted as %s and parsed back", (at, text) => {
  expect(formatGoTime(at)).toBe(text);
  expect(parseGoTime(text)).toBe(at);
});

test.each([
  ["1970-01-01T02:00:00+02:00", 0n],
  ["1969-12-31T20:30:00.25-03:30", 250_000_000n],
  ["1970-01-01T00:00:00.1234567899Z", 123_456_789n],
  ["2000-02-29T00:00:00Z", 951_782_400_000_000_000n],
  ["2001-02-29T00:00:00Z", undefined],
  ["2000-13-01T00:00:00Z", undefined],
  ["2000-01-01T24:00:00Z", undefined],
  ["2000-01-01 00:00:00Z", undefined],
  ["2000-01-01T00:00:00", undefined],
  ["", undefined],
])("%s is read as %d ns", (text, at) => {
  expect(parseGoTime(text)).toBe(at);
});

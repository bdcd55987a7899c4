import { expect, test } from "vitest";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { goQuote, goUnquote } from "#lib/go/quote.ts";

test.each([
  ["plain ~", '"plain ~"'],
  ['"\\', '"\\"\\\\"'],
  ["\u0007\b\f\n\r\t\v\u0000\u001f\u007f", '"\\a\\b\\f\\n\\r\\t\\v\\x00\\x1f\\x7f"'],
  ["süß ☃ 😀", '"süß ☃ 😀"'],
  ["\u00a0\u200b\ufeff", '"\\u00a0\\u200b\\ufeff"'],
])("%j is quoted as %s", (text, expected) => {
  expect(goQuote(text)).toBe(expected);
});

test("a byte that is not valid UTF-8 is quoted as a hex escape", () => {
  expect(goQuote(decodeRawText(Uint8Array.of(0x61, 0xff, 0x80, 0xc3, 0xa9)))).toBe('"a\\xff\\x80é"');
});

test.each([
  ['"a \\"b\\" \\n\\t\\\\"', 'a "b" \n\t\\'],
  ['"\\x41\\101\\u2603\\U0001f600\\xc3\\xa9"', "AA☃😀é"],
  ["`as \\it is`", "as \\it is"],
  ['"open', undefined],
  ['"\\q"', undefined],
  ["plain", undefined],
])("%s is read as %j", (text, expected) => {
  expect(goUnquote(text)).toBe(expected);
});

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { utf8Encode } from "../../../../src/lib/utf8.ts";
import { GoJsonError, GoJsonScanner } from "../../../../src/node/api/http/go-json-scanner.ts";

/** Ends of the values of a text that comes in pieces of these lengths, or what is wrong. */
function ends(text: string, pieces: readonly number[] = []): readonly number[] | string {
  const bytes = utf8Encode(text);
  const scanner = new GoJsonScanner();
  const found: number[] = [];
  let from = 0;
  try {
    for (const length of [...pieces, bytes.length]) {
      const piece = bytes.subarray(from, from + length);
      let at = 0;
      while (at < piece.length) {
        const end = scanner.scan(piece, at);
        if (end === -1) break;
        found.push(from + end);
        at = end;
      }
      from += piece.length;
    }
    if (!scanner.isBetween && scanner.finish()) found.push(bytes.length);
    return found;
  } catch (error) {
    if (error instanceof GoJsonError) return error.message;
    throw error;
  }
}

test("values stand one after the other", () => {
  expect(ends('{"a":[1,{}]}{} []')).toEqual([12, 14, 17]);
  expect(ends('"a"true 12 -0.5e+7')).toEqual([3, 7, 10, 18]);
  expect(ends("  ")).toEqual([]);
  expect(ends('{"a":1')).toEqual([]);
  expect(ends("12")).toEqual([2]);
});

test("it does not matter in which pieces they come", () => {
  const lengths = fc.array(fc.nat({ max: 5 }), { maxLength: 40 });
  const text = fc.array(fc.json(), { maxLength: 4 }).map((values) => values.join(" "));
  fc.assert(
    fc.property(text, lengths, (values, pieces) => {
      expect(ends(values, pieces)).toEqual(ends(values));
    }),
  );
});

test("what is wrong is said in Go's words, of a byte", () => {
  const wrong: Readonly<Record<string, string>> = {
    x: "'x' looking for beginning of value",
    é: "'Ã' looking for beginning of value",
    "\u0001": "'\\x01' looking for beginning of value",
    "\u0080": "'Â' looking for beginning of value",
    "'a'": "'\\'' looking for beginning of value",
    "{a": "'a' looking for beginning of object key string",
    '{"a":1,}': "'}' looking for beginning of object key string",
    '{"a"]': "']' after object key",
    '{"a":1]': "']' after object key:value pair",
    "[1}": "'}' after array element",
    '"a\n"': "'\\n' in string literal",
    '"\\q"': "'q' in string escape code",
    '"\\u00g0"': "'g' in \\u hexadecimal character escape",
    trux: "'x' in literal true (expecting 'e')",
    "-x": "'x' in numeric literal",
    "1.x": "'x' after decimal point in numeric literal",
    "1ex": "'x' in exponent of numeric literal",
    "1e+x": "'x' in exponent of numeric literal",
  };
  for (const [text, message] of Object.entries(wrong))
    expect(ends(text)).toBe(`invalid character ${message}`);
});

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { JsonError, JsonSplitter } from "#node/api/http/json-splitter.ts";

/**
 * Feeds the text to the splitter in pieces of these lengths. Returns the offsets at which its values end, or the error.
 */
function findValueEnds(text: string, pieces: readonly number[] = []): readonly number[] | string {
  const bytes = utf8Encode(text);
  const splitter = new JsonSplitter();
  const found: number[] = [];
  let from = 0;
  try {
    for (const length of [...pieces, bytes.length]) {
      const piece = bytes.subarray(from, from + length);
      let at = 0;
      while (at < piece.length) {
        const end = splitter.scan(piece.subarray(at));
        if (end === -1) break;
        at += end;
        found.push(from + at);
      }
      from += piece.length;
    }
    return found;
  } catch (error) {
    if (error instanceof JsonError) return error.message;
    throw error;
  }
}

test("the JSON splitter finds the end of each of several consecutive values", () => {
  expect(findValueEnds('{"a":[1,{}]}{} []')).toEqual([12, 14, 17]);
  expect(findValueEnds('"a"true 12 -0.5e+7 ')).toEqual([3, 7, 10, 18]);
  expect(findValueEnds("  ")).toEqual([]);
  expect(findValueEnds('{"a":1')).toEqual([]);
  expect(findValueEnds("12")).toEqual([]);
});

test("the JSON splitter gives the same result however the input is chunked", async () => {
  const lengths = fc.array(fc.nat({ max: 5 }), { maxLength: 40 });
  const text = fc.array(fc.json(), { maxLength: 4 }).map((values) => values.join(" "));
  await fc.assert(
    fc.property(text, lengths, (values, pieces) => {
      expect(findValueEnds(values, pieces)).toEqual(findValueEnds(values));
    }),
  );
});

test("the JSON splitter handles a chunk boundary inside an escape", () => {
  const text = String.raw`["\\","\"]"]`;
  for (let cut = 0; cut < text.length; cut++) expect(findValueEnds(text, [cut, 0, 1])).toEqual([text.length]);
});

test.each([
  "x",
  "é",
  "\u0001",
  "'a'",
  "{a",
  "[1}",
  '"a\n',
  "trux",
  "1.x",
  "[,",
  "[1,]",
  "[[],]",
  '{"a"}',
  '{"a":}',
  "[1 2",
  '{"a":1:',
  "]",
])("the JSON splitter rejects %j without waiting for more input", (text) =>
  expect(findValueEnds(text)).toMatch(/^invalid JSON: unexpected /),
);

test("the JSON splitter's value limit applies to each top-level value and ignores keys", () => {
  const splitter = new JsonSplitter(4);
  const four = utf8Encode('{"a":[1],"b":"c"}');
  expect([splitter.scan(four), splitter.scan(four)]).toEqual([four.length, four.length]);
  expect(() => splitter.scan(utf8Encode('{"a":[1,2],"b":"c"}'))).toThrow("max of 4 values");
});

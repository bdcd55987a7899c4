import * as fc from "fast-check";
import { expect, test } from "vitest";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { parseLargeJson } from "#lib/parse-large-json.ts";
import { codePoint } from "#test/support/code-point.ts";

const parse = (text: string): unknown => parseLargeJson(utf8Encode(text));

test("the result equals that of JSON.parse, with any whitespace", async () => {
  const json = fc.jsonValue({
    maxDepth: 4,
    stringUnit: fc.oneof(codePoint, fc.constantFrom(...'"\\[]{}'.split(""))),
  });
  await fc.assert(
    fc.property(json, fc.constantFrom(undefined, 1, "\t\r\n "), (value, space) => {
      const text = JSON.stringify(value, undefined, space);
      expect(parse(text)).toEqual(JSON.parse(text));
    }),
  );
});

test.each(["", '"open', '["\\', "[", "[[1]", "[1]]", "[1}", "{[1]:2}", "[[] []]", "[1,]", "{}{}", "[] 1"])(
  "`%s` is rejected",
  (text) => {
    expect(() => parse(text)).toThrow(SyntaxError);
  },
);

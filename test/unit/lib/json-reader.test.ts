import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import { JsonReader } from "#lib/json-reader.ts";
import { codePoint } from "#test/support/code-point.ts";

const createReader = (text: string): JsonReader => new JsonReader(utf8Encode(text));

/** Reads a whole value, as JSON.parse would. */
function read(json: JsonReader): unknown {
  switch (json.kind) {
    case "object": {
      const entries: [string, unknown][] = [];
      for (const key of json.keys()) entries.push([key, read(json)]);
      return Object.fromEntries(entries);
    }
    case "array":
      return json.list(() => read(json));
    case "string":
      return json.string();
    case "number":
      return json.safeInteger();
    case "boolean":
      return json.boolean();
    case "null":
      return json.skipNull() ? null : undefined;
    default:
      return json.kind satisfies never;
  }
}

const value = fc.jsonValue({ maxDepth: 4, stringUnit: codePoint }).map((each) =>
  // The reader supports only integers.
  JSON.stringify(each, (_, part: unknown) => (typeof part === "number" ? Math.trunc(part % 1e9) : part)),
);

test("the reader agrees with JSON.parse, with any whitespace", () => {
  fc.assert(
    fc.property(value, fc.constantFrom(undefined, 1, "\t\r\n "), (text, space) => {
      const parsed: unknown = JSON.parse(text);
      const json = createReader(JSON.stringify(parsed, undefined, space));
      expect(read(json)).toEqual(parsed);
      json.end();
    }),
  );
});

test("any value can be skipped", () => {
  fc.assert(
    fc.property(value, value, (text, other) => {
      const json = createReader(`{"list":[${text},${text}],"a":${text},"b":${other}}`);
      json.enterObject();
      expect(json.key()).toBe("list");
      expect(json.list(() => json.skip())).toHaveLength(2);
      expect(json.key()).toBe("a");
      json.skip();
      expect(json.key()).toBe("b");
      expect(read(json)).toEqual(JSON.parse(other));
      expect(json.key()).toBeUndefined();
      json.end();
    }),
  );
});

test("integers of any size are exact", () => {
  expect(createReader("18446744073709551615").integer()).toBe(18_446_744_073_709_551_615n);
  expect(createReader("-7").integer()).toBe(-7n);
});

test("escapes and surrogate pairs are decoded, and a lone surrogate becomes U+FFFD", () => {
  expect(createReader(String.raw`"\ud83d\ude00 \u0041\/\b\f\n\r\t\"\\"`).string()).toBe('😀 A/\b\f\n\r\t"\\');
  expect(createReader(String.raw`"\ud83d!"`).string()).toBe("\ufffd!");
});

describe("the JSON reader", () => {
  test.each<[string, (json: JsonReader) => unknown]>([
    ["", (json) => json.string()],
    ['"open', (json) => json.string()],
    ['"line\nbreak"', (json) => json.string()],
    [String.raw`"\x"`, (json) => json.string()],
    [String.raw`"\u12"`, (json) => json.string()],
    ["1.5", (json) => json.integer()],
    ["1e3", (json) => json.integer()],
    ["9007199254740992", (json) => json.safeInteger()],
    ["yes", (json) => json.boolean()],
    ["nil", (json) => json.skipNull()],
    ["[1 2]", read],
    ["[,1]", read],
    ["[1,]", read],
    ['{"a" 1}', read],
    ['{"a":1,}', read],
    ["{1:2}", read],
    ["[", read],
    ["[[[", (json) => json.skip()],
    ["1 1", (json) => [json.integer(), json.end()]],
  ])("rejects `%s`", (text, act) => {
    expect(() => act(createReader(text))).toThrow(RefusedError);
  });
});

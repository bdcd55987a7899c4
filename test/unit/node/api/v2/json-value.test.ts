/** The splitter must not reject any input that `JSON.parse` accepts. */
import { isDeepStrictEqual } from "node:util";
import { assert, constantFrom, json, nat, property, tuple } from "fast-check";
import { expect, test } from "vitest";
import { JsonError } from "#node/api/http/json-splitter.ts";
import { findJsonField, parseFirstJsonValue, parseSingleJsonValue } from "#node/api/v2/json-value.ts";

const parse = (text: string): { value: unknown } | undefined => {
  try {
    return { value: JSON.parse(text) as unknown };
  } catch {
    return undefined;
  }
};

/** Whether both parsers return the same value, or both reject the text. */
function isReadAlike(text: string): boolean {
  const result = parseSingleJsonValue(text);
  const expected = parse(text);
  if (result instanceof JsonError || expected === undefined)
    return result instanceof JsonError && expected === undefined;
  return isDeepStrictEqual(result, expected.value);
}

test("the v2 JSON reader parses valid JSON as JSON.parse does", () => {
  expect(() => assert(property(json(), isReadAlike), { numRuns: 300 })).not.toThrow();
});

test("the v2 JSON reader agrees with JSON.parse on corrupted JSON", () => {
  const broken = tuple(
    json(),
    nat(),
    constantFrom("", "}", "]", ",", ":", '"', "\\", "-", "e", "x", "\n", "é", "0"),
  );
  const isAlike = property(broken, ([text, at, put]) => {
    const where = at % (text.length + 1);
    const before = text.slice(0, where) + put;
    const after = text.slice(where);
    return isReadAlike(before + after) && isReadAlike(before + after.slice(1));
  });
  expect(() => assert(isAlike, { numRuns: 2000 })).not.toThrow();
});

test("parseFirstJsonValue ignores text after the first value", () => {
  expect(parseFirstJsonValue(' {"a":1} rest')).toEqual({ a: 1 });
});

test("the v2 JSON reader limits nesting to 10,000 levels", () => {
  const nested = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);
  expect(parseSingleJsonValue(nested(10_000)) instanceof JsonError).toBe(false);
  expect(parseSingleJsonValue(nested(10_001))).toEqual(new JsonError("exceeded max depth"));
  expect(parseSingleJsonValue("[".repeat(1_000_000))).toBeInstanceOf(JsonError);
});

test("findJsonField matches names case-insensitively, and the last match wins", () => {
  expect(findJsonField({ Name: "a", name: "b" }, "name")).toBe("b");
  expect(findJsonField({ name: "b", NAME: "a" }, "name")).toBe("a");
  expect(findJsonField({ other: 1 }, "name")).toBeUndefined();
  expect(findJsonField(["name"], "name")).toBeUndefined();
});

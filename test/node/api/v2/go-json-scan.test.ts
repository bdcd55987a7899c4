/** The scanner takes what `JSON.parse` takes, and nothing else; its words are in the transcripts. */
import { isDeepStrictEqual } from "node:util";
import { assert, constantFrom, json, nat, property, tuple } from "fast-check";
import { expect, test } from "vitest";
import { fieldOf, scanJson, unmarshalJson } from "../../../../src/node/api/v2/go-json-scan.ts";

const parse = (text: string): { value: unknown } | undefined => {
  try {
    return { value: JSON.parse(text) as unknown };
  } catch {
    return undefined;
  }
};

/** What both make of a text: the same value, or none. */
function isReadAlike(text: string): boolean {
  const result = unmarshalJson(text);
  const expected = parse(text);
  if (result.type === "error" || expected === undefined)
    return result.type === "error" && expected === undefined;
  return isDeepStrictEqual(result.value, expected.value);
}

test("any JSON is read as it is", () => {
  expect(() => assert(property(json(), isReadAlike), { numRuns: 300 })).not.toThrow();
});

test("JSON with a mistake in it is refused", () => {
  const broken = tuple(
    json(),
    nat(),
    constantFrom("", "}", "]", ",", ":", '"', "\\", "-", "e", "x", "\n", "é", "0"),
  );
  const isAlike = property(broken, ([text, at, put]) => {
    const where = at % (text.length + 1);
    const [before, after] = [text.slice(0, where) + put, text.slice(where)];
    return isReadAlike(before + after) && isReadAlike(before + after.slice(1));
  });
  expect(() => assert(isAlike, { numRuns: 2000 })).not.toThrow();
});

test("what stands behind the first value is left", () => {
  expect(scanJson(' {"a":1} rest')).toEqual({ type: "value", value: { a: 1 }, rest: " rest" });
});

test("values within values have an end", () => {
  const nested = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);
  expect(unmarshalJson(nested(10_000)).type).toBe("value");
  expect(unmarshalJson(nested(10_001))).toEqual({ type: "error", message: "exceeded max depth" });
  expect(unmarshalJson("[".repeat(1_000_000)).type).toBe("error");
});

test("a field is found in any case, and the last one counts", () => {
  expect(fieldOf({ Name: "a", name: "b" }, "name")).toBe("b");
  expect(fieldOf({ name: "b", NAME: "a" }, "name")).toBe("a");
  expect(fieldOf({ other: 1 }, "name")).toBeUndefined();
  expect(fieldOf(["name"], "name")).toBeUndefined();
});

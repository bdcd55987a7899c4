import * as fc from "fast-check";
import { expect, test } from "vitest";
import { isKeyRange, KeyRanges } from "#node/state/auth/key-ranges.ts";

test("KeyRanges covers single keys, adjacent ranges and open-ended ranges", () => {
  const ranges = new KeyRanges([
    ["foo", ""],
    ["a", "c"],
    ["c", "d"],
    ["x", "\0"],
  ]);
  expect(ranges.covers("foo", "")).toBe(true);
  expect(ranges.covers("foo\0", "")).toBe(false);
  expect(ranges.covers("fo", "")).toBe(false);
  expect(ranges.covers("foo", "foo\0")).toBe(true);
  // Ranges that touch are one.
  expect(ranges.covers("b", "cc")).toBe(true);
  expect(ranges.covers("b", "d\0")).toBe(false);
  expect(ranges.covers("y", "\0")).toBe(true);
  expect(ranges.covers("w", "\0")).toBe(false);
  expect(ranges.covers("\0", "\0")).toBe(false);
  expect(new KeyRanges([["\0", "\0"]]).covers("\0", "\0")).toBe(true);
  expect(new KeyRanges([]).covers("a", "")).toBe(false);
});

/** Each was answered by etcd's own tree. */
test("an inverted range is covered exactly when etcd's interval tree covers it", () => {
  const ranges = new KeyRanges([
    ["d", "j"],
    ["k", "lx"],
    ["c", "dx"],
    ["b", "kx"],
    ["f", "g"],
    ["l", "ox"],
  ]);
  const held = [
    ["f", "a"],
    ["k", "k"],
    ["m", "l"],
    ["m", "h"],
    ["k", "b"],
    ["z", "b"],
  ].map(([key = "", end = ""]) => ranges.covers(key, end));
  expect(held).toEqual([true, true, true, false, false, false]);
});

test("a permission needs a non-empty key and a range end that is empty, open or after the key", () => {
  expect(isKeyRange("a", "")).toBe(true);
  expect(isKeyRange("a", "b")).toBe(true);
  expect(isKeyRange("a", "\0")).toBe(true);
  expect(isKeyRange("\0", "\0")).toBe(true);
  expect(isKeyRange("a", "a")).toBe(false);
  expect(isKeyRange("b", "a")).toBe(false);
  expect(isKeyRange("", "a")).toBe(false);
  expect(isKeyRange("", "")).toBe(false);
});

/** All keys there are, for a test: up to three characters of three. The first of what is left out of ranges is one of them. */
const ALPHABET = ["\0", "a", "b"];
const KEYS = ALPHABET.flatMap((a) => [
  a,
  ...ALPHABET.flatMap((b) => [a + b, ...ALPHABET.map((c) => a + b + c)]),
]);

const contains = ([key, end]: readonly [string, string], one: string): boolean =>
  end === "" ? one === key : one >= key && (end === "\0" || one < end);

test("a range is covered exactly when each of its keys is, compared with a list of all keys", () => {
  const short = fc.constantFrom(...KEYS.filter(({ length }) => length <= 2));
  const range = fc.tuple(short, fc.oneof(fc.constant(""), fc.constant("\0"), short));
  fc.assert(
    fc.property(fc.array(range, { maxLength: 6 }), range, (ranges, asked) => {
      const wanted = KEYS.filter((key) => contains(asked, key));
      fc.pre(wanted.length > 0);
      const expected = wanted.every((key) => ranges.some((one) => contains(one, key)));
      expect(new KeyRanges(ranges).covers(asked[0], asked[1])).toBe(expected);
    }),
    { numRuns: 3000 },
  );
});

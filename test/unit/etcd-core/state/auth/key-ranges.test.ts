import * as fc from "fast-check";
import { expect, test } from "vitest";
import { isKeyRange, KeyRanges } from "#etcd-core/state/auth/key-ranges.ts";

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
  // Adjacent ranges are merged.
  expect(ranges.covers("b", "cc")).toBe(true);
  expect(ranges.covers("b", "d\0")).toBe(false);
  expect(ranges.covers("y", "\0")).toBe(true);
  expect(ranges.covers("w", "\0")).toBe(false);
  expect(ranges.covers("\0", "\0")).toBe(false);
  expect(new KeyRanges([["\0", "\0"]]).covers("\0", "\0")).toBe(true);
  expect(new KeyRanges([]).covers("a", "")).toBe(false);
});

/**
 * Recorded from etcd 3.5.16. The first column has a user's permissions, each as a key and a range end. For each key from a to l,
 * the second column has the lowest range end, up to the key itself, that etcd permitted, or "-" if it permitted none.
 */
const INVERTED_RANGES = [
  ["kl df bi gl de hk de be ag il", "aaaaaeeeeee-"],
  ["bc ab de dg ad hj il cf be ce fh", "aaaaadeeeii-"],
  ["jl hl il dk ce fl fg kl fi fk", "--aaaaggggg-"],
  ["ef hk eg hk gh fi eh gh kl be hj", "-aaaaaaaggi-"],
  ["cd fk fj fl bd jl", "-aa--aaaaag-"],
  ["gj eh jl jl hj gj fh bc ce il fg", "-accaaaaahh-"],
  ["bh jl kl kl fg kl be", "-aaaccc--aa-"],
  ["jl ad fg ik jl ik hj jk df kl jk", "aaabba-ggaa-"],
  ["fl bh ci di ch ce ik il ef", "-aaaaaaaeej-"],
  ["jk ab jk ad ac df hj dg ik", "aaaaae-eee--"],
  ["il il fi bc jl fj gj bf ad gl jl hl", "aacccaaaahh-"],
  ["cf jl de gh eh fg fg", "--aaeee--hh-"],
  ["kl il dj cj jl jl dh fl cg bh fl", "-aaaaaaaaaa-"],
  ["ij df be ik ab jl jl cf cf ik ce bc", "aaaaa---eej-"],
  ["be fl fh eg bf bc ah ij ae ei jl", "aaaaaaaaaaa-"],
  ["dg df eg hj fh", "---aaeegg---"],
  ["dk ad ah fh kl jl cd hl ae df eg gi", "aaaddddgggg-"],
  ["ef kl ik ij il jl fh", "----aff-aaj-"],
  ["ei kl ei hk af gh cd di fi", "aaadaaaaffi-"],
  ["gi ij kl eh be ij ac bd fi gi", "aaaaaaafa-j-"],
] as const;

test("an inverted range is covered exactly when etcd's interval tree covers it", () => {
  const letters = Array.from("abcdefghijkl");
  for (const [permissions, lowestEnds] of INVERTED_RANGES) {
    const ranges = new KeyRanges(permissions.split(" ").map((pair) => [pair.charAt(0), pair.charAt(1)]));
    for (const [at, key] of letters.entries()) {
      const ends = letters.slice(0, at + 1);
      const lowest = lowestEnds.charAt(at);
      const permitted = ends.filter((end) => lowest !== "-" && end >= lowest);
      expect(
        ends.filter((end) => ranges.covers(key, end)),
        `${key} with ${permissions}`,
      ).toEqual(permitted);
    }
  }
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

/**
 * The test's keys have up to three characters from this alphabet. The first key that a set of ranges leaves out is
 * always one of them.
 */
const ALPHABET = ["\0", "a", "b"];
const KEYS = ALPHABET.flatMap((a) => [
  a,
  ...ALPHABET.flatMap((b) => [a + b, ...ALPHABET.map((c) => a + b + c)]),
]);

const contains = ([key, end]: readonly [string, string], one: string): boolean =>
  end === "" ? one === key : one >= key && (end === "\0" || one < end);

test("a range is covered exactly when each of its keys is, compared with a list of all keys", async () => {
  const short = fc.constantFrom(...KEYS.filter(({ length }) => length <= 2));
  const range = fc.tuple(short, fc.oneof(fc.constant(""), fc.constant("\0"), short));
  await fc.assert(
    fc.property(fc.array(range, { maxLength: 6 }), range, (ranges, asked) => {
      const wanted = KEYS.filter((key) => contains(asked, key));
      fc.pre(wanted.length > 0);
      const expected = wanted.every((key) => ranges.some((one) => contains(one, key)));
      expect(new KeyRanges(ranges).covers(asked[0], asked[1])).toBe(expected);
    }),
    { numRuns: 3000 },
  );
});

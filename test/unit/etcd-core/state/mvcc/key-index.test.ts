import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ALL_CHANGES, type KeyHistory } from "#etcd-core/state/mvcc/key-history.ts";
import { KeyIndex } from "#etcd-core/state/mvcc/key-index.ts";
import { must } from "#lib/assert.ts";
import { runToEnd, StepMeter } from "#lib/limits/steps.ts";

const formatKey = (number: number): string => String(number).padStart(6, "0");

function listKeys(index: KeyIndex, start: string, end: string | undefined): string[] {
  const keys: string[] = [];
  index.visit(start, end, ({ key, isLive }) => !isLive || keys.push(key) > 0);
  return keys;
}

function put(index: KeyIndex, key: string, main: number): void {
  const there = index.get(key);
  if (there === undefined) index.add(key, main, 0);
  else index.put(there, main, 0);
}

const getHistory = (index: KeyIndex, key: string): KeyHistory =>
  must(index.get(key), () => `there is no ${key}`);

/** Compacts the whole index, in slices of at most `most` histories. */
function compactAll(index: KeyIndex, revision: number, most: number): number {
  let next: string | undefined = "";
  let dropped = 0;
  while (next !== undefined)
    next = index.compact(next, most, (history) => {
      const gone: number[][] = [];
      const isEmpty = history.compact(revision, gone);
      dropped += gone.flat().length / 2;
      return isEmpty;
    });
  return dropped;
}

test("the key index stays sorted and counts correctly under random puts and deletes", async () => {
  const numbers = fc.integer({ min: 0, max: 3000 });
  await fc.assert(
    fc.property(
      fc.array(fc.record({ number: numbers, isDeleted: fc.boolean() }), { minLength: 1500, maxLength: 4000 }),
      fc.array(fc.record({ from: numbers, to: fc.option(numbers, { nil: undefined }) }), { maxLength: 10 }),
      (changes, ranges) => {
        const index = new KeyIndex();
        const live = new Set<string>();
        let main = 1;
        for (const { number, isDeleted } of changes) {
          const key = formatKey(number);
          main += 1;
          if (!isDeleted) put(index, key, main);
          else if (live.has(key)) index.addTombstone(getHistory(index, key), main, 0);
          if (isDeleted) live.delete(key);
          else live.add(key);
        }
        const check = (): void => {
          const sorted = [...live].toSorted();
          expect(index.live).toBe(live.size);
          expect(listKeys(index, "", undefined)).toEqual(sorted);
          for (const { from, to } of ranges) {
            const end = to === undefined ? undefined : formatKey(to);
            const inside = sorted.filter((key) => key >= formatKey(from) && (end === undefined || key < end));
            expect(listKeys(index, formatKey(from), end)).toEqual(inside);
            const count =
              end === undefined || end > formatKey(from) ? index.countLive(formatKey(from), end) : 0;
            expect(count).toBe(inside.length);
          }
        };
        check();
        compactAll(index, main + 1, 100);
        expect(index.countKnown("", undefined)).toBe(live.size);
        check();
        expect(compactAll(index, main + 1, 100)).toBe(0);
      },
    ),
    { numRuns: 30 },
  );
});

test.each([1, 100, 10_000])(
  "compactions that thin the index out keep all live keys, with %i histories per slice",
  (historiesMax) => {
    const index = new KeyIndex();
    let live = Array.from({ length: 2000 }, (_, number) => formatKey(number));
    let main = 1;
    for (const key of live) put(index, key, ++main);
    // From the second round on, neighbouring chunks are small enough to be merged.
    while (live.length > 1) {
      for (const [at, key] of live.entries())
        if (at % 3 !== 1) index.addTombstone(getHistory(index, key), ++main, 0);
      live = live.filter((_, at) => at % 3 === 1);
      compactAll(index, ++main, historiesMax);
      expect(listKeys(index, "", undefined)).toEqual(live);
      expect(live.map((key) => index.get(key)?.key)).toEqual(live);
      expect(live.map((key) => index.countLive("", key))).toEqual([...live.keys()]);
      expect(index.countKnown("", undefined)).toBe(live.length);
    }
  },
);

test("keys inserted in order are found and counted in any subrange", () => {
  const index = new KeyIndex();
  for (let number = 0; number < 2000; number += 1) index.add(formatKey(number), number + 2, 0);
  expect(listKeys(index, formatKey(1023), formatKey(1026))).toEqual([
    formatKey(1023),
    formatKey(1024),
    formatKey(1025),
  ]);
  expect(index.countLive(formatKey(10), formatKey(1990))).toBe(1980);
  expect(index.countLive("", undefined)).toBe(2000);
});

test("an empty key index lists, counts and compacts nothing", () => {
  const index = new KeyIndex();
  expect(listKeys(index, "", undefined)).toEqual([]);
  expect(index.countLive("a", "b")).toBe(0);
  expect(compactAll(index, 10, 1)).toBe(0);
});

test("compaction skips most keys that have only one revision", () => {
  const index = new KeyIndex();
  for (let number = 0; number < 1000; number += 1) index.add(formatKey(number), number + 2, 0);
  put(index, formatKey(500), 2000);
  let looks = 0;
  let next: string | undefined = "";
  while (next !== undefined)
    next = index.compact(next, 10, () => {
      looks += 1;
      return false;
    });
  expect(looks).toBeLessThan(300);
});

test("deleting a missing key or adding a revision out of order fails an assertion", () => {
  const index = new KeyIndex();
  index.add("a", 5, 1);
  const history = getHistory(index, "a");
  expect(() => index.put(history, 5, 1)).toThrow("revision 5 (2) of a key comes after 5 (2)");
  index.addTombstone(history, 6, 0);
  expect(() => index.addTombstone(history, 7, 0)).toThrow("cannot delete a missing key at revision 7");
});

test("a search for live keys passes over runs of deleted ones, which still count as known", () => {
  const index = new KeyIndex();
  for (let at = 0; at < 10_000; at++) put(index, formatKey(at), 2);
  for (let at = 0; at < 10_000; at++)
    if (at % 5000 !== 7) index.addTombstone(getHistory(index, formatKey(at)), 3, at);
  const seen: KeyHistory[] = [];
  index.visit(formatKey(1), formatKey(9000), (history) => seen.push(history) > 0, true);
  expect(seen.filter(({ isLive }) => isLive).map(({ key }) => key)).toEqual([formatKey(7), formatKey(5007)]);
  expect(seen.length).toBeLessThan(600);
  expect([
    index.countKnown(formatKey(1), formatKey(9000)),
    index.countKnown(formatKey(300), undefined),
  ]).toEqual([8999, 9700]);
});

test("counts at old revisions are exact in a large index, also in the middle of a revision and when repeated", () => {
  const index = new KeyIndex();
  for (let number = 0; number < 1000; number += 1) index.add(formatKey(number), 2, number);
  index.addTombstone(getHistory(index, formatKey(300)), 3, 0);
  index.addTombstone(getHistory(index, formatKey(301)), 3, 1);
  index.add(`${formatKey(600)}+`, 4, 0);
  index.put(getHistory(index, formatKey(300)), 5, 0);
  index.add(formatKey(1000), 6, 0);
  const views = [
    { revision: 1, changes: ALL_CHANGES, count: 0 },
    { revision: 2, changes: ALL_CHANGES, count: 1000 },
    { revision: 3, changes: 1, count: 999 },
    { revision: 3, changes: ALL_CHANGES, count: 998 },
    { revision: 3, changes: 1, count: 999 },
    { revision: 4, changes: ALL_CHANGES, count: 999 },
    { revision: 5, changes: ALL_CHANGES, count: 1000 },
    { revision: 6, changes: ALL_CHANGES, count: 1001 },
  ];
  for (const view of views) {
    const count = (start: string, end?: string): number =>
      runToEnd(index.countAt(start, end, view, new StepMeter()));
    expect([count(""), count("")]).toEqual([view.count, view.count]);
    for (const middle of [formatKey(256), formatKey(301), formatKey(999)])
      expect(count("", middle) + count(middle)).toBe(view.count);
  }
});

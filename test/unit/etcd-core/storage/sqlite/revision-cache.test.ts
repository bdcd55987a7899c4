import { expect, test } from "vitest";
import { RevisionCache } from "#etcd-core/storage/sqlite/revision-cache.ts";

const bytes = (length: number): Uint8Array => new Uint8Array(length);
const ids = (recent: RevisionCache, main: number, sub: number, most = 100): string[] =>
  recent
    .slice({ main, sub }, most)
    .map((revision) => `${revision.main}/${revision.sub}${revision.isTombstone ? "t" : ""}`);

test("the revision cache keeps all unwritten revisions, and evicts written ones oldest first", () => {
  const recent = new RevisionCache(10_000);
  for (let main = 1; main <= 100; main += 1) recent.add(main, 0, false, bytes(1000));
  expect(ids(recent, 0, 0)).toHaveLength(100);
  recent.markWritten(50);
  for (let main = 101; main <= 200; main += 1) recent.add(main, 0, false, bytes(1000));
  // The last revision of the older half has not been written to the file yet.
  recent.markWritten(100);
  expect(recent.get(1, 0)).toBeDefined();
  recent.markWritten(101);
  expect(recent.get(100, 0)).toBeUndefined();
  expect(recent.get(101, 0)).toBeDefined();
  expect(ids(recent, 0, 0)).toHaveLength(100);
});

test("cached revisions are found by main and sub, and listed in order across both halves", () => {
  const recent = new RevisionCache(1000);
  const values = [bytes(600), bytes(1), bytes(2), bytes(3)] as const;
  recent.add(5, 0, false, values[0]);
  recent.add(5, 1, true, values[1]);
  recent.markWritten(6);
  recent.add(5, 2, false, values[2]);
  recent.add(2 ** 40, 7, true, values[3]);
  expect(recent.get(5, 0)).toEqual(values[0]);
  expect(recent.get(5, 1)).toEqual(values[1]);
  expect(recent.get(5, 2)).toEqual(values[2]);
  expect(recent.get(2 ** 40, 7)).toEqual(values[3]);
  expect([recent.get(4, 0), recent.get(5, 3), recent.get(6, 0), recent.get(2 ** 40, 6)]).toEqual([
    undefined,
    undefined,
    undefined,
    undefined,
  ]);
  expect(ids(recent, 0, 0)).toEqual(["5/0", "5/1t", "5/2", `${2 ** 40}/7t`]);
  expect(ids(recent, 5, 1, 2)).toEqual(["5/1t", "5/2"]);
});

test("a deleted revision is removed from the cache", () => {
  const recent = new RevisionCache(1000);
  for (let main = 1; main <= 3; main += 1) recent.add(main, 0, false, bytes(main));
  recent.delete(2, 0);
  recent.delete(4, 0);
  expect(recent.get(2, 0)).toBeUndefined();
  expect(ids(recent, 0, 0)).toEqual(["1/0", "3/0"]);
});

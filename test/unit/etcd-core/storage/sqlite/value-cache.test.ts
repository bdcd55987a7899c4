import { expect, test } from "vitest";
import { ValueCache } from "#etcd-core/storage/sqlite/value-cache.ts";

const value = (length: number): Uint8Array => new Uint8Array(length);

function readTwice(cache: ValueCache<number>, key: number, length: number): void {
  cache.set(key, value(length));
  cache.set(key, value(length));
}

test("the value cache keeps a value only after its second read, even if a generation lies between them", () => {
  const hot = new ValueCache<number>(20_000);
  for (let key = 0; key < 15; key += 1) hot.set(key, value(800));
  expect([hot.get(0), hot.get(14)]).toEqual([undefined, undefined]);
  for (const key of [0, 14]) hot.set(key, value(800));
  expect([hot.get(0), hot.get(14)]).toEqual([value(800), value(800)]);
});

test("the value cache keeps recently used values and evicts unused ones", () => {
  const hot = new ValueCache<number>(20_000);
  readTwice(hot, 0, 800);
  for (let key = 1; key < 100; key += 1) {
    readTwice(hot, key, 800);
    expect(hot.get(0)).toBeDefined();
  }
  const kept = Array.from({ length: 100 }, (_, key) => key).filter((key) => hot.get(key) !== undefined);
  expect(kept.length).toBeLessThanOrEqual(20);
  expect(kept).toContain(99);
  expect(kept).not.toContain(1);
});

test("the value cache does not store a value of half its capacity", () => {
  const hot = new ValueCache<number>(20_000);
  readTwice(hot, 1, 10_000);
  expect(hot.get(1)).toBeUndefined();
});

test("a deleted value is removed from both halves of the cache", () => {
  const hot = new ValueCache<number>(2_000);
  readTwice(hot, 1, 500);
  readTwice(hot, 2, 500);
  hot.delete(1);
  hot.delete(2);
  expect([hot.get(1), hot.get(2)]).toEqual([undefined, undefined]);
});

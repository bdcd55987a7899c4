import { expect, test } from "vitest";
import { ValueCache } from "#node/storage/value-cache.ts";

const value = (length: number): Uint8Array => new Uint8Array(length);

test("the value cache keeps recently used values and evicts unused ones", () => {
  const hot = new ValueCache<number>(20_000);
  hot.set(0, value(800));
  for (let key = 1; key < 100; key += 1) {
    hot.set(key, value(800));
    expect(hot.get(0)).toBeDefined();
  }
  const kept = Array.from({ length: 100 }, (_, key) => key).filter((key) => hot.get(key) !== undefined);
  expect(kept.length).toBeLessThanOrEqual(20);
  expect(kept).toContain(99);
  expect(kept).not.toContain(1);
});

test("the value cache does not store a value of half its capacity", () => {
  const hot = new ValueCache<number>(20_000);
  hot.set(1, value(10_000));
  expect(hot.get(1)).toBeUndefined();
});

test("a deleted value is removed from both halves of the cache", () => {
  const hot = new ValueCache<number>(2_000);
  hot.set(1, value(500));
  hot.set(2, value(500));
  hot.delete(1);
  hot.delete(2);
  expect([hot.get(1), hot.get(2)]).toEqual([undefined, undefined]);
});

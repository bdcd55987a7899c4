import { expect, test } from "vitest";
import { ValueCache } from "#node/storage/backend/value-cache.ts";

const value = (length: number): Uint8Array => new Uint8Array(length);

test("what is used stays, what is not used goes", () => {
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

test("what alone would take half of the room is not kept", () => {
  const hot = new ValueCache<number>(20_000);
  hot.set(1, value(10_000));
  expect(hot.get(1)).toBeUndefined();
});

test("what is deleted is gone, also from the old half", () => {
  const hot = new ValueCache<number>(2_000);
  hot.set(1, value(500));
  hot.set(2, value(500));
  hot.delete(1);
  hot.delete(2);
  expect([hot.get(1), hot.get(2)]).toEqual([undefined, undefined]);
});

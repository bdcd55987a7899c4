import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Slab } from "#etcd-api/proto/slab.ts";

test("Slab copies stay intact when later copies are made", async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 40 })), (given) => {
      const slab = new Slab(128);
      const copies = given.map((bytes) => slab.copy(bytes));
      expect(copies).toEqual(given);
      for (const bytes of given) bytes.fill(0);
      for (const copy of copies) copy.fill(1);
      expect(copies.every((copy) => copy.every((byte) => byte === 1))).toBe(true);
    }),
  );
});

test("short Slab copies share a buffer, and long ones get their own", () => {
  const slab = new Slab(128);
  const a = slab.copy(new Uint8Array(16));
  const b = slab.copy(new Uint8Array(16));
  expect(a.buffer).toBe(b.buffer);
  expect(slab.copy(new Uint8Array(17)).buffer.byteLength).toBe(17);
  expect(slab.copy(new Uint8Array(0))).toHaveLength(0);
});

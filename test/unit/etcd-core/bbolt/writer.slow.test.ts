import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { layOutTree } from "#etcd-core/bbolt/layout.ts";
import type { BboltItem } from "#etcd-core/bbolt/writer.ts";
import { InvariantError } from "#lib/errors.ts";
import { bucket, encodeDatabase, readBuckets, withReader } from "./support/databases.ts";

/** `count` items whose keys have `keyBytes`. */
function items(count: number, keyBytes: number, valueBytes: (i: number) => number): BboltItem[] {
  return Array.from({ length: count }, (_, i) => {
    const key = Buffer.alloc(keyBytes);
    key.writeUInt32BE(i + 1);
    return { key, value: Buffer.alloc(valueBytes(i), 1 + (i % 255)) };
  });
}

const hex = ({ key, value }: BboltItem): [string, string] => [
  Buffer.from(key).toString("hex"),
  Buffer.from(value).toString("hex"),
];

describe("a bbolt file round-trips", () => {
  test.each<[string, BboltItem[]]>([
    ["an empty bucket", []],
    ["an inline bucket", items(5, 8, () => 100)],
    ["one page", items(30, 8, () => 100)],
    ["many pages under one branch", items(2000, 8, () => 20)],
    ["several levels of branches", items(40_000, 200, () => 1)],
    ["branches that overflow", items(60, 30_000, (i) => i)],
    ["values that overflow", items(9, 20, (i) => i * 300_000)],
    ["empty values", items(500, 5, () => 0)],
    ["the longest key", items(1, 32_768, () => 10)],
  ])("with %s", (_, given) => {
    const file = encodeDatabase([bucket("b", given), bucket("a"), bucket("ö", given.slice(0, 3))]);
    expect(file.length % 4096).toBe(0);
    expect(readBuckets(file)).toEqual({ a: [], b: given.map(hex), ö: given.slice(0, 3).map(hex) });
    withReader(file, (reader) => {
      expect([reader.size, reader.txid]).toEqual([file.length, 7n]);
      for (const { key, value } of [...given.slice(0, 2), ...given.slice(-1)])
        expect(reader.get("b", key)).toEqual(new Uint8Array(value));
      expect(reader.get("b", Uint8Array.of(0xff, 0xff))).toBeUndefined();
      expect(reader.get("b", Uint8Array.of(0))).toBeUndefined();
      expect(reader.findLastKey("b")).toEqual([...reader.items("b")].at(-1)?.key);
      expect(reader.findLastKey("missing")).toBeUndefined();
    });
  });

  test("with random items in many buckets", async () => {
    const item = fc.record({
      key: fc.uint8Array({ minLength: 1, maxLength: 300 }),
      value: fc.uint8Array({ maxLength: 3000 }),
    });
    await fc.assert(
      fc.property(fc.array(fc.array(item, { maxLength: 60 }), { maxLength: 40 }), (lists) => {
        const buckets = lists.map((list, i) => {
          const unique = new Map(list.map((each) => [hex(each)[0], each]));
          return bucket(
            `b${i}`,
            [...unique.values()].toSorted((a, b) => Buffer.compare(a.key, b.key)),
          );
        });
        const expected = Object.fromEntries(buckets.map((each) => [each.name, [...each.items()].map(hex)]));
        expect(readBuckets(encodeDatabase(buckets))).toEqual(expected);
      }),
      { numRuns: 60 },
    );
  });
});

describe("the bbolt tree layout", () => {
  test("no branch has a single child, and the pages fill the file without gaps", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 3000 }), fc.integer({ min: 4, max: 3000 }), (count, keyBytes) => {
        const sizes = items(Math.min(count, 200_000 / keyBytes), keyBytes, () => 0).map(({ key }) => ({
          key,
          valueBytes: 10,
        }));
        const tree = layOutTree(sizes, 2);
        let next = 2;
        for (const page of [tree.leaves, ...tree.branches].flat()) {
          expect(page.id).toBe(next);
          next += Math.ceil(page.bytes / 4096);
        }
        expect(tree.end).toBe(next);
        expect(tree.branches.flat().filter(({ count: children }) => children < 2)).toEqual([]);
        expect(tree.branches.at(-1)?.length ?? tree.leaves.length).toBe(1);
      }),
      { numRuns: 200 },
    );
  });

  test("needs no more leaf pages than etcd, so that a restored database still fits its quota", () => {
    const count = 600;
    const keys = items(count, 17, () => 0).map(({ key }) => key);
    for (let valueBytes = 10; valueBytes < 13_000; valueBytes += 10) {
      // bbolt fills a page to 90 % for etcd, but with at least two elements. A page and an element have 16-byte headers.
      const elementBytes = 16 + 17 + valueBytes;
      const perLeaf = Math.max(2, Math.floor((0.9 * 4096 - 16) / elementBytes));
      const etcdPages = Math.ceil(count / perLeaf) * Math.ceil((16 + perLeaf * elementBytes) / 4096);
      const { branches } = layOutTree(
        keys.map((key) => ({ key, valueBytes })),
        0,
      );
      expect(branches[0]?.[0]?.id, `values of ${valueBytes} bytes`).toBeLessThanOrEqual(etcdPages);
    }
  });
});

describe("the bbolt writer throws InvariantError", () => {
  const item = (key: string): BboltItem => ({ key: Buffer.from(key), value: Buffer.from("v") });

  test.each<[string, () => unknown, string]>([
    ["unsorted keys", () => encodeDatabase([bucket("b", [item("b"), item("a")])]), "in byte order"],
    ["a duplicate key", () => encodeDatabase([bucket("b", [item("a"), item("a")])]), "must be unique"],
    ["a duplicate bucket", () => encodeDatabase([bucket("b"), bucket("b")]), "must be unique"],
    ["an empty key", () => encodeDatabase([bucket("b", [item("")])]), "a key must have 1 to 32768 bytes"],
    [
      "an oversized key",
      () => encodeDatabase([bucket("b", [item("a".repeat(32_769))])]),
      "a key must have 1 to 32768 bytes: 32769",
    ],
  ])("on %s", (_, write, reason) => {
    expect(write).toThrow(InvariantError);
    expect(write).toThrow(reason);
  });

  test.each([
    ["fewer", [100, 99]],
    ["more", [100, 101]],
  ])("if the second pass yields %s items", (_, counts) => {
    const times = [...counts];
    const changing = { name: "b", items: () => items(times.shift() ?? 0, 8, () => 100) };
    expect(() => encodeDatabase([changing])).toThrow(InvariantError);
  });
});

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { encodeMetaPage } from "#etcd-core/bbolt/format.ts";
import { BboltReader } from "#etcd-core/bbolt/reader.ts";
import { RefusedError } from "#lib/errors.ts";
import { bucket, encodeDatabase, readBuckets, withReader, writeTemporaryFile } from "./support/databases.ts";

const golden = (version: string): Buffer =>
  readFileSync(join(import.meta.dirname, `golden/etcd-${version}.db`));

describe.each(["3.4.23", "3.5.16"])("a bbolt file from etcd %s", (version) => {
  test("is read with its buckets and items", () => {
    withReader(golden(version), (reader) => {
      expect(reader.listBuckets()).toEqual([
        "alarm",
        "auth",
        "authRoles",
        "authUsers",
        "cluster",
        "key",
        "lease",
        "members",
        "members_removed",
        "meta",
      ]);
      const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString();
      expect(text(reader.get("cluster", Buffer.from("clusterVersion")))).toBe(
        version === "3.4.23" ? "3.4.0" : "3.5.0",
      );
      expect([...reader.items("key")].map(({ key }) => Buffer.from(key).toString("hex"))).toEqual([
        "00000000000000025f0000000000000000",
      ]);
      expect([...reader.items("nothing")]).toEqual([]);
      expect(reader.get("nothing", Buffer.from("k"))).toBeUndefined();
    });
  });

  test("is either read or rejected after a byte is changed or the file is truncated", () => {
    const bytes = golden(version);
    const outcome = (given: Uint8Array): unknown => {
      try {
        readBuckets(given);
        return "read";
      } catch (error) {
        return error instanceof RefusedError ? "refused" : error;
      }
    };
    const outcomes = new Set<unknown>();
    for (let at = 0; at < bytes.length; at += 11) {
      const withChange = Buffer.from(bytes);
      withChange[at] = 255 - (withChange[at] ?? 0);
      outcomes.add(outcome(withChange));
    }
    for (let length = 0; length < bytes.length; length += 1111)
      outcomes.add(outcome(bytes.subarray(0, length)));
    expect(outcomes).toEqual(new Set(["read", "refused"]));
  });
});

describe("bbolt meta pages", () => {
  const file = encodeDatabase([bucket("b")]);

  test("the newest valid meta page is used", () => {
    const damaged = Buffer.from(file);
    damaged[40] = 99;
    expect(withReader(file, ({ txid }) => txid)).toBe(7n);
    expect(withReader(damaged, ({ txid }) => txid)).toBe(6n);
    damaged[4096 + 40] = 99;
    expect(() => withReader(damaged, () => 0)).toThrow("no valid meta page");
  });

  test("a non-default page size is detected from the second meta page", () => {
    const meta = { pageSize: 8192, root: 2, highWater: 3, txid: 5n };
    const root = Buffer.alloc(8192);
    root[0] = 2;
    root[8] = 2;
    const big = Buffer.concat([Buffer.alloc(8192), encodeMetaPage(1, meta), root]);
    expect(withReader(big, (reader) => [reader.size, reader.listBuckets()])).toEqual([3 * 8192, []]);
  });

  test("a client's value is never mistaken for a meta page", () => {
    const key = Buffer.from("k");
    // Put the value where the second meta page would be if the pages were 16 KiB.
    const at = 16_384 - (2 * 4096 + 16 + 16 + key.length);
    const value = Buffer.alloc(60_000);
    const forged = encodeMetaPage(1, { pageSize: 16_384, root: 2, highWater: 3, txid: 99n });
    value.set(forged.subarray(0, 80), at);
    const bytes = encodeDatabase([bucket("b", [{ key, value }])]);
    expect(bytes.subarray(16_384, 16_384 + 80)).toEqual(Buffer.from(forged.subarray(0, 80)));
    expect(withReader(bytes, (reader) => [reader.txid, reader.listBuckets()])).toEqual([7n, ["b"]]);
  });

  test.each([
    ["zero length", Buffer.alloc(0)],
    ["zeros", Buffer.alloc(20_000)],
    ["text", Buffer.from("no database ".repeat(1000))],
  ])("a file of %s is rejected", (_, bytes) => {
    expect(() => withReader(bytes, () => 0)).toThrow("the file is incomplete or not a bbolt file");
  });

  test("a truncated file is rejected", () => {
    expect(() => withReader(file.subarray(0, 8192), () => 0)).toThrow("the file has 8192 bytes of 12288");
  });
});

describe("the bbolt reader", () => {
  // Page 2 is the leaf of bucket "b", page 3 the root.
  const items = Array.from({ length: 20 }, (_, i) => ({
    key: Buffer.from(`key ${String(i).padStart(2, "0")}`),
    value: Buffer.alloc(100),
  }));
  const file = encodeDatabase([bucket("b", items)]);
  const PAGE = 4096;

  function withChange(change: (bytes: Buffer) => void): Buffer {
    const bytes = Buffer.from(file);
    change(bytes);
    return bytes;
  }

  test.each<[string, (bytes: Buffer) => void, string]>([
    ["a page with a wrong id", (b) => b.writeUInt32LE(9, 2 * PAGE), "page 2: its header has page ID 9"],
    [
      "a page of a wrong type",
      (b) => b.writeUInt16LE(4, 2 * PAGE + 8),
      "page 2: expected a leaf or branch, found type 4",
    ],
    [
      "a page with too many elements",
      (b) => b.writeUInt16LE(300, 2 * PAGE + 10),
      "page 2: an element extends past the end of the page",
    ],
    [
      "a page that overflows the file",
      (b) => b.writeUInt32LE(7, 2 * PAGE + 12),
      "page 2: it extends past the end of the file",
    ],
    [
      "an element outside its page",
      (b) => b.writeUInt32LE(0xffff_0000, 2 * PAGE + 20),
      "an element extends past the end of the page",
    ],
    ["unsorted keys", (b) => b.writeUInt32LE(b.readUInt32LE(2 * PAGE + 20), 2 * PAGE + 36), "not in order"],
    [
      "values that overlap, so that a small file would yield far more than its size",
      (b) => {
        for (let item = 0; item < items.length; item += 1) b.writeUInt32LE(1500, 2 * PAGE + 28 + 16 * item);
      },
      "page 2: its contents overlap",
    ],
    ["a nested bucket", (b) => b.writeUInt32LE(1, 2 * PAGE + 16), "a nested bucket"],
    [
      "a bucket root outside the file",
      (b) => b.writeUInt32LE(77, 3 * PAGE + 33),
      "page 77: valid pages are 2 to 3",
    ],
    ["a root entry that is not a bucket", (b) => b.writeUInt32LE(0, 3 * PAGE + 16), '"b" is not a bucket'],
  ])("rejects %s", (_, change, reason) => {
    const read = (): unknown => readBuckets(withChange(change));
    expect(read).toThrow(RefusedError);
    expect(read).toThrow(reason);
  });

  test("rejects a branch that points to itself", () => {
    const branch = withChange((b) => {
      b.writeUInt16LE(1, 2 * PAGE + 8);
      b.writeUInt16LE(2, 2 * PAGE + 10);
      for (const at of [2 * PAGE + 16, 2 * PAGE + 32]) {
        b.writeUInt32LE(2000, at);
        b.writeUInt32LE(1, at + 4);
        b.writeBigUInt64LE(2n, at + 8);
      }
    });
    expect(() => readBuckets(branch)).toThrow("its contents overlap");
    expect(() => withReader(branch, (reader) => reader.get("b", Buffer.from("x")))).toThrow(
      "the tree is too deep",
    );
  });

  test("throws ENOENT for a missing file", () => {
    expect(() => BboltReader.open(`${writeTemporaryFile(file)}.gone`)).toThrow("ENOENT");
  });
});

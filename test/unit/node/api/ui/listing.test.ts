/** Compares the listing of one level of keys with a simple reference implementation. */
import { create } from "@bufbuild/protobuf";
import { array, assert, constantFrom, property } from "fast-check";
import { expect, test } from "vitest";
import { RangeResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { type ListEntry, listV3Folder } from "#node/api/ui/v3-keys.ts";

/** Fakes a keyspace that responds to range requests as etcd does, and counts them. */
function keyspace(
  keys: readonly string[],
  value = new Uint8Array(),
): { ask: Parameters<typeof listV3Folder>[0]; asked: () => number } {
  const sorted = [...new Set(keys)].toSorted();
  let asked = 0;
  return {
    asked: () => asked,
    ask: ({ key = new Uint8Array(), rangeEnd = new Uint8Array(), limit = 0n, countOnly }) => {
      asked++;
      const from = decodeLatin1(key);
      const end = decodeLatin1(rangeEnd);
      const found = sorted.filter((each) => each >= from && (end === "\0" || each < end));
      const kvs = found
        .slice(0, countOnly ? 0 : Number(limit))
        .map((each) => ({ key: encodeLatin1(each), value }));
      return Promise.resolve(create(RangeResponseSchema, { kvs, count: BigInt(found.length) }));
    },
  };
}

async function listAllPages(
  range: Parameters<typeof listV3Folder>[0],
  prefix: string,
  limit: number,
): Promise<ListEntry[]> {
  const entries: ListEntry[] = [];
  for (let from = ""; ;) {
    const level = await listV3Folder(range, prefix, from, limit);
    entries.push(...level.entries);
    if (level.next === undefined) return entries;
    from = level.next;
  }
}

test("listing a level costs two range requests per folder, however many keys the folder has", async () => {
  const many = Array.from({ length: 500 }, (_, at) => `/registry/pods/p${at}`);
  const { ask: range, asked } = keyspace([...many, "/registry/nodes/n1", "/registry/x", "config"]);
  const names = async (prefix: string): Promise<string[]> =>
    (await listAllPages(range, prefix, 100)).map(({ key }) => key);
  expect(await names("")).toEqual(["/registry/", "config"]);
  expect(await names("/registry/")).toEqual(["/registry/nodes/", "/registry/pods/", "/registry/x"]);
  expect(await names("/registry/po")).toEqual(["/registry/pods/"]);
  expect(asked()).toBeLessThan(15);
});

test("a page of large values ends early, and the next pages have the rest", async () => {
  const { ask: range } = keyspace(
    Array.from({ length: 40 }, (_, at) => `k${at}`),
    new Uint8Array(1_500_000),
  );
  expect((await listV3Folder(range, "", "", 50)).entries).toHaveLength(11);
  expect(await listAllPages(range, "", 50)).toHaveLength(40);
});

test("a listing covers each key with exactly one entry, for any keys and page size", async () => {
  const character = constantFrom("/", "a", "b", "\0", "\xff");
  const keys = array(array(character, { minLength: 1, maxLength: 6 }), { maxLength: 20 });
  await assert(
    property(
      keys,
      constantFrom("", "a", "/", "a/", "\xff"),
      constantFrom(1, 3, 100),
      async (made, prefix, limit) => {
        const texts = made.map((each) => each.join(""));
        const entries = await listAllPages(keyspace(texts).ask, prefix, limit);
        const shown = texts.filter((key) => key.startsWith(prefix));
        for (const key of shown)
          expect(
            entries.filter((entry) => (entry.isFolder ? key.startsWith(entry.key) : key === entry.key)),
          ).toHaveLength(1);
        for (const entry of entries.filter((each) => each.isFolder))
          expect(entry.count).toBe(new Set(texts.filter((key) => key.startsWith(entry.key))).size);
        expect(new Set(entries.map((entry) => entry.key)).size).toBe(entries.length);
      },
    ),
  );
});

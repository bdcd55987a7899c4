/** A save captures the store as it was when the save began, whatever changes while it runs. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { utf8Decode } from "#lib/bytes/utf8.ts";

const FOREVER = { expiration: undefined, refresh: false };

type Change = (store: TreeStore) => unknown;

/** The values are long, so that a few nodes fill a chunk. */
const value = (n: number): string => `${n}`.padEnd(20_000, "x");
const path = fc
  .array(fc.constantFrom("a", "b", "c"), { minLength: 1, maxLength: 3 })
  .map((parts) => `/1/${parts.join("/")}`);
const expiration = fc.option(
  fc.bigInt(1n, 20n).map((n) => n + 1_000_000_000_000_000_000n),
  {
    nil: undefined,
  },
);

const change: fc.Arbitrary<Change> = fc.oneof(
  fc.tuple(path, fc.nat(99), expiration).map(
    ([to, n, at]) =>
      (store: TreeStore) =>
        store.set(to, false, value(n), { expiration: at, refresh: false }, 0n),
  ),
  fc.tuple(path, expiration).map(
    ([to, at]) =>
      (store: TreeStore) =>
        store.set(to, true, "", { expiration: at, refresh: false }, 0n),
  ),
  fc.tuple(path, expiration).map(
    ([to, at]) =>
      (store: TreeStore) =>
        store.update(to, "", { expiration: at, refresh: false }, 0n),
  ),
  path.map((to) => (store: TreeStore) => store.delete(to, true, true, 0n)),
  fc.bigInt(1n, 20n).map((n) => (store: TreeStore) => store.deleteExpired(n + 1_000_000_000_000_000_000n)),
);

function joinPieces(pieces: Iterable<Uint8Array>): string {
  return [...pieces].map((piece) => utf8Decode(piece)).join("");
}

describe("a chunked save of the v2 store", () => {
  test("equals a save at once, despite changes between the chunks", async () => {
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 40 }), fc.array(change, { maxLength: 40 }), (first, then) => {
        const store = new TreeStore();
        for (const each of first) each(store);
        const expected = utf8Decode(store.save());
        const pieces: Uint8Array[] = [];
        const changes = then.values();
        for (const piece of store.saveChunks()) {
          pieces.push(piece);
          for (let n = 0; n < 3; n += 1) changes.next().value?.(store);
        }
        expect(joinPieces(pieces)).toBe(expected);
      }),
    );
  });

  /** Builds a store in which each directory fills one chunk, in order. */
  function big(): TreeStore {
    const store = new TreeStore();
    for (const dir of ["a", "b", "c"]) {
      for (let n = 0; n < 5; n += 1) store.set(`/1/${dir}/${n}`, false, value(n), FOREVER, 0n);
    }
    return store;
  }

  test("is completed when another save starts, and both are correct", () => {
    const store = big();
    const expected = [utf8Decode(store.save())];
    const one = store.saveChunks();
    const first = one.next().value ?? new Uint8Array();
    store.set("/1/c/0", false, "second", FOREVER, 0n);
    expected.push(utf8Decode(store.save()));
    const other = store.saveChunks();
    store.set("/1/c/0", false, "third", FOREVER, 0n);
    expect([joinPieces([first, ...one]), joinPieces(other)]).toEqual(expected);
  });

  test("that is abandoned does not affect the next save", () => {
    const store = big();
    const given = store.saveChunks();
    given.next();
    store.set("/1/c/0", false, "second", FOREVER, 0n);
    given.return?.();
    expect([...given]).toEqual([]);
    store.set("/1/c/1", false, "third", FOREVER, 0n);
    const twin = big();
    twin.set("/1/c/0", false, "second", FOREVER, 0n);
    twin.set("/1/c/1", false, "third", FOREVER, 0n);
    const next = store.saveChunks();
    const first = next.next().value ?? new Uint8Array();
    for (const n of [0, 1]) store.set(`/1/c/${n}`, false, "fourth", FOREVER, 0n);
    expect(joinPieces([first, ...next])).toBe(utf8Decode(twin.save()));
  });

  test("is unaffected when the store is replaced", () => {
    const store = new TreeStore();
    for (let n = 0; n < 20; n += 1) store.set(`/1/${n}`, false, value(n), FOREVER, 0n);
    const expected = utf8Decode(store.save());
    const pieces = store.saveChunks();
    const first = pieces.next().value ?? new Uint8Array();
    store.recover(new TreeStore().save());
    store.set("/1/0", false, "new", FOREVER, 0n);
    expect(joinPieces([first, ...pieces])).toBe(expected);
  });

  test("yields chunks of bounded size", () => {
    const store = new TreeStore();
    for (let n = 0; n < 5_000; n += 1) store.set(`/1/${n}`, false, "x", FOREVER, 0n);
    const sizes = [...store.saveChunks()].map(({ length }) => length);
    expect(sizes.length).toBeGreaterThan(5);
    expect(Math.max(...sizes)).toBeLessThan(70_000);
  });
});

test("a recovered v2 store saves the same bytes and expires the same keys", async () => {
  await fc.assert(
    fc.property(fc.array(change), (changes) => {
      const store = new TreeStore();
      for (const each of changes) each(store);
      const again = new TreeStore();
      again.recover(store.save());
      expect(utf8Decode(again.save())).toBe(utf8Decode(store.save()));
      for (const each of [store, again]) each.deleteExpired(1_000_000_000_000_000_010n);
      expect(utf8Decode(again.save())).toBe(utf8Decode(store.save()));
    }),
  );
});

test("children are saved sorted by name, but in insertion order in a very large directory", () => {
  const store = new TreeStore();
  for (const name of ["b", "😀", "a", "\ufffc", "B"]) store.set(`/1/${name}`, false, "", FOREVER, 0n);
  const order = [...utf8Decode(store.save()).matchAll(/"Path":"\/1\/([^"]+)"/g)].map((match) => match[1]);
  expect(order).toEqual(["B", "a", "b", "\ufffc", "😀"]);
  const big = new TreeStore();
  for (let n = 20_001; n > 0; n -= 1) big.set(`/1/k${n}`, false, "", FOREVER, 0n);
  expect(utf8Decode(big.save())).toContain(
    '"1":{"Path":"/1","CreatedIndex":0,"ModifiedIndex":0,"ExpireTime":"0001-01-01T00:00:00Z","Value":"","Children":{"k20001":',
  );
  const again = new TreeStore();
  again.recover(big.save());
  expect(Buffer.compare(again.save(), big.save())).toBe(0);
});

test("refreshing a key's TTL does not add copies of its value to a snapshot", () => {
  const store = new TreeStore();
  store.set("/1/a", false, value(1), FOREVER, 0n);
  const before = store.save().length;
  for (let n = 0; n < 10; n++) store.set("/1/a", false, "", { expiration: 10n ** 18n, refresh: true }, 0n);
  expect(store.save().length - before).toBeLessThan(value(1).length);
});

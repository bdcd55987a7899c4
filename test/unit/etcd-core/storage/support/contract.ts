/** The contract that every backend must meet. */
import { describe, expect, onTestFinished, test } from "vitest";
import {
  type Backend,
  BUCKETS,
  type SizedRevision,
  type StoredRevision,
} from "#etcd-core/storage/backend.ts";
import { readConsistentIndex } from "#etcd-core/storage/consistent-index.ts";
import { Random } from "#test/sim/random.ts";
import { encodeTestKeyValue, write } from "./key-values.ts";

export interface Opened {
  readonly backend: Backend;
  /** Closes the backend and reopens it. Undefined if the backend is not persistent. */
  readonly again?: () => Promise<Backend>;
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const mains = (revisions: Iterable<StoredRevision>): string[] =>
  [...revisions].map(({ main, sub, isTombstone }) => `${main}/${sub}${isTombstone ? "t" : ""}`);

export function describeBackendContract(name: string, open: () => Promise<Opened>): void {
  const openForTest = async (): Promise<Backend> => {
    const { backend } = await open();
    onTestFinished(() => backend.close());
    return backend;
  };

  describe(`${name}: revisions`, () => {
    test("are read back as they were put, before and after a commit", async () => {
      const backend = await openForTest();
      const one = encodeTestKeyValue("a", "1");
      backend.putRevision(2, 0, false, one);
      expect(backend.getRevision(2, 0)).toEqual(one);
      expect(backend.getRevision(2, 1)).toBeUndefined();
      backend.commit();
      await backend.makeDurable();
      expect(Buffer.from(backend.getRevision(2, 0) ?? [])).toEqual(Buffer.from(one));
      expect(backend.getRevision(3, 0)).toBeUndefined();
    });

    test("are read together as they are one by one, in any order and wherever they are kept", async () => {
      const opened = await open();
      const random = new Random(1);
      const all: (SizedRevision & { value: Buffer })[] = [];
      const add = (backend: Backend, main: number): void => {
        for (let sub = 0; sub < 3; sub += 1) {
          const value = Buffer.from(Array.from({ length: random.below(300) }, () => random.below(256)));
          backend.putRevision(main, sub, false, value);
          all.push({ main, sub, bytes: value.length, value });
        }
      };
      for (const main of [2, 3, 4, 50, 2 ** 40]) add(opened.backend, main);
      const backend = (await opened.again?.()) ?? opened.backend;
      onTestFinished(() => backend.close());
      add(backend, 2 ** 40 + 1);
      const read = (wanted: readonly SizedRevision[]): unknown[] =>
        backend.getRevisions(wanted).map((value) => value && Buffer.from(value));
      for (let length = 0; length < 40; length += 1) {
        const wanted = Array.from({ length }, () => random.pick(all));
        const values = wanted.map(({ value }) => value);
        expect(read(wanted)).toEqual(values);
        expect(read([{ main: 5, sub: 0, bytes: 9 }, ...wanted])).toEqual([undefined, ...values]);
      }
    });

    test("are listed in order of main and sub, whether committed or not", async () => {
      const backend = await openForTest();
      for (const [main, sub] of [
        [2, 0],
        [3, 0],
        [3, 1],
      ] as const)
        write(backend, main, sub);
      backend.commit();
      await backend.makeDurable();
      write(backend, 4, 0);
      backend.commit();
      for (const [main, sub] of [
        [255, 0],
        [256, 0],
        [70_000, 3],
        [2 ** 40, 0],
      ] as const)
        write(backend, main, sub);
      expect(mains(backend.revisions(0))).toEqual([
        "2/0",
        "3/0",
        "3/1",
        "4/0",
        "255/0",
        "256/0",
        "70000/3",
        `${2 ** 40}/0`,
      ]);
      expect(mains(backend.revisions(3)).slice(0, 4)).toEqual(["3/0", "3/1", "4/0", "255/0"]);
      expect(mains(backend.revisions(2 ** 41))).toEqual([]);
    });

    test("keep their tombstone flag", async () => {
      const backend = await openForTest();
      write(backend, 2, 0);
      backend.putRevision(3, 0, true, encodeTestKeyValue("a"));
      expect(mains(backend.revisions(2))).toEqual(["2/0", "3/0t"]);
      await backend.makeDurable();
      expect(mains(backend.revisions(2))).toEqual(["2/0", "3/0t"]);
    });

    test("disappear at once when deleted, whether committed or not", async () => {
      const backend = await openForTest();
      for (let main = 2; main < 8; main += 1) write(backend, main, 0);
      await backend.makeDurable();
      write(backend, 8, 0);
      write(backend, 9, 0);
      expect(backend.getRevision(3, 0)).toBeDefined();
      backend.deleteRevisions([
        { main: 3, sub: 0 },
        { main: 8, sub: 0 },
        { main: 77, sub: 0 },
      ]);
      expect(backend.getRevision(3, 0)).toBeUndefined();
      expect(backend.getRevision(8, 0)).toBeUndefined();
      expect(mains(backend.revisions(0))).toEqual(["2/0", "4/0", "5/0", "6/0", "7/0", "9/0"]);
      await backend.makeDurable();
      expect(mains(backend.revisions(0))).toEqual(["2/0", "4/0", "5/0", "6/0", "7/0", "9/0"]);
    });

    test("stay if they lie between or beside deleted ones", async () => {
      const backend = await openForTest();
      for (let main = 2; main < 10; main += 1) for (const sub of [0, 1, 2]) write(backend, main, sub);
      const before = mains(backend.revisions(0));
      // Runs of mains and of subs turn into each other, have gaps, and go backwards.
      const deleted = "2/0 3/0 4/0 4/1 4/2 5/2 7/2 8/0 8/1 9/1 6/0 6/2".split(" ");
      backend.deleteRevisions(deleted.map((id) => ({ main: Number(id[0]), sub: Number(id[2]) })));
      await backend.makeDurable();
      expect(mains(backend.revisions(0))).toEqual(before.filter((id) => !deleted.includes(id)));
    });

    test("cannot be put twice or out of order", async () => {
      const backend = await openForTest();
      write(backend, 5, 1);
      expect(() => write(backend, 5, 1)).toThrow("revision 5/1 is put after 5/1");
      expect(() => write(backend, 5, 0)).toThrow("revision 5/0 is put after 5/1");
    });

    test("can be deleted during iteration", async () => {
      const backend = await openForTest();
      for (let main = 2; main < 3000; main += 1) write(backend, main, 0);
      await backend.makeDurable();
      const seen: number[] = [];
      for (const { main } of backend.revisions(2)) {
        seen.push(main);
        if (main % 2 === 0) backend.deleteRevisions([{ main, sub: 0 }]);
        if (main === 100) write(backend, 3001, 0);
      }
      expect(seen.slice(0, 2998)).toEqual(Array.from({ length: 2998 }, (_, i) => i + 2));
      expect([...backend.revisions(2)].filter(({ main }) => main < 3000)).toHaveLength(1499);
      expect(backend.getRevision(3001, 0)).toBeDefined();
    });

    test("hold arbitrary bytes, including empty values", async () => {
      const backend = await openForTest();
      const values = Array.from({ length: 300 }, (_, i) =>
        Buffer.from(Array.from({ length: i }, (__, k) => (i * 7 + k * k * 31) % 256)),
      );
      for (const [i, value] of values.entries()) backend.putRevision(i + 2, i % 3, i % 5 === 0, value);
      await backend.makeDurable();
      const read = [...backend.revisions(0)];
      expect(read.map(({ value }) => Buffer.from(value).toString("hex"))).toEqual(
        values.map((value) => value.toString("hex")),
      );
      expect(read.map(({ sub, isTombstone }) => [sub, isTombstone])).toEqual(
        values.map((_, i) => [i % 3, i % 5 === 0]),
      );
      expect([...backend.revisions(301)].map(({ value }) => value.length)).toEqual([299]);
    });

    test("are listed in order when tiny and huge values are mixed", async () => {
      const backend = await openForTest();
      const lengths = Array.from({ length: 40 }, (_, i) => (i % 10 === 9 ? 3_000_000 : 1 + i));
      for (const [i, length] of lengths.entries())
        backend.putRevision(i + 2, 0, false, new Uint8Array(length));
      await backend.makeDurable();
      expect([...backend.revisions(0)].map(({ value }) => value.length)).toEqual(lengths);
    });

    test("can be borrowed one by one, without harm to later reads", async () => {
      const backend = await openForTest();
      const expected = Array.from({ length: 12 }, (_, at) => at + 2);
      for (const main of expected) {
        backend.putRevision(main, 0, false, new Uint8Array(300_000).fill(main));
        // The last ones stay in memory.
        if (main === 10) await backend.makeDurable();
      }
      expect(Array.from(backend.revisions(0, "borrowed"), ({ value }) => value.at(-1))).toEqual(expected);
      expect(expected.map((main) => backend.getRevision(main, 0)?.at(-1))).toEqual(expected);
    });

    test("with megabyte values are all read back in order", async () => {
      const backend = await openForTest();
      for (let main = 2; main < 12; main += 1)
        backend.putRevision(main, 0, false, encodeTestKeyValue("big", "x".repeat(1_500_000 + main)));
      await backend.makeDurable();
      const lengths = [...backend.revisions(0)].map(({ value }) => value.length);
      expect(lengths).toHaveLength(10);
      expect(lengths).toEqual(lengths.toSorted((a, b) => a - b));
      expect(backend.getRevision(11, 0)).toHaveLength(lengths[9] ?? 0);
    });
  });

  describe(`${name}: small buckets`, () => {
    test("hold items by bucket and key, sorted by key bytes", async () => {
      const backend = await openForTest();
      for (const bucket of BUCKETS) expect(backend.entries(bucket)).toEqual([]);
      backend.put("lease", "\u00ff\u0001", bytes("2"));
      backend.put("lease", "\u0000\u0001", bytes("1"));
      backend.put("lease", "\u0000", bytes(""));
      backend.put("auth", "authEnabled", bytes("x"));
      const entries = [
        ["\u0000", ""],
        ["\u0000\u0001", "1"],
        ["\u00ff\u0001", "2"],
      ];
      const read = (): string[][] =>
        backend.entries("lease").map(([key, value]) => [key, Buffer.from(value).toString()]);
      expect(read()).toEqual(entries);
      await backend.makeDurable();
      expect(read()).toEqual(entries);
      backend.put("lease", "\u0000\u0000", bytes("0"));
      backend.delete("lease", "\u00ff\u0001");
      backend.delete("lease", "none");
      expect(read()).toEqual([entries[0], ["\u0000\u0000", "0"], entries[1]]);
      expect(backend.get("lease", "\u00ff\u0001")).toBeUndefined();
      expect(backend.get("auth", "\u0000")).toBeUndefined();
      expect(Buffer.from(backend.get("auth", "authEnabled") ?? []).toString()).toBe("x");
      await backend.makeDurable();
      expect(read()).toEqual([entries[0], ["\u0000\u0000", "0"], entries[1]]);
    });

    test("keep the last value written to a key", async () => {
      const backend = await openForTest();
      for (const text of ["1", "2", "3"]) {
        backend.put("cluster", "clusterVersion", bytes(text));
        backend.commit();
      }
      await backend.makeDurable();
      expect(backend.entries("cluster").map(([, value]) => Buffer.from(value).toString())).toEqual(["3"]);
    });
  });

  describe(`${name}: transactions`, () => {
    test("carry the consistent index", async () => {
      const backend = await openForTest();
      expect(readConsistentIndex(backend)).toEqual({ index: 0, term: 0 });
      write(backend, 2, 0);
      backend.setConsistentIndex(7, 2);
      expect(backend.consistentIndex).toBe(7);
      expect(await backend.makeDurable()).toBe(7);
      expect(readConsistentIndex(backend)).toEqual({ index: 7, term: 2 });
      backend.setConsistentIndex(8, 3);
      expect(await backend.makeDurable()).toBe(8);
      expect(Buffer.from(backend.get("meta", "consistent_index") ?? []).toString("hex")).toBe(
        "0000000000000008",
      );
      expect(Buffer.from(backend.get("meta", "term") ?? []).toString("hex")).toBe("0000000000000003");
    });

    test("count their changes", async () => {
      const backend = await openForTest();
      expect(backend.changes).toBe(0);
      write(backend, 2, 0);
      backend.put("auth", "authEnabled", bytes("x"));
      expect(backend.changes).toBeGreaterThanOrEqual(2);
      backend.commit();
      expect(backend.changes).toBe(0);
    });
  });

  describe(`${name}: size`, () => {
    test("shrinks only on defragmentation, while sizeInUse shrinks on deletion", async () => {
      const backend = await openForTest();
      for (let main = 2; main < 2000; main += 1) write(backend, main, 0, "v".repeat(1000));
      await backend.makeDurable();
      const { size, sizeInUse } = backend;
      expect(size).toBeGreaterThan(1_998_000);
      expect(sizeInUse).toBeLessThanOrEqual(size);
      backend.deleteRevisions(Array.from({ length: 1900 }, (_, i) => ({ main: i + 2, sub: 0 })));
      await backend.makeDurable();
      expect(backend.size).toBeGreaterThanOrEqual(size);
      expect(backend.sizeInUse).toBeLessThan(sizeInUse / 4);
      await backend.defragment();
      expect(backend.size).toBeLessThan(size / 4);
      expect(mains(backend.revisions(0))).toHaveLength(98);
      write(backend, 2000, 0);
      await backend.makeDurable();
      expect(mains(backend.revisions(1999))).toEqual(["1999/0", "2000/0"]);
    });
  });

  describe(`${name}: views`, () => {
    test("show the state at the moment they were taken", async () => {
      const backend = await openForTest();
      write(backend, 2, 0);
      backend.put("auth", "authEnabled", bytes("x"));
      backend.setConsistentIndex(4, 2);
      const before = backend.takeView();
      write(backend, 3, 0);
      const after = backend.takeView();
      backend.deleteRevisions([{ main: 2, sub: 0 }]);
      backend.commit();
      backend.setConsistentIndex(5, 2);
      const last = backend.takeView();
      onTestFinished(() => [before, after, last].forEach((view) => view.close()));
      const hashes = await Promise.all([before, after, last].map((view) => view.hashKv(3, -1)));
      expect(new Set(hashes).size).toBe(3);
      expect(await before.hashKv(2, -1)).toBe(await after.hashKv(2, -1));
      expect(await before.hash()).not.toBe(await after.hash());
    });

    test("export a bbolt file of the announced size that stays readable after they close", async () => {
      const backend = await openForTest();
      for (let main = 2; main < 500; main += 1) write(backend, main, 0, "v".repeat(main * 3));
      const view = backend.takeView();
      const { size, chunks } = await view.streamBboltFile();
      view.close();
      let total = 0;
      for await (const chunk of chunks) total += chunk.length;
      expect(total).toBe(size);
      expect(size % 4096).toBe(0);
    });
  });
}

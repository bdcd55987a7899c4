import {
  copyFileSync,
  existsSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { readConsistentIndex } from "#etcd-core/storage/consistent-index.ts";
import { findNewestGeneration } from "#etcd-core/storage/generations.ts";
import { installReceived, openBackend, prepareReceived } from "#etcd-core/storage/open-backend.ts";
import type { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createSnapFolder, fill, writeBbolt } from "./support/files.ts";
import { write } from "./support/key-values.ts";

const NONE = { isNew: false, snapshotIndex: 0 };
const FIRST = "v3-0000000000000001.sqlite";
const SECOND = "v3-0000000000000002.sqlite";

const options = (folder: string): Parameters<typeof openBackend>[0] => ({ folder, logger: silentLogger });

async function open(folder: string, log = NONE): Promise<SqliteBackend> {
  const backend = await openBackend(options(folder), log);
  onTestFinished(() => backend.close());
  return backend;
}

/** Opens, does something, and closes. */
async function visit<T>(folder: string, log: typeof NONE, work: (backend: SqliteBackend) => T): Promise<T> {
  const backend = await openBackend(options(folder), log);
  try {
    return work(backend);
  } finally {
    await backend.close();
  }
}

const count = (backend: SqliteBackend): number => [...backend.revisions(0)].length;
const files = (folder: string): string[] => readdirSync(folder).toSorted();
const state = (backend: SqliteBackend): [number, number] => [count(backend), backend.consistentIndex];

describe("a member's own database", () => {
  test("is created, and reopened with its data at the next start", async () => {
    const folder = createSnapFolder();
    await visit(folder, { isNew: true, snapshotIndex: 0 }, fill(9, 12));
    expect(files(folder)).toEqual([FIRST]);
    const backend = await open(folder, { isNew: false, snapshotIndex: 12 });
    expect(state(backend)).toEqual([8, 12]);
    expect(readConsistentIndex(backend).term).toBe(3);
    expect(backend.entries("lease")).toHaveLength(1);
    write(backend, 10, 0);
    expect(() => write(backend, 10, 0)).toThrow("is put after");
  });

  test("opens at its newest generation, and older generations are deleted", async () => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(9, 12));
    copyFileSync(join(folder, FIRST), join(folder, "v3-00000000000000ff.sqlite"));
    await visit(folder, NONE, (backend) => {
      write(backend, 10, 0);
    });
    expect(files(folder)).toEqual(["v3-00000000000000ff.sqlite"]);
    expect(await visit(folder, NONE, count)).toBe(9);
  });

  test("is rejected if it is behind the WAL's snapshot", async () => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(9, 12));
    await expect(open(folder, { isNew: false, snapshotIndex: 13 })).rejects.toThrow(
      /database file \(.*v3-0000000000000001.sqlite index 12\) does not match with snapshot \(index 13\)/,
    );
  });

  test("is reported as missing if the WAL alone cannot rebuild it", async () => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(9, 12));
    rmSync(join(folder, FIRST));
    await expect(open(folder, { isNew: false, snapshotIndex: 12 })).rejects.toThrow(
      "is missing, and the log begins",
    );
    expect(await visit(folder, NONE, state)).toEqual([0, 0]);
  });

  test("starts at the snapshot index if the member never had a v3 database", async () => {
    const folder = createSnapFolder();
    expect(await visit(folder, { isNew: false, snapshotIndex: 40 }, state)).toEqual([0, 40]);
    expect(await visit(folder, { isNew: false, snapshotIndex: 40 }, state)).toEqual([0, 40]);
  });

  test("is rejected if the member's WAL is new", async () => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(9, 12));
    await expect(open(folder, { isNew: true, snapshotIndex: 0 })).rejects.toThrow("its log is missing");
  });

  test.each<[string, (path: string) => void, string]>([
    [
      "a text file",
      (path) => writeFileSync(path, "no database ".repeat(2000)),
      "it is not an SQLite database",
    ],
    ["not quorate's", (path) => writeFileSync(path, ""), "it is not a quorate database"],
    ["truncated", (path) => truncateSync(path, 8192), "it is damaged"],
  ])("is rejected with its name and the remedy if it is %s", async (_, damage, message) => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(2000, 2001));
    damage(join(folder, FIRST));
    const work = visit(folder, NONE, count);
    await expect(work).rejects.toThrow(EnvironmentError);
    await expect(work).rejects.toThrow(FIRST);
    await expect(work).rejects.toThrow(message);
    await expect(work).rejects.toThrow("remove this member from the cluster and add it again");
  });
});

describe("an etcd database", () => {
  test("is imported once, and kept under another name", async () => {
    const folder = createSnapFolder();
    await writeBbolt(join(folder, "db"), fill(5, 30));
    expect(await visit(folder, { isNew: false, snapshotIndex: 20 }, state)).toEqual([4, 30]);
    expect(files(folder)).toEqual(["db.imported-by-quorate", FIRST]);
    expect(await visit(folder, { isNew: false, snapshotIndex: 20 }, state)).toEqual([4, 30]);
  });

  test("is imported again if etcd continued after quorate stopped", async () => {
    const folder = createSnapFolder();
    await writeBbolt(join(folder, "db"), fill(5, 30));
    await visit(folder, NONE, count);
    await writeBbolt(join(folder, "db"), fill(8, 44));
    expect(await visit(folder, NONE, state)).toEqual([7, 44]);
    expect(files(folder)).toEqual(["db.imported-by-quorate", "db.imported-by-quorate.2", SECOND]);
  });

  test("with nothing new is set aside, as after a crash that followed its import", async () => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(9, 30));
    await writeBbolt(join(folder, "db"), fill(5, 30));
    expect(await visit(folder, NONE, state)).toEqual([8, 30]);
    expect(files(folder)).toEqual(["db.imported-by-quorate", FIRST]);
  });

  test("that is empty is set aside if quorate's database exists", async () => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(9, 30));
    writeFileSync(join(folder, "db"), "");
    expect(await visit(folder, NONE, state)).toEqual([8, 30]);
    expect(files(folder)).toEqual(["db.imported-by-quorate", FIRST]);
  });

  test("that is empty is ignored, unless the WAL has a snapshot", async () => {
    const folder = createSnapFolder();
    writeFileSync(join(folder, "db"), "");
    await expect(open(folder, { isNew: false, snapshotIndex: 12 })).rejects.toThrow("no valid meta page");
    expect(await visit(folder, { isNew: true, snapshotIndex: 0 }, state)).toEqual([0, 0]);
    expect(files(folder)).toEqual([FIRST]);
  });

  test("that is behind the snapshot is rejected, unless it holds no data", async () => {
    const folder = createSnapFolder();
    await writeBbolt(join(folder, "db"), fill(5, 30));
    await expect(open(folder, { isNew: false, snapshotIndex: 31 })).rejects.toThrow(
      "does not match with snapshot",
    );
    const other = createSnapFolder();
    await writeBbolt(join(other, "db"), (backend) => backend.setConsistentIndex(30, 2));
    expect(await visit(other, { isNew: false, snapshotIndex: 31 }, state)).toEqual([0, 31]);
  });

  test("that is damaged is rejected and left in place", async () => {
    const folder = createSnapFolder();
    writeFileSync(join(folder, "db"), "no database ".repeat(2000));
    await expect(open(folder)).rejects.toThrow(/cannot use the database .*snap\/db: .*no valid meta/);
    expect(files(folder)).toEqual(["db"]);
  });

  test("with a duplicate revision is rejected", async () => {
    const folder = createSnapFolder();
    await writeBbolt(join(folder, "db"), (backend) => {
      write(backend, 2, 0);
      backend.setConsistentIndex(9, 1);
    });
    const { BboltReader } = await import("#etcd-core/bbolt/reader.ts");
    const { layOutFile } = await import("#etcd-core/bbolt/writer.ts");
    const { encodeRevisionKey } = await import("#etcd-core/storage/revision-key.ts");
    const reader = BboltReader.open(join(folder, "db"));
    const [item] = [...reader.items("key")];
    reader.close();
    const value = item?.value ?? new Uint8Array(0);
    const items = [false, true].map((isTombstone) => ({ key: encodeRevisionKey(2, 0, isTombstone), value }));
    writeFileSync(
      join(folder, "db"),
      Buffer.concat([...layOutFile([{ name: "key", items: () => items }], 1).chunks()]),
    );
    await expect(open(folder)).rejects.toThrow("has the revision 2/0 after 2/0");
    expect(files(folder)).toEqual(["db"]);
  });
});

describe("a database received with a snapshot", () => {
  const received = (folder: string, index: number): string =>
    join(folder, `${index.toString(16).padStart(16, "0")}.snap.db`);

  test("replaces the current one, which stays readable until it is closed", async () => {
    const folder = createSnapFolder();
    const old = await open(folder);
    fill(9, 12)(old);
    await writeBbolt(received(folder, 300), fill(200, 300));
    const fresh = await installReceived(old, options(folder), 300);
    onTestFinished(() => fresh.close());
    expect(state(old)).toEqual([8, 12]);
    expect(state(fresh)).toEqual([199, 300]);
    await old.close();
    write(fresh, 201, 0);
    await fresh.defragment();
    expect(state(fresh)).toEqual([200, 300]);
    expect(files(folder).filter((name) => name.endsWith(".sqlite"))).toEqual(["v3-0000000000000003.sqlite"]);
    expect(existsSync(received(folder, 300))).toBe(false);
  });

  test("replaces the current one despite defragmentation before, during or after the swap", async () => {
    const folder = createSnapFolder();
    const old = await open(folder);
    fill(9, 12)(old);
    const other = createSnapFolder();
    await visit(other, NONE, fill(200, 300));
    const before = old.defragment();
    const succession = old.replaceWith(join(other, FIRST));
    const meanwhile = old.defragment();
    const fresh = await succession;
    onTestFinished(() => fresh.close());
    await Promise.all([before, meanwhile, old.defragment()]);
    expect(state(fresh)).toEqual([199, 300]);
    await old.close();
    await fresh.close();
    expect(await visit(folder, NONE, state)).toEqual([199, 300]);
  });

  test("leaves the current one in place if it cannot be installed", async () => {
    const folder = createSnapFolder();
    const old = await open(folder);
    fill(9, 12)(old);
    await expect(old.replaceWith(join(folder, "missing"))).rejects.toThrow("missing");
    await old.close();
    expect(await visit(folder, NONE, state)).toEqual([8, 12]);
  });

  test("is installed at the next start if a crash came first", async () => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(9, 12));
    await writeBbolt(received(folder, 300), fill(200, 300));
    expect(await visit(folder, { isNew: false, snapshotIndex: 300 }, state)).toEqual([199, 300]);
    expect(files(folder)).toEqual([SECOND]);
  });

  test("becomes the first database of a joining member", async () => {
    const folder = createSnapFolder();
    await writeBbolt(received(folder, 300), fill(200, 300));
    expect(await visit(folder, { isNew: false, snapshotIndex: 300 }, state)).toEqual([199, 300]);
    expect(files(folder)).toEqual([FIRST]);
  });

  test("is not installed if the WAL does not record its snapshot", async () => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(9, 12));
    await writeBbolt(received(folder, 300), fill(200, 300));
    await prepareReceived(options(folder), 300);
    expect(await visit(folder, { isNew: false, snapshotIndex: 12 }, state)).toEqual([8, 12]);
    expect(files(folder)).toEqual(["000000000000012c.snap.db", FIRST]);
  });

  test("is kept for a later start if it came in our format, until the log has passed its snapshot", async () => {
    const folder = createSnapFolder();
    await visit(folder, NONE, fill(9, 12));
    for (const index of [200, 300]) {
      await writeBbolt(received(folder, index), fill(200, index));
      await prepareReceived(options(folder), index);
      await rm(received(folder, index));
    }
    expect(await visit(folder, { isNew: false, snapshotIndex: 12 }, state)).toEqual([8, 12]);
    expect(await visit(folder, { isNew: false, snapshotIndex: 300 }, state)).toEqual([199, 300]);
    expect(files(folder)).toEqual([SECOND]);
  });

  test("is rejected with an error for the sender if it is damaged or too old", async () => {
    const folder = createSnapFolder();
    writeFileSync(received(folder, 300), "no database ".repeat(2000));
    await expect(prepareReceived(options(folder), 300)).rejects.toThrow(RefusedError);
    await writeBbolt(received(folder, 301), fill(200, 300));
    await expect(prepareReceived(options(folder), 301)).rejects.toThrow(
      "the database received with the snapshot at index 301 is at entry 300",
    );
    expect(files(folder).filter((name) => !name.endsWith(".snap.db"))).toEqual([]);
  });
});

test("database files have mode 600, also after defragmentation", async () => {
  const folder = createSnapFolder();
  const backend = await open(folder);
  const modes = (): string[] =>
    files(folder).map((name) => (statSync(join(folder, name)).mode & 0o777).toString(8));
  expect(new Set(modes())).toEqual(new Set(["600"]));
  fill(9, 12)(backend);
  await backend.defragment();
  expect(files(folder)[0]).toBe(SECOND);
  expect(new Set(modes())).toEqual(new Set(["600"]));
});

test("many defragmentations at once do not delete the file that a busy main thread is about to open", async () => {
  const folder = createSnapFolder();
  const backend = await open(folder);
  fill(9, 12)(backend);
  await backend.makeDurable();
  const defragmentations = Array.from({ length: 10 }, () => backend.defragment());
  // The writer has its own thread, and goes on meanwhile.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
  const newest = findNewestGeneration(folder);
  await Promise.all(defragmentations);
  expect(newest).toBeLessThanOrEqual(2);
  expect(state(backend)).toEqual([8, 12]);
});

test("a defragmentation that had to wait includes the later deletions, or fails if the database has closed", async () => {
  const backend = await open(createSnapFolder());
  write(backend, 2, 0, "v".repeat(1_000_000));
  const first = backend.defragment();
  backend.deleteRevisions([{ main: 2, sub: 0 }]);
  await Promise.all([first, backend.defragment()]);
  expect(backend.size).toBeLessThan(100_000);

  const results = await Promise.allSettled([backend.defragment(), backend.defragment(), backend.close()]);
  expect(results).toMatchObject([{ status: "fulfilled" }, { reason: { code: "backend_closed" } }, {}]);
});

test("the v3-database marker file is created next to the snap folder", async () => {
  const folder = createSnapFolder();
  await visit(folder, NONE, count);
  expect(readdirSync(dirname(folder)).toSorted()).toEqual(["snap", "v3-database"]);
});

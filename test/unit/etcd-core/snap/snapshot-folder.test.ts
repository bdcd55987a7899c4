import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { decodeSnapFile, encodeSnapFile } from "#etcd-core/snap/snap-file.ts";
import { SnapshotFolder } from "#etcd-core/snap/snapshot-folder.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Snapshot } from "#raft/message.ts";

const all = mkdtempSync(join(tmpdir(), "quorate-snap-"));
afterAll(() => rmSync(all, { recursive: true, force: true }));

const newFolder = (): string => join(mkdtempSync(join(all, "member-")), "snap");
const open = async (directory: string): Promise<SnapshotFolder> =>
  SnapshotFolder.open(directory, silentLogger);
const formatFileName = (term: number, index: number): string =>
  `${term.toString(16).padStart(16, "0")}-${index.toString(16).padStart(16, "0")}.snap`;

function snapshotAt(index: number, term = 1): Snapshot {
  const confState = { voters: [1n], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  return { index, term, confState, data: new TextEncoder().encode(`{"CurrentIndex":${index}}`) };
}

async function* chunks(...texts: readonly string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(await Promise.resolve(text));
}

describe.each(["3.4.23", "3.5.16"])("a snapshot of etcd %s", (version) => {
  const bytes = readFileSync(join(import.meta.dirname, `golden/etcd-${version}.snap`));

  test("is read, and written again byte for byte", () => {
    const snapshot = decodeSnapFile(bytes);
    expect(snapshot).toMatchObject({ index: 21, term: 2 });
    expect(snapshot.confState.voters).toHaveLength(1);
    expect(JSON.parse(Buffer.from(snapshot.data).toString())).toMatchObject({ CurrentVersion: 2 });
    expect(Buffer.concat(encodeSnapFile(snapshot)).equals(bytes)).toBe(true);
  });

  test("is rejected if a bit is flipped or the file is truncated", () => {
    const changed = Buffer.from(bytes);
    for (let at = 0; at < bytes.length; at += 7) {
      const original = changed[at] ?? 0;
      changed[at] = original ^ (1 << (at % 8));
      expect(() => decodeSnapFile(changed)).toThrow(/checksum|malformed/);
      changed[at] = original;
      expect(() => decodeSnapFile(bytes.subarray(0, at))).toThrow(/checksum|malformed/);
    }
  });
});

describe("the snapshot folder", () => {
  test("loads the newest snapshot that the WAL records", async () => {
    const directory = newFolder();
    const folder = await open(directory);
    expect(await folder.loadNewest([{ index: 0, term: 0 }])).toBeUndefined();
    for (const snapshot of [snapshotAt(10), snapshotAt(20), snapshotAt(15, 2), snapshotAt(300)])
      await folder.save(snapshot);
    expect(readdirSync(directory).toSorted()).toEqual(
      [
        formatFileName(1, 10),
        formatFileName(1, 20),
        formatFileName(1, 300),
        formatFileName(2, 15),
      ].toSorted(),
    );
    expect(statSync(join(directory, formatFileName(1, 10))).mode & 0o777).toBe(0o644);
    const marks = [
      { index: 10, term: 1 },
      { index: 20, term: 1 },
      { index: 300, term: 2 },
    ];
    expect(await folder.loadNewest(marks)).toEqual(snapshotAt(20));
    expect(await folder.loadNewest([...marks, { index: 15, term: 2 }])).toEqual(snapshotAt(15, 2));
  });

  test.each([
    ["damaged", (bytes: Buffer) => bytes.fill(7, 20, 21)],
    ["empty", () => Buffer.alloc(0)],
    ["truncated", (bytes: Buffer) => bytes.subarray(0, 30)],
  ])("renames a snapshot that is %s to .broken, and loads the previous one", async (_, damage) => {
    const directory = newFolder();
    const folder = await open(directory);
    await folder.save(snapshotAt(10));
    await folder.save(snapshotAt(20));
    const path = join(directory, formatFileName(1, 20));
    writeFileSync(path, damage(readFileSync(path)));
    const marks = [
      { index: 10, term: 1 },
      { index: 20, term: 1 },
    ];
    expect(await folder.loadNewest(marks)).toEqual(snapshotAt(10));
    expect(existsSync(`${path}.broken`)).toBe(true);
    expect(existsSync(path)).toBe(false);
    // The same snapshot can be saved again.
    await folder.save(snapshotAt(20));
    expect(await folder.loadNewest(marks)).toEqual(snapshotAt(20));
  });

  test("deletes leftover temporary files when opened, and keeps all other files", async () => {
    const directory = newFolder();
    mkdirSync(directory);
    for (const name of [
      "tmp123",
      "tmpabc-0000000000000001-0000000000000002.snap",
      "db.tmp.45",
      "db",
      "notes.txt",
    ])
      writeFileSync(join(directory, name), "x");
    await open(directory);
    expect(readdirSync(directory).toSorted()).toEqual(["db", "notes.txt"]);
  });

  test("is named in the error if it cannot be opened", async () => {
    const directory = newFolder();
    writeFileSync(directory, "a file");
    await expect(open(directory)).rejects.toMatchObject({
      code: "snap_open",
      message: expect.stringContaining(directory),
    });
  });
});

describe("a database received with a snapshot", () => {
  test("is saved under the snapshot's index", async () => {
    const directory = newFolder();
    const folder = await open(directory);
    await folder.saveDatabase(42, chunks("first, ", "second"));
    expect(readdirSync(directory)).toEqual(["000000000000002a.snap.db"]);
    expect(statSync(join(directory, "000000000000002a.snap.db")).mode & 0o777).toBe(0o600);
    expect(readFileSync(join(directory, "000000000000002a.snap.db"), "utf8")).toBe("first, second");
  });

  test("leaves no file if its transfer fails", async () => {
    const directory = newFolder();
    const folder = await open(directory);
    async function* broken(): AsyncGenerator<Uint8Array> {
      yield* chunks("half of it");
      throw new Error("the peer went away");
    }
    await expect(folder.saveDatabase(7, broken())).rejects.toThrow("the peer went away");
    expect(readdirSync(directory)).toEqual([]);
  });

  test("fails to save if the folder is gone, as does a snapshot, and the error names the folder", async () => {
    const directory = newFolder();
    const folder = await open(directory);
    rmSync(directory, { recursive: true });
    const gone = { code: "snap_write", message: expect.stringContaining(directory) };
    await expect(folder.saveDatabase(7, chunks("x"))).rejects.toMatchObject(gone);
    await expect(folder.save(snapshotAt(1))).rejects.toMatchObject(gone);
  });
});

test("purging deletes the oldest snapshots and databases beyond the limit", async () => {
  const directory = newFolder();
  const folder = await open(directory);
  for (const index of [1, 2, 3, 4]) {
    await folder.save(snapshotAt(index));
    await folder.saveDatabase(index, chunks("x"));
  }
  folder.markRecorded(4);
  await folder.purge(0);
  expect(readdirSync(directory)).toHaveLength(8);
  await folder.purge(2);
  expect(readdirSync(directory).toSorted()).toEqual(
    [
      formatFileName(1, 3),
      formatFileName(1, 4),
      "0000000000000003.snap.db",
      "0000000000000004.snap.db",
    ].toSorted(),
  );
  await folder.purge(2);
  expect(readdirSync(directory)).toHaveLength(4);
});

test("snapshots that the WAL does not record do not count towards the purge limit", async () => {
  const directory = newFolder();
  const crashed = await open(directory);
  for (const index of [1, 2, 9]) await crashed.save(snapshotAt(index));
  const folder = await open(directory);
  const marks = [1, 2].map((index) => ({ index, term: 1 }));
  expect(await folder.loadNewest(marks)).toEqual(snapshotAt(2));
  await folder.save(snapshotAt(5));
  // This database has been received but not yet installed.
  await folder.saveDatabase(12, chunks("x"));
  await folder.saveDatabase(13, chunks("x"));
  await folder.purge(1);
  expect(await folder.loadNewest(marks)).toEqual(snapshotAt(2));
  folder.markRecorded(5);
  await folder.purge(1);
  expect(readdirSync(directory).toSorted()).toEqual(
    [
      formatFileName(1, 5),
      formatFileName(1, 9),
      "000000000000000c.snap.db",
      "000000000000000d.snap.db",
    ].toSorted(),
  );
});

test("the number of uninstalled databases is bounded", async () => {
  const directory = newFolder();
  const folder = await open(directory);
  await folder.saveDatabase(5, chunks("x"));
  folder.markRecorded(5);
  for (let index = 10; index < 40; index += 1) {
    await folder.saveDatabase(index, chunks("x"));
    // A database that has been prepared for installation.
    writeFileSync(join(directory, `${index.toString(16).padStart(16, "0")}.snap.sqlite`), "x");
  }
  const indexes = (suffix: string): number[] =>
    readdirSync(directory)
      .filter((name) => name.endsWith(suffix))
      .map((name) => Number.parseInt(name, 16));
  expect(indexes(".snap.db")).toEqual([5, 32, 33, 34, 35, 36, 37, 38, 39]);
  expect(indexes(".snap.sqlite")).toEqual([31, 32, 33, 34, 35, 36, 37, 38, 39]);
});

test("a database in our format gets its name only after its check, and is purged if it is never installed", async () => {
  const directory = newFolder();
  const folder = await SnapshotFolder.open(directory, silentLogger);
  const reject = (path: string): Promise<void> => Promise.reject(new Error(readFileSync(path, "utf8")));
  await expect(folder.savePrepared(7, chunks("not ", "valid"), reject)).rejects.toThrow("not valid");
  expect(readdirSync(directory)).toEqual([]);
  for (const index of [7, 9]) await folder.savePrepared(index, chunks("x"), () => Promise.resolve());
  folder.markRecorded(8);
  await folder.purge(5);
  expect(readdirSync(directory)).toEqual(["0000000000000009.snap.sqlite"]);
});

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, test, vi } from "vitest";
import { readContents } from "#etcd-core/wal/contents.ts";
import type { WalOptions } from "#etcd-core/wal/file-wal.ts";
import type { Wal, WalContents, WalWrite } from "#etcd-core/wal/interfaces.ts";
import { listSegments, readRecords } from "#etcd-core/wal/log-reader.ts";
import { RecordType } from "#etcd-core/wal/record.ts";
import { SegmentFile } from "#etcd-core/wal/segment-file.ts";
import { createWal, openWal, readValidMarks, walExists } from "#etcd-core/wal/wal.ts";
import type { Entry } from "#raft/message.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import {
  buildEntries,
  buildEntry,
  buildWalOptions,
  createRecordingLogger,
  getSegmentPath,
  METADATA,
  readGoldenSegment,
  temporaryFolder,
  writeSingleSegment,
} from "./support/logs.ts";

const START = { index: 0, term: 0 };
const FIRST = { sequence: 0, index: 0 };

const newFolder = (): string => join(temporaryFolder(), "wal");

const save = (entries: readonly Entry[], commit: number, term = 1): WalWrite => ({
  entries,
  hardState: { term, vote: 3n, commit },
});

async function reopenAndRead(
  directory: string,
  start = START,
  more: Partial<WalOptions> = {},
): Promise<WalContents> {
  const { wal, contents } = await openWal(buildWalOptions(directory, more), start);
  await wal.close();
  return contents;
}

async function withWal<T>(wal: Wal, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } finally {
    await wal.close();
  }
}

describe("a new WAL", () => {
  test("is created with its founding entries, and replaces a leftover temporary directory", async () => {
    const directory = newFolder();
    expect(walExists(directory)).toBe(false);
    mkdirSync(`${directory}.tmp`);
    writeFileSync(`${directory}.tmp/left-over`, "");
    const founding = save(buildEntries(1, 3), 3);
    await (await createWal(buildWalOptions(directory), METADATA, founding)).close();
    expect(walExists(directory)).toBe(true);
    expect(existsSync(`${directory}.tmp`)).toBe(false);
    expect(readdirSync(directory)).toEqual(["0000000000000000-0000000000000000.wal"]);
    expect(statSync(directory).mode & 0o777).toBe(0o700);
    const file = statSync(getSegmentPath(directory, FIRST));
    expect([file.size, file.mode & 0o777]).toEqual([64_000_000, 0o600]);
    expect(await reopenAndRead(directory)).toEqual({ metadata: METADATA, ...founding });
    expect(readValidMarks(directory)).toEqual([{ ...START, confState: undefined }]);
  });

  test("replaces an empty directory, but not one with files", async () => {
    const directory = newFolder();
    mkdirSync(directory);
    await (await createWal(buildWalOptions(directory), METADATA)).close();
    expect(walExists(directory)).toBe(true);
    const full = newFolder();
    mkdirSync(full);
    writeFileSync(join(full, "notes.txt"), "");
    await expect(createWal(buildWalOptions(full), METADATA)).rejects.toMatchObject({
      code: "wal_open",
      message: expect.stringContaining(full),
    });
  });
});

describe("appending to a WAL", () => {
  test("keeps entries in order across several restarts", async () => {
    const directory = newFolder();
    const first = await createWal(buildWalOptions(directory), METADATA);
    await first.append([save(buildEntries(1, 3), 2), save([buildEntry(4)], 3)], true);
    await first.close();
    const second = await openWal(buildWalOptions(directory), START);
    expect(second.contents.entries).toEqual(buildEntries(1, 4));
    await second.wal.append([save(buildEntries(3, 6, 2), 4, 2)], true);
    await second.wal.append([{ entries: [], hardState: { term: 2, vote: 3n, commit: 6 } }], false);
    await second.wal.mark({ index: 5, term: 2, confState: undefined });
    await second.wal.append([save([buildEntry(7, 2)], 6, 2)], true);
    await second.wal.close();
    expect(await reopenAndRead(directory)).toEqual({
      metadata: METADATA,
      hardState: { term: 2, vote: 3n, commit: 6 },
      entries: [...buildEntries(1, 2), ...buildEntries(3, 6, 2), buildEntry(7, 2)],
    });
    expect(readValidMarks(directory).map(({ index }) => index)).toEqual([0, 5]);
    expect((await reopenAndRead(directory, { index: 5, term: 2 })).entries).toEqual([
      buildEntry(6, 2),
      buildEntry(7, 2),
    ]);
  });

  test("continues after a snapshot beyond the last entry", async () => {
    const directory = newFolder();
    const wal = await createWal(buildWalOptions(directory), METADATA, save(buildEntries(1, 3), 3));
    await withWal(wal, async () => {
      const confState = {
        voters: [1n, 2n],
        votersOutgoing: [],
        learners: [3n],
        learnersNext: [],
        autoLeave: false,
      };
      await wal.mark({ index: 100, term: 2, confState });
      await wal.append([save([buildEntry(101, 2)], 101, 2)], true);
    });
    expect(readValidMarks(directory).at(-1)?.confState?.learners).toEqual([3n]);
    expect((await reopenAndRead(directory, { index: 100, term: 2 })).entries).toEqual([buildEntry(101, 2)]);
  });

  test("continues a WAL that etcd created", async () => {
    for (const version of ["3.4.23", "3.5.16"] as const) {
      const directory = writeSingleSegment(readGoldenSegment(version));
      const { wal, contents } = await openWal(buildWalOptions(directory), { index: 21, term: 2 });
      const { index = 0, term = 0 } = contents.entries.at(-1) ?? {};
      await wal.append([save([buildEntry(index + 1, term)], index, term)], true);
      await wal.close();
      expect((await reopenAndRead(directory)).entries).toHaveLength(index + 1);
    }
  });

  test("rejects an entry that would leave a gap", async () => {
    const wal = await createWal(buildWalOptions(newFolder()), METADATA);
    await withWal(wal, async () => {
      await expect(wal.append([save([buildEntry(2)], 0)], true)).rejects.toThrow("would leave a gap");
    });
  });
});

test("an unsynced commit index reaches the file soon, even if no further write follows", async () => {
  const directory = newFolder();
  const wal = await createWal(buildWalOptions(directory), METADATA);
  await withWal(wal, async () => {
    await wal.append([save([buildEntry(1)], 0)], true);
    await wal.append([save([], 1)], false);
    await expect.poll(() => readContents(directory, START).contents.hardState.commit).toBe(1);
  });
});

describe("WAL group commit", () => {
  test("appends that arrive during a sync share the next sync", async () => {
    let syncs = 0;
    const options = buildWalOptions(newFolder(), { onSync: () => (syncs += 1) });
    const wal = await createWal(options, METADATA);
    syncs = 0;
    await withWal(wal, async () => {
      const order: number[] = [];
      const calls = Array.from({ length: 100 }, async (_, i) => {
        await wal.append([save([buildEntry(i + 1)], i)], true);
        order.push(i);
      });
      await Promise.all(calls);
      expect(syncs).toBe(2);
      expect(order).toEqual(calls.map((_, i) => i));
    });
    expect((await reopenAndRead(options.directory)).entries).toEqual(buildEntries(1, 100));
  });

  test("an append that needs no sync does none, and --unsafe-no-fsync disables all syncs", async () => {
    let syncs = 0;
    const count = { onSync: () => (syncs += 1) };
    const directory = newFolder();
    const wal = await createWal(buildWalOptions(directory, count), METADATA);
    syncs = 0;
    await wal.append([save([], 0, 2)], false);
    expect(syncs).toBe(0);
    // The sync is put off until a write needs it, or until the WAL is closed.
    await wal.close();
    expect((await reopenAndRead(directory)).hardState).toMatchObject({ term: 2 });
    syncs = 0;
    const unsafe = await createWal(buildWalOptions(newFolder(), { ...count, unsafeNoFsync: true }), METADATA);
    await unsafe.append([save([buildEntry(1)], 0)], true);
    await unsafe.close();
    expect(syncs).toBe(0);
  });
});

describe("WAL segments", () => {
  /** Writes about sixteen segments, with 4 entries each. */
  async function writeManySegments(): Promise<{ readonly directory: string; readonly wal: Wal }> {
    const directory = newFolder();
    const wal = await createWal(buildWalOptions(directory, { segmentBytes: 2048 }), METADATA);
    const calls: Promise<void>[] = [];
    for (let index = 1; index <= 64; index += 1)
      calls.push(wal.append([save([buildEntry(index, 1, 400)], index - 1)], true));
    await Promise.all(calls);
    return { directory, wal };
  }

  test("are cut when full, and each starts with the metadata and the hard state", async () => {
    const { directory, wal } = await writeManySegments();
    await wal.close();
    const segments = listSegments(directory);
    expect(segments.length).toBeGreaterThan(12);
    expect(segments.map(({ sequence }) => sequence)).toEqual(segments.map((_, i) => i));
    for (const [i, name] of segments.entries()) {
      const records = [...readRecords(directory, segments.slice(i))].filter(({ path }) =>
        path.endsWith(getSegmentPath("", name)),
      );
      const head = [RecordType.crc, RecordType.metadata, i === 0 ? RecordType.snapshot : RecordType.state];
      expect(records.slice(0, 3).map(({ type }) => type)).toEqual(head);
      // A full segment is truncated after its last record, a hard state of 24 bytes. The last segment keeps its
      // preallocated size.
      const { size } = statSync(getSegmentPath(directory, name));
      expect(size).toBe(i < segments.length - 1 ? (records.at(-1)?.offset ?? 0) + 24 : 2048);
    }
    expect((await reopenAndRead(directory)).entries).toEqual(buildEntries(1, 64, 1, 400));
    expect(readdirSync(directory)).toHaveLength(segments.length);
  });

  test("are purged oldest first, and only after they are released", async () => {
    const { directory, wal } = await writeManySegments();
    await withWal(wal, async () => {
      const all = listSegments(directory);
      await wal.purge(1);
      expect(listSegments(directory)).toEqual(all);
      await wal.append([save([], 64)], true);
      await wal.mark({ index: 30, term: 1, confState: undefined });
      wal.release(30);
      await wal.purge(0);
      expect(listSegments(directory)).toEqual(all);
      await wal.purge(all.length - 2);
      expect(listSegments(directory)).toEqual(all.slice(2));
      await wal.purge(1);
      const needed = all.findLastIndex(({ index }) => index < 30);
      expect(listSegments(directory)).toEqual(all.slice(needed));
      wal.release(10);
      await wal.purge(1);
      expect(listSegments(directory)).toEqual(all.slice(needed));
    });
    expect((await reopenAndRead(directory, { index: 30, term: 1 })).entries).toEqual(
      buildEntries(31, 64, 1, 400),
    );
    await expect(openWal(buildWalOptions(directory), START)).rejects.toThrow(
      "no segment that could hold the entry at index 0",
    );
  });

  test("before the starting snapshot can be purged after a restart", async () => {
    const { directory, wal } = await writeManySegments();
    await wal.append([save([], 64)], true);
    await wal.mark({ index: 60, term: 1, confState: undefined });
    await wal.close();
    const again = await openWal(buildWalOptions(directory), { index: 60, term: 1 });
    await withWal(again.wal, async () => {
      await again.wal.purge(1);
      expect(listSegments(directory).length).toBeLessThan(3);
    });
  });

  test("a segment missing from the middle is named in the error", async () => {
    const { directory, wal } = await writeManySegments();
    await wal.close();
    const third = listSegments(directory)[3];
    renameSync(getSegmentPath(directory, third ?? FIRST), join(directory, "gone"));
    await expect(openWal(buildWalOptions(directory), START)).rejects.toMatchObject({
      code: "wal_mismatch",
      message: expect.stringContaining("segment 3 is missing before 0000000000000004-"),
    });
  });

  test("a half-created segment left by a crash is deleted on open", async () => {
    const { directory, wal } = await writeManySegments();
    await wal.close();
    writeFileSync(join(directory, "0.tmp"), "a segment without its end");
    await reopenAndRead(directory);
    expect(existsSync(join(directory, "0.tmp"))).toBe(false);
  });
});

describe("the WAL after a power loss", () => {
  const BASE = 5;
  /** Larger than any log here, so that no write starts a new segment. */
  const SMALL = { segmentBytes: 32_768 };

  /** The bytes of a log with 5 durable entries, and of the same log after one more write of many entries. */
  async function captureLastWrite(bytesEach: number): Promise<readonly [Uint8Array, Uint8Array]> {
    const directory = newFolder();
    const options = buildWalOptions(directory, { segmentBytes: 20_000 });
    const wal = await createWal(options, METADATA, save(buildEntries(1, BASE, 1, bytesEach), BASE));
    const path = getSegmentPath(directory, FIRST);
    const before = new Uint8Array(readFileSync(path));
    await wal.append([save(buildEntries(BASE + 1, BASE + 8, 1, bytesEach), BASE + 3)], true);
    await wal.close();
    return [before, new Uint8Array(readFileSync(path))];
  }

  test("keeps all durable entries and returns no wrong ones, whichever sectors were lost", async () => {
    for (const bytesEach of [10, 300, 1500]) {
      const [before, after] = await captureLastWrite(bytesEach);
      const complete = buildEntries(1, BASE + 8, 1, bytesEach);
      await fc.assert(
        fc.property(fc.array(fc.boolean(), { minLength: 40, maxLength: 40 }), async (written) => {
          const disk = after.slice();
          for (const [sector, isWritten] of written.entries()) {
            const from = sector * 512;
            const to = Math.min((sector + 1) * 512, disk.length);
            if (!isWritten && from < disk.length) disk.set(before.subarray(from, to), from);
          }
          const directory = writeSingleSegment(disk);
          const { entries, hardState } = await reopenAndRead(directory, START, SMALL);
          expect(entries.length).toBeGreaterThanOrEqual(BASE);
          expect(entries).toEqual(complete.slice(0, entries.length));
          // The truncated entries must not reappear, even after new writes.
          const { wal } = await openWal(buildWalOptions(directory, SMALL), START);
          await wal.append([save([buildEntry(entries.length + 1, 2, 7)], hardState.commit, 2)], true);
          await wal.close();
          expect((await reopenAndRead(directory, START, SMALL)).entries).toEqual([
            ...entries,
            buildEntry(entries.length + 1, 2, 7),
          ]);
        }),
        { numRuns: 40 },
      );
    }
  });

  test("logs its repair, and keeps the torn segment as a .broken file", async () => {
    const [, after] = await captureLastWrite(1500);
    const torn = after.slice();
    torn.fill(0, 18_944, 20_000);
    const directory = writeSingleSegment(torn);
    const { logger, lines } = createRecordingLogger();
    const { wal } = await openWal({ directory, logger }, START);
    await wal.close();
    const path = getSegmentPath(directory, FIRST);
    expect(lines.map(([msg]) => msg)).toEqual([
      "repairing",
      "repaired the log by discarding an incomplete, unacknowledged write",
    ]);
    expect(lines[1]?.[1]).toMatchObject({ path, "broken-path": `${path}.broken` });
    expect(new Uint8Array(readFileSync(`${path}.broken`))).toEqual(torn);
    lines.length = 0;
    await (await openWal({ directory, logger }, START)).wal.close();
    expect(lines).toEqual([]);
  });

  test("is rejected and left unchanged if durable data is corrupt", async () => {
    const [, after] = await captureLastWrite(300);
    after[400] = (after[400] ?? 0) ^ 1;
    const directory = writeSingleSegment(after);
    await expect(openWal(buildWalOptions(directory), START)).rejects.toMatchObject({
      code: "wal_corrupt",
      message: expect.stringMatching(
        /0000000000000000-0000000000000000\.wal at offset \d+: the checksum is /,
      ),
    });
    expect(readdirSync(directory)).toHaveLength(1);
    expect(new Uint8Array(readFileSync(getSegmentPath(directory, FIRST)))).toEqual(after);
  });
});

describe("WAL write errors", () => {
  test("after a failed write all later writes fail, because the disk's state is unknown", async () => {
    const directory = newFolder();
    const wal = await createWal(buildWalOptions(directory, { segmentBytes: 1000 }), METADATA);
    // The next segment cannot be made.
    renameSync(directory, `${directory}.moved`);
    const failing = [
      wal.append([save([buildEntry(1, 1, 2000)], 0)], true),
      wal.append([save([buildEntry(2)], 0)], true),
    ];
    for (const call of failing)
      await expect(call).rejects.toMatchObject({
        code: "wal_write",
        message: expect.stringMatching(
          /cannot write the log in .*: ENOENT.*check the disk, then start this member again/,
        ),
      });
    renameSync(`${directory}.moved`, directory);
    await expect(wal.append([save([buildEntry(3)], 0)], true)).rejects.toMatchObject({ code: "wal_write" });
    await expect(wal.mark({ index: 1, term: 1, confState: undefined })).rejects.toMatchObject({
      code: "wal_write",
    });
    await wal.close();
    expect((await reopenAndRead(directory)).entries).toEqual([buildEntry(1, 1, 2000)]);
  });

  test("a closed WAL rejects appends", async () => {
    const wal = await createWal(buildWalOptions(newFolder()), METADATA);
    await wal.close();
    await expect(wal.append([save([buildEntry(1)], 0)], true)).rejects.toThrow("is closed");
  });
});

describe("a run of lone writes", () => {
  const entries = buildEntries(1, 100, 1, 1000);

  async function writeAll(isAlone: boolean): Promise<{ wal: Wal; directory: string; blocked: number }> {
    stopClock();
    const blocking = vi.spyOn(SegmentFile.prototype, "writeBlocking");
    const directory = newFolder();
    const wal = await createWal(buildWalOptions(directory, { segmentBytes: 80_000 }), METADATA);
    for (const entry of entries) await wal.append([save([entry], entry.index - 1)], true, isAlone);
    return { wal, directory, blocked: blocking.mock.calls.length };
  }

  test.each([true, false])(
    "blocks only if the writer is alone (%s), and stores the same entries",
    async (isAlone) => {
      const { wal, directory, blocked } = await writeAll(isAlone);
      await wal.close();
      expect(blocked > 0).toBe(isAlone);
      expect((await reopenAndRead(directory)).entries).toEqual(entries);
    },
  );

  test("stops the log if a blocking write fails", async () => {
    const { wal } = await writeAll(true);
    vi.spyOn(SegmentFile.prototype, "writeBlocking").mockImplementationOnce(() => {
      throw new Error("EIO");
    });
    for (const index of [101, 102])
      await expect(wal.append([save([buildEntry(index)], 100)], true, true)).rejects.toMatchObject({
        code: "wal_write",
      });
    await wal.close();
  });
});

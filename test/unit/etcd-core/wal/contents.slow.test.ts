import { writeFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { encodeMetadata } from "#etcd-api/proto/metadata.ts";
import { readContents, readMarks } from "#etcd-core/wal/contents.ts";
import { RecordEncoder } from "#etcd-core/wal/encoder.ts";
import type { SnapshotMark, WalWrite } from "#etcd-core/wal/interfaces.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { type Entry, EntryType } from "#raft/message.ts";
import {
  buildEntries,
  buildEntry,
  getSegmentPath,
  METADATA,
  readGoldenSegment,
  writeSingleSegment,
} from "./support/logs.ts";

const START = { index: 0, term: 0 };

/** Writes a WAL of one segment with these writes and snapshot marks, and returns its directory. */
function writeLog(writes: readonly (WalWrite | SnapshotMark)[]): string {
  const encoder = new RecordEncoder(0);
  encoder.writeHead(encodeMetadata(METADATA), undefined);
  encoder.writeMark({ ...START, confState: undefined });
  for (const write of writes) {
    if ("index" in write) encoder.writeMark(write);
    else {
      for (const entry of write.entries) encoder.writeEntry(entry);
      if (write.hardState !== undefined) encoder.writeState(write.hardState);
    }
  }
  return writeSingleSegment(encoder.take());
}

const save = (entries: readonly Entry[], term: number, commit: number): WalWrite => ({
  entries,
  hardState: { term, vote: 3n, commit },
});

describe("reading the WAL from a snapshot", () => {
  test.each(["3.4.23", "3.5.16"] as const)(
    "returns the later entries of a WAL written by etcd %s",
    (version) => {
      const directory = writeSingleSegment(readGoldenSegment(version));
      const whole = readContents(directory, START).contents;
      expect(whole.entries[0]).toMatchObject({ type: EntryType.confChange, index: 1, term: 1 });
      const marks = readMarks(directory);
      expect(marks.map(({ index, term }) => [index, term])).toEqual([
        [0, 0],
        [21, 2],
      ]);
      // etcd 3.5 records the membership in a snapshot mark, and 3.4 does not.
      expect(marks[1]?.confState?.voters).toEqual(version === "3.4.23" ? undefined : [whole.metadata.nodeId]);
      const later = readContents(directory, { index: 21, term: 2 }).contents;
      expect(later.entries).toEqual(whole.entries.slice(21));
      expect(later.hardState).toEqual(whole.hardState);
      expect(later.hardState.commit).toBe(later.entries.at(-1)?.index);
    },
  );

  test("a rewritten index replaces the earlier entry and all entries after it", () => {
    const directory = writeLog([
      save(buildEntries(1, 5), 1, 2),
      save(buildEntries(4, 6, 2), 2, 3),
      save([buildEntry(6, 3)], 3, 5),
    ]);
    const { contents } = readContents(directory, START);
    expect(contents.entries).toEqual([...buildEntries(1, 3), ...buildEntries(4, 5, 2), buildEntry(6, 3)]);
    expect(contents.hardState).toEqual({ term: 3, vote: 3n, commit: 5 });
    expect(contents.metadata).toEqual(METADATA);
  });

  test("entries superseded by a leader's snapshot do not reappear after it", () => {
    const replaced = [
      save(buildEntries(1, 9), 1, 2),
      { index: 5, term: 2, confState: undefined },
      save([], 3, 5),
    ];
    const snapshot = { index: 5, term: 2 };
    expect(readContents(writeLog(replaced), snapshot).contents.entries).toEqual([]);
    const directory = writeLog([...replaced, save([buildEntry(6, 3)], 3, 5)]);
    expect(readContents(directory, snapshot).contents.entries).toEqual([buildEntry(6, 3)]);
    // Without that snapshot, there is a gap between the entries before it and the entry after it.
    expect(() => readContents(directory, START)).toThrow(
      "it continues from the snapshot of index 5 and term 2, which is missing",
    );
  });

  test("small and large entries keep their data as the reader advances", () => {
    const entries = Array.from({ length: 300 }, (_, i) => buildEntry(i + 1, 1, (i * i * 37) % 20_000));
    entries.push(buildEntry(301, 1, 2_000_000));
    expect(readContents(writeLog([save(entries, 1, 1)]), START).contents.entries).toEqual(entries);
  });

  test("snapshot marks beyond the last commit index are ignored", () => {
    const encoder = new RecordEncoder(0);
    encoder.writeHead(encodeMetadata(METADATA), undefined);
    for (const index of [0, 10, 20, 30]) encoder.writeMark({ index, term: 1, confState: undefined });
    encoder.writeState({ term: 1, vote: 0n, commit: 20 });
    expect(readMarks(writeSingleSegment(encoder.take())).map(({ index }) => index)).toEqual([0, 10, 20]);
  });
});

describe("an inconsistent WAL is rejected", () => {
  const log = (): string => writeLog([save(buildEntries(1, 3), 1, 3)]);

  test.each<[string, () => unknown, string, string]>([
    ["no segments", () => readMarks("/nonexistent"), "wal_mismatch", "there are no segments"],
    [
      "no mark for the snapshot",
      () => readContents(log(), { index: 2, term: 1 }),
      "wal_mismatch",
      "(wal: snapshot not found)",
    ],
    [
      "a snapshot mark of another term",
      () => readContents(log(), { index: 0, term: 1 }),
      "wal_mismatch",
      "(wal: snapshot mismatch)",
    ],
    [
      "a gap in its entries",
      () => readContents(writeLog([save(buildEntries(2, 3), 1, 3)]), START),
      "wal_corrupt",
      "entry 2 follows entry 0 (wal: slice bounds out of range)",
    ],
    [
      "a decreasing entry term",
      () => readContents(writeLog([save(buildEntries(1, 3, 2), 2, 3), save([buildEntry(4)], 2, 3)]), START),
      "wal_corrupt",
      "entry 4 of term 1 follows one of term 2",
    ],
    [
      "a decreasing commit index",
      () => readContents(writeLog([save([], 2, 3), save([], 2, 2)]), START),
      "wal_corrupt",
      "the state goes back from term 2 and commit 3 to 2 and 2",
    ],
    [
      "another member's metadata",
      () => {
        const encoder = new RecordEncoder(0);
        encoder.writeHead(encodeMetadata(METADATA), undefined);
        encoder.writeHead(encodeMetadata({ ...METADATA, nodeId: 1n }), undefined);
        return readContents(writeSingleSegment(encoder.take()), START);
      },
      "wal_corrupt",
      "it belongs to a different member",
    ],
    [
      "no metadata",
      () => {
        const encoder = new RecordEncoder(0);
        encoder.writeMark({ ...START, confState: undefined });
        return readContents(writeSingleSegment(encoder.take()), START);
      },
      "wal_mismatch",
      "it has no member metadata",
    ],
  ])("if it has %s", (_, read, code, reason) => {
    expect(read).toThrow(EnvironmentError);
    expect(read).toThrow(expect.objectContaining({ code }) as Error);
    expect(read).toThrow(reason);
    expect(read).toThrow(
      "an empty data directory; only if the cluster has lost its quorum, restore a backup",
    );
  });
});

/**
 * A record's type is the only field that no checksum covers. Most flips in it are still detected, because the data is
 * not valid for the other type.
 */
test.each(["3.4.23", "3.5.16"] as const)(
  "a WAL from etcd %s with any one bit flipped is rejected or read unchanged",
  (version) => {
    const bytes = readGoldenSegment(version);
    const padded = new Uint8Array(bytes.length + 5000);
    padded.set(bytes);
    const before = readContents(writeSingleSegment(padded), START).contents;
    const marks = readMarks(writeSingleSegment(padded));
    // Reuse one file, because creating ten thousand files takes minutes on a busy disk.
    const directory = writeSingleSegment(padded);
    const path = getSegmentPath(directory, { sequence: 0, index: 0 });
    let rejected = 0;
    for (let at = 0; at < bytes.length; at += 1) {
      const bit = 1 << ((at * 5) % 8);
      const original = padded[at] ?? 0;
      padded[at] = original ^ bit;
      // Overwriting in place avoids the flush that follows a truncation.
      writeFileSync(path, padded, { flag: "r+" });
      padded[at] = original;
      try {
        expect([at, readContents(directory, START).contents]).toEqual([at, before]);
        expect([at, readMarks(directory)]).toEqual([at, marks]);
      } catch (error) {
        if (!(error instanceof EnvironmentError)) throw error;
        rejected += 1;
      }
    }
    expect(rejected).toBeGreaterThan(bytes.length * 0.3);
  },
);

import { writeFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { RecordEncoder } from "#etcd-core/wal/encoder.ts";
import { type LogEnd, listSegments, readRecords } from "#etcd-core/wal/log-reader.ts";
import { decodeMark, RecordType, type WalRecord } from "#etcd-core/wal/record.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { decodeEntry } from "#raft/codecs/raftpb.ts";
import { decodeHardState } from "#raft/codecs/state-codec.ts";
import { readGoldenSegment, temporaryFolder, writeSingleSegment } from "./support/logs.ts";

interface Read {
  readonly records: readonly WalRecord[];
  /** Undefined if the log was rejected. */
  readonly end: LogEnd | undefined;
  readonly refusal: string;
}

function read(directory: string): Read {
  const records: WalRecord[] = [];
  try {
    const reading = readRecords(directory, listSegments(directory));
    for (;;) {
      const step = reading.next();
      if (step.done === true) return { records, end: step.value, refusal: "" };
      const { type, crc, data } = step.value;
      records.push({ type, crc, data: data.slice() });
    }
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    return { records, end: undefined, refusal: error.message };
  }
}

const VERSIONS = ["3.4.23", "3.5.16"] as const;

describe.each(VERSIONS)("a WAL segment from etcd %s", (version) => {
  const bytes = readGoldenSegment(version);
  const { records, end } = read(writeSingleSegment(bytes));

  test("is read to its end", () => {
    expect(end).toMatchObject({ torn: false, offset: bytes.length, size: bytes.length });
    expect(records.slice(0, 3).map(({ type }) => type)).toEqual([
      RecordType.crc,
      RecordType.metadata,
      RecordType.snapshot,
    ]);
    const entries = records
      .filter(({ type }) => type === RecordType.entry)
      .map(({ data }) => decodeEntry(data));
    expect(entries.map(({ index }) => index)).toEqual(entries.map((_, i) => i + 1));
    expect(entries.length).toBeGreaterThan(30);
  });

  test("is encoded again byte for byte", () => {
    const encoder = new RecordEncoder(0);
    for (const { type, data } of records) {
      if (type === RecordType.metadata) encoder.writeHead(data, undefined);
      else if (type === RecordType.entry) encoder.writeEntry(decodeEntry(data));
      else if (type === RecordType.state) encoder.writeState(decodeHardState(data));
      else if (type === RecordType.snapshot) encoder.writeMark(decodeMark(data));
    }
    expect(Buffer.from(encoder.take()).toString("hex")).toBe(Buffer.from(bytes).toString("hex"));
  });

  test("reads the same with preallocated zeros after it", () => {
    const padded = new Uint8Array(bytes.length + 5000);
    padded.set(bytes);
    const again = read(writeSingleSegment(padded));
    expect(again.records).toEqual(records);
    expect(again.end).toMatchObject({ torn: false, offset: bytes.length, size: padded.length });
  });

  test("is read up to the last whole record if it is truncated anywhere", async () => {
    await fc.assert(
      fc.property(fc.nat(bytes.length - 1), (length) => {
        const cut = read(writeSingleSegment(bytes.subarray(0, length)));
        expect(cut.refusal).toBe("");
        expect(cut.records).toEqual(records.slice(0, cut.records.length));
        expect(cut.end?.torn).toBe(cut.end?.offset !== length);
      }),
      { numRuns: 300 },
    );
  });
});

describe("several segments", () => {
  test("a torn record is rejected if another segment follows", () => {
    const directory = temporaryFolder();
    const bytes = readGoldenSegment("3.5.16");
    writeFileSync(`${directory}/0000000000000000-0000000000000000.wal`, bytes.subarray(0, 4000));
    writeFileSync(`${directory}/0000000000000001-0000000000000020.wal`, bytes);
    expect(read(directory).refusal).toMatch(/it ends within a record, and another segment follows/);
  });
});

test("a missing WAL directory has no segments", () => {
  expect(listSegments("/nonexistent/wal")).toEqual([]);
});

/**
 * Reads the records of all segments and verifies the checksum chain, for start-up and `quorate ctl wal dump`.
 * Source: etcd `decoder.go`, `wal.go` (ReadAll).
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { crc32c } from "@node-rs/crc32";
import { toPaddedHex } from "#lib/bytes/padded-hex.ts";
import { getErrorCode, RefusedError } from "#lib/errors.ts";
import { decodeRecord, RecordType, type WalRecord } from "./record.ts";
import { formatSegmentName, parseSegmentName, type SegmentName, sliceSegments } from "./segment-name.ts";
import { type Frame, SegmentReader } from "./segment-reader.ts";
import { walCorruptError, walMismatchError } from "./wal-error.ts";

export interface LocatedRecord extends WalRecord {
  readonly path: string;
  /** The file offset of the record's frame. */
  readonly offset: number;
}

/** The end of the readable part of a log. */
export interface LogEnd {
  readonly segment: SegmentName;
  readonly path: string;
  /** The offset after the last valid record of the last segment. */
  readonly offset: number;
  /** The size of the last segment in bytes. */
  readonly size: number;
  /** CRC-32C of all data so far. */
  readonly crc: number;
  /** True if the last write was cut off by a loss of power. */
  readonly torn: boolean;
}

/** Lists the segments in order. A missing folder has no segments. */
export function listSegments(directory: string): SegmentName[] {
  let names: string[];
  try {
    names = readdirSync(directory);
  } catch (error) {
    if (getErrorCode(error) === "ENOENT") return [];
    throw error;
  }
  return names
    .map(parseSegmentName)
    .filter((name) => name !== undefined)
    .toSorted((a, b) => a.sequence - b.sequence);
}

/** Selects the segments needed to read from `index`. @throws EnvironmentError wal_mismatch if one is missing. */
export function selectSegments(directory: string, index: number): readonly SegmentName[] {
  const segments = sliceSegments(listSegments(directory), index);
  if (segments === undefined)
    throw walMismatchError(directory, `there is no segment that could hold the entry at index ${index}`);
  for (const [i, segment] of segments.entries()) {
    const expected = (segments[0]?.sequence ?? 0) + i;
    if (segment.sequence !== expected)
      throw walMismatchError(
        directory,
        `segment ${expected} is missing before ${formatSegmentName(segment)}`,
      );
  }
  return segments;
}

/**
 * Yields the records of consecutive segments. A record's data is valid until the next record is read.
 * @throws EnvironmentError wal_corrupt
 */
export function* readRecords(
  directory: string,
  segments: readonly SegmentName[],
): Generator<LocatedRecord, LogEnd, void> {
  let crc = 0;
  for (const [i, segment] of segments.entries()) {
    const isLast = i === segments.length - 1;
    const reader = new SegmentReader(join(directory, formatSegmentName(segment)));
    let torn = false;
    try {
      for (;;) {
        const frame = reader.next();
        if (frame === undefined) break;
        const record = frame === "torn" ? undefined : verifyRecord(reader, frame, crc);
        if (frame === "torn" || record === undefined) {
          if (!isLast)
            throw walCorruptError(
              reader.path,
              reader.offset,
              "it ends within a record, and another segment follows",
            );
          torn = true;
          break;
        }
        crc = record.crc;
        reader.accept(frame);
        yield { ...record, path: reader.path, offset: frame.offset };
      }
    } finally {
      reader.close();
    }
    if (isLast) return { segment, path: reader.path, offset: reader.offset, size: reader.size, crc, torn };
  }
  throw walMismatchError(directory, "there are no segments");
}

/** Decodes a frame and verifies that its checksum continues `crc`. Returns undefined for a torn frame. */
function verifyRecord(reader: SegmentReader, frame: Frame, crc: number): WalRecord | undefined {
  const throwUnlessTorn = (what: string, options?: ErrorOptions): undefined => {
    if (!reader.isTorn(frame)) throw walCorruptError(reader.path, frame.offset, what, options);
  };
  const { recordBytes, padBytes } = frame.head;
  if (frame.body.length < recordBytes + padBytes)
    return throwUnlessTorn("a record extends past the end of the file");
  let record: WalRecord;
  try {
    record = decodeRecord(frame.body.subarray(0, recordBytes));
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    return throwUnlessTorn(error.message, { cause: error });
  }
  // A segment's first record carries the running checksum. A reader that starts at that segment has no checksum of its
  // own yet, so it accepts the record's.
  const expected = record.type === RecordType.crc ? crc : crc32c(record.data, crc);
  if (record.crc === expected || (record.type === RecordType.crc && crc === 0)) return record;
  return throwUnlessTorn(
    `the checksum is ${toPaddedHex(record.crc, 8)} and should be ${toPaddedHex(expected, 8)}`,
  );
}

/** Reads the contents of the log after a snapshot. Source: etcd `wal.go` (ReadAll, ValidSnapshotEntries). */

import { decodeMetadata, type Metadata } from "#etcd-api/proto/metadata.ts";
import { Slab } from "#etcd-api/proto/slab.ts";
import { RefusedError } from "#lib/errors.ts";
import { decodeEntry } from "#raft/codecs/raftpb.ts";
import { decodeHardState } from "#raft/codecs/state-codec.ts";
import { EMPTY_HARD_STATE, type Entry, type HardState } from "#raft/message.ts";
import type { SnapshotMark, WalContents } from "./interfaces.ts";
import { type LocatedRecord, type LogEnd, listSegments, readRecords, selectSegments } from "./log-reader.ts";
import { decodeMark, RecordType } from "./record.ts";
import { walCorruptError, walMismatchError } from "./wal-error.ts";

/** The position of the loaded snapshot, or index 0 and term 0. */
export type WalStart = Pick<SnapshotMark, "index" | "term">;

export interface ReadLog {
  readonly contents: WalContents;
  readonly end: LogEnd;
}

/** Reads everything after `start`. @throws EnvironmentError wal_corrupt, wal_mismatch */
export function readContents(directory: string, start: WalStart): ReadLog {
  const records = readRecords(directory, selectSegments(directory, start.index));
  // Entries are copied out of the reader's window into shared buffers. They are later released in order, so the sharing
  // keeps little extra memory alive.
  const slab = new Slab();
  const entries: Entry[] = [];
  let metadata: Metadata | undefined;
  let hardState: HardState = EMPTY_HARD_STATE;
  let found = false;
  const later: SnapshotMark[] = [];
  let step = records.next();
  for (; step.done !== true; step = records.next()) {
    const record = step.value;
    switch (record.type) {
      case RecordType.metadata:
        metadata = checkSameMetadata(metadata, decodeRecordData(record, decodeMetadata), record);
        break;
      case RecordType.entry: {
        const entry = decodeRecordData(record, decodeEntry);
        // Terms never decrease along a log, so an entry of an earlier term was superseded by a leader's snapshot.
        if (entry.index > start.index && entry.term >= start.term)
          appendEntry(entries, start.index, { ...entry, data: slab.copy(entry.data) }, record);
        break;
      }
      case RecordType.state:
        hardState = decodeNextState(hardState, record);
        break;
      case RecordType.snapshot: {
        const mark = decodeRecordData(record, decodeMark);
        if (mark.index > start.index) later.push(mark);
        if (mark.index !== start.index) break;
        if (mark.term !== start.term)
          throw walMismatchError(
            directory,
            `the snapshot of index ${start.index} has term ${start.term}, but the log records term ${mark.term} (wal: snapshot mismatch)`,
          );
        found = true;
        break;
      }
      case RecordType.crc:
        break;
      default:
        record.type satisfies never;
    }
  }
  if (!found)
    throw walMismatchError(
      directory,
      `it does not record the snapshot of index ${start.index} and term ${start.term} (wal: snapshot not found)`,
    );
  if (metadata === undefined) throw walMismatchError(directory, "it has no member metadata");
  const isInLog = ({ index, term }: SnapshotMark): boolean => entries[index - start.index - 1]?.term === term;
  const gap = later.find((mark) => mark.index <= hardState.commit && !isInLog(mark));
  if (gap !== undefined)
    throw walMismatchError(
      directory,
      `it continues from the snapshot of index ${gap.index} and term ${gap.term}, which is missing or unreadable`,
    );
  return { contents: { metadata, hardState, entries }, end: step.value };
}

/** Appends an entry, replacing all entries at its index and after it. */
function appendEntry(entries: Entry[], startIndex: number, entry: Entry, record: LocatedRecord): void {
  const position = entry.index - startIndex - 1;
  if (position > entries.length)
    throw walCorruptError(
      record.path,
      record.offset,
      `entry ${entry.index} follows entry ${startIndex + entries.length} (wal: slice bounds out of range)`,
    );
  const termBefore = entries[position - 1]?.term ?? 1;
  if (entry.term < termBefore)
    throw walCorruptError(
      record.path,
      record.offset,
      `entry ${entry.index} of term ${entry.term} follows one of term ${termBefore}`,
    );
  entries.length = position;
  entries.push(entry);
}

/**
 * Decodes a hard state, and checks that its term and commit index do not decrease. The checksum does not cover a
 * record's type, and an entry without data also decodes as a hard state. This check catches most records whose type was
 * damaged.
 */
export function decodeNextState(before: HardState, record: LocatedRecord): HardState {
  const now = decodeRecordData(record, decodeHardState);
  if (now.term < before.term || now.commit < before.commit)
    throw walCorruptError(
      record.path,
      record.offset,
      `the state goes back from term ${before.term} and commit ${before.commit} to ${now.term} and ${now.commit}`,
    );
  return now;
}

function checkSameMetadata(before: Metadata | undefined, now: Metadata, record: LocatedRecord): Metadata {
  if (before !== undefined && (before.nodeId !== now.nodeId || before.clusterId !== now.clusterId))
    throw walCorruptError(
      record.path,
      record.offset,
      "it belongs to a different member than the previous segment",
    );
  return now;
}

/** Decodes a record's data. The checksum was valid, so a failure means that malformed data was written. */
export function decodeRecordData<T>(record: LocatedRecord, decode: (data: Uint8Array) => T): T {
  try {
    return decode(record.data);
  } catch (error) {
    if (error instanceof RefusedError)
      throw walCorruptError(record.path, record.offset, error.message, { cause: error });
    throw error;
  }
}

/** Implements `readValidMarks`. @throws EnvironmentError wal_corrupt, wal_mismatch */
export function readMarks(directory: string): SnapshotMark[] {
  const first = listSegments(directory)[0];
  if (first === undefined) throw walMismatchError(directory, "there are no segments");
  const marks: SnapshotMark[] = [];
  let state = EMPTY_HARD_STATE;
  for (const record of readRecords(directory, selectSegments(directory, first.index))) {
    if (record.type === RecordType.snapshot) marks.push(decodeRecordData(record, decodeMark));
    else if (record.type === RecordType.state) state = decodeNextState(state, record);
  }
  return marks.filter(({ index }) => index <= state.commit);
}

/** Reads the member's and the cluster's ID, also while the log is in use. @throws EnvironmentError wal_corrupt, wal_mismatch */
export function readMetadata(directory: string): Metadata {
  for (const record of readRecords(directory, listSegments(directory).slice(-1)))
    if (record.type === RecordType.metadata) return decodeRecordData(record, decodeMetadata);
  throw walMismatchError(directory, "the last segment has no metadata");
}

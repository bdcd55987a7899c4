/**
 * Reads a member's log without holding its entries in memory. It changes no file, so it skips a torn tail instead of
 * repairing it.
 */

import type { LogPosition } from "#etcd-api/peers/log-position.ts";
import { decodeEntry } from "#raft/codecs/raftpb.ts";
import { EMPTY_HARD_STATE, type Entry } from "#raft/message.ts";
import { decodeNextState, decodeRecordData } from "./contents.ts";
import { type LocatedRecord, listSegments, readRecords, selectSegments } from "./log-reader.ts";
import { decodeMark, RecordType } from "./record.ts";
import { walMismatchError, walOpenError } from "./wal-error.ts";

/** A run of consecutive entries of one term that were never overwritten. `path` and `offset` locate its first entry. */
interface Run extends Pick<LocatedRecord, "path" | "offset"> {
  readonly term: number;
  readonly first: number;
  last: number;
}

/** The constructor and all methods may throw EnvironmentError wal_corrupt, wal_mismatch or wal_open. */
export class StoredLog {
  /** The snapshots that a member could start from, the newest first. */
  readonly marks: readonly LogPosition[];
  /** Whether the log has neither a term nor a snapshot. Any entries are then the torn half of its first write. */
  readonly isUnused: boolean;
  readonly #directory: string;
  readonly #runs: Run[] = [];

  /** Verifies the checksums of the whole log. */
  constructor(directory: string) {
    this.#directory = directory;
    const marks: LogPosition[] = [];
    let state = EMPTY_HARD_STATE;
    for (const record of this.#readRecords(undefined)) {
      if (record.type === RecordType.entry) this.#add(decodeRecordData(record, decodeEntry), record);
      else if (record.type === RecordType.snapshot) marks.push(decodeRecordData(record, decodeMark));
      else if (record.type === RecordType.state) state = decodeNextState(state, record);
    }
    this.isUnused = state.term === 0 && marks.every(({ index }) => index === 0);
    this.marks = marks.filter(({ index }) => index <= state.commit).toSorted((a, b) => b.index - a.index);
  }

  /** Returns the last entry, committed or not, and checks that none is missing between the snapshot and it. */
  findEnd(snapshot: LogPosition): LogPosition {
    let end = { term: snapshot.term, index: snapshot.index };
    for (const { term, first, last } of this.#runs) {
      // Terms never decrease along a log, so a leader's snapshot has superseded the entries of earlier terms.
      if (last <= snapshot.index || term < snapshot.term) continue;
      if (first > end.index + 1)
        throw walMismatchError(this.#directory, `entry ${first} follows entry ${end.index}`);
      end = { term, index: last };
    }
    return end;
  }

  /** Yields the entries above the index `after`, up to `last`. An entry's data is valid until the next one is read. */
  *readEntries(after: number, last: number): Generator<Entry> {
    if (after >= last) return;
    const runs = this.#runs.filter((run) => run.last > after).values();
    let run = runs.next().value;
    let next = after + 1;
    for (const record of this.#readRecords(next)) {
      if (run === undefined) break;
      const isBefore = record.path === run.path ? record.offset < run.offset : record.path < run.path;
      if (isBefore || record.type !== RecordType.entry) continue;
      const entry = decodeRecordData(record, decodeEntry);
      if (entry.index !== next) continue;
      yield entry;
      if (next === last) return;
      if (next === run.last) run = runs.next().value;
      next += 1;
    }
    throw walMismatchError(this.#directory, `entry ${next} is missing`);
  }

  /** Adds an entry to the runs. It replaces all entries at its index and after it. */
  #add({ index, term }: Entry, { path, offset }: LocatedRecord): void {
    const runs = this.#runs;
    const current = runs.at(-1);
    if (current?.term === term && current.last + 1 === index) {
      current.last = index;
      return;
    }
    runs.length = runs.findLastIndex(({ first }) => first < index) + 1;
    const before = runs.at(-1);
    if (before !== undefined) before.last = Math.min(before.last, index - 1);
    runs.push({ term, first: index, last: index, path, offset });
  }

  /**
   * Reads the records from the segment that holds the entry `index`, or from the start of the log if that is undefined.
   */
  *#readRecords(index: number | undefined): Generator<LocatedRecord> {
    const directory = this.#directory;
    try {
      const oldest = listSegments(directory)[0]?.index ?? 0;
      yield* readRecords(directory, selectSegments(directory, Math.max(oldest, index ?? 0)));
    } catch (error) {
      throw walOpenError(directory, error);
    }
  }
}

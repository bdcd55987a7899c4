/**
 * The SQLite file of a backend: one table for revisions and one for the items of the small buckets.
 *
 * Revisions get row numbers in insertion order, and an index maps main and sub to the row. With a million values of 290
 * bytes, a put takes 1.6 µs, a random read 7 µs and a scan 1.5 µs a row. With main and sub as the primary key,
 * reading a 64 KiB value took 240 µs instead of 28. Larger pages made reads slower and nothing faster.
 */
import { closeSync, openSync } from "node:fs";
import Database from "better-sqlite3";
import { assert, must } from "#lib/assert.ts";
import { toPlainBytes } from "#lib/bytes/bytes.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { EnvironmentError } from "#lib/errors.ts";
import {
  type BackendBucket,
  type BucketEntry,
  type RevisionId,
  type SizedRevision,
  SQLITE_FORMAT,
  type StoredRevision,
  type ValueLifetime,
} from "../backend.ts";
import type { BackendContents, RevisionSize } from "../contents.ts";
import { damagedBackendError, wrapSqliteError } from "./sqlite-failure.ts";

export const PAGE_BYTES = 4096;

/** "quor", stored in the file header. */
export const APPLICATION_ID = 0x7175_6f72;

/** A member rejects a received file unless its schema has exactly this text. A change needs a new `SQLITE_FORMAT`. */
const SCHEMA = `
  CREATE TABLE revision (
    number INTEGER PRIMARY KEY,
    main INTEGER NOT NULL,
    sub INTEGER NOT NULL,
    tombstone INTEGER NOT NULL,
    value BLOB NOT NULL
  ) STRICT;
  CREATE UNIQUE INDEX revision_by_id ON revision (main, sub);
  CREATE TABLE item (
    bucket TEXT NOT NULL,
    key BLOB NOT NULL,
    value BLOB NOT NULL,
    PRIMARY KEY (bucket, key)
  ) STRICT, WITHOUT ROWID;
`;

/**
 * The page cache of each connection, which holds the upper tree levels. Mapping the file would cut an uncached read
 * from 7 µs to 5, but the scan at start-up would make the whole file resident.
 */
const CACHE_KIB = 4 * 1024;
/** SQLite truncates its log to this size after a large transaction. */
const LOG_BYTES_KEPT = 64 * 1024 * 1024;

/** Scans read the table in slices of at most this many rows. */
const SLICE_ROWS_MAX = 512;
/**
 * The number of rows is chosen for slices of this size. For larger blobs, the allocator asks the kernel for fresh pages
 * each time, which doubles the time to read them.
 */
const SLICE_BYTES = 120 * 1024;
/** When the values suddenly grow, a slice ends before it exceeds this size, unless it has a single row. */
const SLICE_BYTES_MAX = 4 * SLICE_BYTES;

/**
 * Aggregates a slice into one row, with the numbers as text and the values as one blob, because returning each row
 * takes several times as long, mostly for allocations. Casting a blob to text and back preserves its bytes in a UTF-8
 * database. The slice is a range of row numbers, because a subquery with `LIMIT` would copy every row.
 */
const ROWS = `FROM revision WHERE number >= :from AND number <= coalesce(
  (SELECT number FROM revision WHERE number >= :from ORDER BY number LIMIT 1 OFFSET :rows - 1),
  (SELECT max(number) FROM revision))`;
const NUMBERS =
  "max(number), group_concat(main), group_concat(sub * 2 + tombstone), group_concat(length(value))";
/** Long values are left out, because the size of the blob must be limited before the lengths are known. */
const SHORT_VALUES = "CAST(group_concat(iif(length(value) <= :shortBytes, value), '') AS BLOB)";

/**
 * The values of some revisions, as one blob. They are given as a JSON object `{"main":sub}` whose names may repeat,
 * because SQLite would parse each nested list again. `CROSS JOIN` keeps their order.
 */
const LISTED_VALUES = `SELECT CAST(group_concat(revision.value, '') AS BLOB) FROM json_each(?) AS listed
  CROSS JOIN revision ON main = CAST(listed.key AS INTEGER) AND sub = listed.atom`;

export interface Slice {
  readonly revisions: readonly StoredRevision[];
  /** The row number at which the next slice starts. */
  readonly next: number;
  /** The memory of all values, which nothing else uses. */
  readonly buffers: readonly ArrayBuffer[];
}

const EMPTY_SLICE: Slice = { revisions: [], next: Number.MAX_SAFE_INTEGER, buffers: [] };

interface Rows {
  readonly from: number;
  readonly rows: number;
}

type NoRows = readonly [last: null];
type Numbers = readonly [last: number, mains: string, marks: string, lengths: string];
type NumbersAndValues = readonly [...Numbers, shortValues: Buffer<ArrayBuffer> | null];

/** Owner only, as in etcd, because the file holds credentials and private data. SQLite's log inherits the mode. */
const MODE = 0o600;

/** Creates a zero-length file for SQLite to fill. @throws a system error if the file exists. */
export function createEmpty(path: string): void {
  closeSync(openSync(path, "wx", MODE));
}

/** Creates an empty database, which is not durable until `syncPath`. @throws EnvironmentError */
export function createFile(path: string): void {
  withSqliteErrors(path, () => {
    createEmpty(path);
    const db = new Database(path);
    try {
      initializeFile(db);
    } finally {
      db.close();
    }
  });
}

/** Gives an empty database its header and schema. */
export function initializeFile(db: Database.Database): void {
  db.pragma(`page_size = ${PAGE_BYTES}`);
  configureLoader(db);
  db.pragma(`application_id = ${APPLICATION_ID}`);
  db.pragma(`user_version = ${SQLITE_FORMAT}`);
  db.exec(SCHEMA);
}

/** @throws EnvironmentError backend_damaged, backend_newer … */
export function openFile(path: string, mode: "read" | "write"): Database.Database {
  return withSqliteErrors(path, () => {
    const db = new Database(path, { readonly: mode === "read", fileMustExist: true });
    try {
      checkFormat(db, path);
      db.pragma(`cache_size = -${CACHE_KIB}`);
      db.pragma("temp_store = MEMORY");
      return db;
    } catch (error) {
      db.close();
      throw error;
    }
  });
}

/**
 * Configures the only writing connection. A commit goes to SQLite's log without a sync, and a checkpoint syncs the log
 * first. A power failure therefore loses only whole commits, newest first.
 */
export function configureWriter(db: Database.Database, unsafeNoFsync: boolean): void {
  // The switch changes a few bytes of the header. It must not use a journal file, because after a crash, nobody could
  // read the database until a writer had rolled that journal back.
  if (db.pragma("journal_mode", { simple: true }) !== "wal") db.pragma("journal_mode = MEMORY");
  db.pragma("journal_mode = WAL");
  db.pragma(`synchronous = ${unsafeNoFsync ? "OFF" : "NORMAL"}`);
  // The writer decides when to checkpoint.
  db.pragma("wal_autocheckpoint = 0");
  db.pragma(`journal_size_limit = ${LOG_BYTES_KEPT}`);
}

/** Configures a bulk load into a file that is not in use yet. Call `syncPath` afterwards. */
export function configureLoader(db: Database.Database): void {
  // better-sqlite3 runs SQLite in its defensive mode, which silently ignores OFF. New pages need no journal anyway.
  db.pragma("journal_mode = MEMORY");
  db.pragma("synchronous = OFF");
}

function checkFormat(db: Database.Database, path: string): void {
  const pragma = (name: string): number => Number(db.pragma(name, { simple: true }));
  if (pragma("application_id") !== APPLICATION_ID)
    throw damagedBackendError(path, "it is not a quorate database");
  if (pragma("user_version") !== SQLITE_FORMAT)
    throw new EnvironmentError(
      "newer_database",
      `v3 database ${path}: it has format ${pragma("user_version")}, but this version supports format ${SQLITE_FORMAT}`,
      { advice: "upgrade quorate" },
    );
}

/** Reads the committed contents of a file. */
export class FileContents implements BackendContents {
  readonly #path: string;
  readonly #beforeSlice: () => void;
  readonly #value: Database.Statement<[number, number], Buffer>;
  readonly #listedValues: Database.Statement<[string], Buffer | null>;
  readonly #last: Database.Statement<[], RevisionId>;
  readonly #numberFrom: Database.Statement<[number, number], number>;
  readonly #rows: Database.Statement<[Rows & { readonly shortBytes: number }], NumbersAndValues | NoRows>;
  readonly #sizes: Database.Statement<[Rows], Numbers | NoRows>;
  /**
   * The row limit for the next slice: the number of rows that would have filled the previous slice, but at most twice
   * as many as that slice had.
   */
  #sliceRows = SLICE_ROWS_MAX;
  readonly #item: Database.Statement<[string, Uint8Array], Buffer>;
  readonly #items: Database.Statement<[string], readonly [Buffer, Buffer]>;
  /** Runs all queries of a slice in one transaction, so that a concurrent delete cannot come between them. */
  readonly #slice: (number: number) => Slice;

  /** @param beforeSlice May throw to cancel a scan. */
  constructor(db: Database.Database, path: string, beforeSlice: () => void = () => {}) {
    this.#path = path;
    this.#beforeSlice = beforeSlice;
    this.#slice = db.transaction((number: number) => this.#readSlice(number));
    this.#value = db
      .prepare<[number, number], Buffer>("SELECT value FROM revision WHERE main = ? AND sub = ?")
      .pluck();
    this.#listedValues = db.prepare<[string], Buffer | null>(LISTED_VALUES).pluck();
    this.#last = db.prepare("SELECT main, sub FROM revision ORDER BY number DESC LIMIT 1");
    this.#numberFrom = db
      .prepare<[number, number], number>(
        "SELECT number FROM revision WHERE (main, sub) >= (?, ?) ORDER BY main, sub LIMIT 1",
      )
      .pluck();
    this.#rows = db.prepare(`SELECT ${NUMBERS}, ${SHORT_VALUES} ${ROWS}`);
    this.#rows.raw();
    this.#sizes = db.prepare<[Rows], Numbers | NoRows>(`SELECT ${NUMBERS} ${ROWS}`).raw();
    this.#item = db
      .prepare<[string, Uint8Array], Buffer>("SELECT value FROM item WHERE bucket = ? AND key = ?")
      .pluck();
    this.#items = db
      .prepare<[string], readonly [Buffer, Buffer]>(
        "SELECT key, value FROM item WHERE bucket = ? ORDER BY key",
      )
      .raw();
  }

  getRevision(main: number, sub: number): Uint8Array | undefined {
    return withSqliteErrors(this.#path, () => this.#value.get(main, sub));
  }

  /** Uses one query, because a query for each value spends most of its time on locks and allocations. */
  getRevisions(wanted: readonly SizedRevision[]): readonly (Uint8Array | undefined)[] {
    const listed = `{${wanted.map(({ main, sub }) => `"${main}":${sub}`).join()}}`;
    // A single value may be large, and is not worth a copy.
    const all = wanted.length > 1 ? withSqliteErrors(this.#path, () => this.#listedValues.get(listed)) : null;
    // If a row is missing, this finds out which.
    if (all?.length !== wanted.reduce((sum, { bytes }) => sum + bytes, 0))
      return wanted.map(({ main, sub }) => this.getRevision(main, sub));
    const values = new JoinedValues(all);
    return wanted.map(({ bytes }) => values.take(bytes));
  }

  readLastRevision(): RevisionId | undefined {
    return withSqliteErrors(this.#path, () => this.#last.get());
  }

  /** Returns one slice that starts at `from`. It is empty at the end of the table. */
  readSliceFrom(from: RevisionId): Slice {
    return withSqliteErrors(this.#path, () => {
      const first = this.#numberFrom.get(from.main, from.sub);
      return first === undefined ? EMPTY_SLICE : this.#slice(first);
    });
  }

  *revisions(fromMain = 0, lifetime: ValueLifetime = "owned"): Generator<StoredRevision> {
    const first = withSqliteErrors(this.#path, () => this.#numberFrom.get(fromMain, 0));
    for (let next = first ?? Number.MAX_SAFE_INTEGER; ;) {
      const from = next;
      this.#beforeSlice();
      const slice = withSqliteErrors(this.#path, () => this.#slice(from));
      if (slice.revisions.length === 0) return;
      yield* slice.revisions;
      if (lifetime === "borrowed") freeSlice(slice);
      next = slice.next;
    }
  }

  *revisionSizes(): Generator<RevisionSize> {
    for (let next = 0; ;) {
      this.#beforeSlice();
      const from = next;
      const row = withSqliteErrors(this.#path, () => this.#sizes.get({ from, rows: SLICE_ROWS_MAX }));
      if (row === undefined || row[0] === null) return;
      const columns = parseColumns(row);
      for (let at = 0; at < columns.lengths.length; at += 1) yield getSize(columns, at);
      next = row[0] + 1;
    }
  }

  get(bucket: BackendBucket, key: Uint8Array): Uint8Array | undefined {
    return withSqliteErrors(this.#path, () => this.#item.get(bucket, key));
  }

  entries(bucket: BackendBucket): readonly BucketEntry[] {
    return withSqliteErrors(this.#path, () =>
      this.#items.all(bucket).map(([key, value]) => [decodeLatin1(key), value] as const),
    );
  }

  #readSlice(from: number): Slice {
    const shortBytes = Math.floor(SLICE_BYTES_MAX / this.#sliceRows);
    const row = this.#rows.get({ from, rows: this.#sliceRows, shortBytes });
    if (row === undefined || row[0] === null) return EMPTY_SLICE;
    const columns = parseColumns(row);
    const joined = row[4] ?? Buffer.alloc(0);
    const shortValues = new JoinedValues(joined);
    const buffers = [joined.buffer];
    const revisions: StoredRevision[] = [];
    let next = row[0] + 1;
    let bytes = 0;
    for (let at = 0; at < columns.lengths.length; at += 1) {
      const { main, sub, isTombstone, valueBytes } = getSize(columns, at);
      if (at > 0 && bytes + valueBytes > SLICE_BYTES_MAX) {
        next = must(this.#numberFrom.get(main, sub), () => `the revision ${main}/${sub} is not indexed`);
        break;
      }
      bytes += valueBytes;
      const value = valueBytes <= shortBytes ? shortValues.take(valueBytes) : this.#readLong(main, sub);
      if (valueBytes > shortBytes) buffers.push(value.buffer as ArrayBuffer);
      revisions.push({ main, sub, isTombstone, value });
    }
    const isCut = revisions.length < columns.lengths.length;
    assert(
      isCut || shortValues.isAtEnd,
      () => `the values from ${this.#path} do not have their stated lengths`,
    );
    const fittingRows = Math.floor((revisions.length * SLICE_BYTES) / Math.max(bytes, 1));
    this.#sliceRows = Math.max(1, Math.min(fittingRows, revisions.length * 2, SLICE_ROWS_MAX));
    return { revisions, next, buffers };
  }

  #readLong(main: number, sub: number): Uint8Array {
    return toPlainBytes(must(this.#value.get(main, sub), () => `the revision ${main}/${sub} is not indexed`));
  }
}

/**
 * Frees the values of a slice. The garbage collector would let dozens of slices pile up, and each new one would need
 * fresh pages from the kernel.
 */
export function freeSlice({ buffers }: Slice): void {
  for (const buffer of buffers) buffer.transfer(0);
}

/** Splits a blob into plain views, which take a fraction of the time of a Buffer's `subarray`. */
class JoinedValues {
  readonly #buffer: ArrayBufferLike;
  readonly #end: number;
  #at: number;

  constructor({ buffer, byteOffset, length }: Uint8Array) {
    this.#buffer = buffer;
    this.#at = byteOffset;
    this.#end = byteOffset + length;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#end;
  }

  take(length: number): Uint8Array {
    this.#at += length;
    return new Uint8Array(this.#buffer, this.#at - length, length);
  }
}

/** Opens the file for the duration of `read`, which must be synchronous. Throws the same errors as `openFile`. */
export function readSqlite<T>(path: string, read: (contents: FileContents) => T): T {
  const db = openFile(path, "read");
  try {
    return read(new FileContents(db, path));
  } finally {
    db.close();
  }
}

type Columns = Readonly<Record<"mains" | "marks" | "lengths", readonly number[]>>;

function parseColumns([, mains, marks, lengths]: Numbers | NumbersAndValues): Columns {
  return { mains: parseNumbers(mains), marks: parseNumbers(marks), lengths: parseNumbers(lengths) };
}

function getSize({ mains, marks, lengths }: Columns, at: number): RevisionSize {
  const mark = marks[at] ?? 0;
  return {
    main: mains[at] ?? 0,
    sub: Math.floor(mark / 2),
    isTombstone: mark % 2 === 1,
    valueBytes: lengths[at] ?? 0,
  };
}

/** Parses a comma-separated list. Unlike `split`, the JSON parser does not create a string for each number. */
const parseNumbers = (list: string): number[] => JSON.parse(`[${list}]`) as number[];

/** Turns SQLite and file system errors into EnvironmentErrors. */
export function withSqliteErrors<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw wrapSqliteError(path, error);
  }
}

/** Loads SQLite's native addon, which the library would otherwise load with the first database. */
export function loadSqlite(): void {
  new Database(":memory:").close();
}

/**
 * The SQLite file of a backend: one table of revisions, one of the items of small buckets.
 *
 * A revision is a row with a number of its own, in the order in which they were put, which is their order; an index leads
 * from main and sub to it. Measured with a million values of 290 bytes: 1.6 µs a put, 5.4 µs a read in no order, 1.5 µs a
 * row of a scan. Without row numbers (main and sub as primary key) values of 64 KiB took 240 µs to read instead of 28.
 * Larger pages made reads slower and nothing faster.
 */
import { closeSync, openSync } from "node:fs";
import Database from "better-sqlite3";
import { assert, must } from "../../../lib/assert.ts";
import { latin1Of } from "../../../lib/latin1.ts";
import type { Bucket, BucketEntry, RevisionId, StoredRevision } from "./backend.ts";
import type { Contents, RevisionSize } from "./contents.ts";
import { damaged, sqliteFailure } from "./sqlite-failure.ts";

export const PAGE_BYTES = 4096;

/** "quor", in the head of the file. */
const APPLICATION_ID = 0x7175_6f72;
const FORMAT = 1;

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

/** Of the file that a reader may see as memory: reads in no order take 5 µs instead of 7. The system may take it back. */
const MAPPED_BYTES = 256 * 1024 * 1024;
/** Of pages, for each connection: the upper levels of the trees, and what one transaction changes. */
const CACHE_KIB = 16 * 1024;
/** What the log of the file is cut back to after an outsized transaction. */
const LOG_BYTES_KEPT = 64 * 1024 * 1024;

/** Rows that are read in one go. */
const SLICE_ROWS_MAX = 1000;
/** Unless one row has more. */
const SLICE_BYTES_MAX = 1024 * 1024;

/**
 * Rows as one: their numbers as text, their values as one block of bytes. So a million revisions take 0.6 s; row by row it
 * was 1.6 s, and 2.5 s with an iterator, most of it in making an array and a buffer for each. A blob taken for text and
 * back keeps all its bytes: the database is in UTF-8, as both are.
 */
const ROWS = "(SELECT * FROM revision WHERE number >= ? ORDER BY number LIMIT ?)";
const NUMBERS =
  "max(number), group_concat(main), group_concat(sub * 2 + tombstone), group_concat(length(value))";
const VALUES = "CAST(group_concat(value, '') AS BLOB)";

interface Slice {
  readonly revisions: readonly StoredRevision[];
  /** Number to go on with. */
  readonly next: number;
}

type NoRows = readonly [last: null];
type Numbers = readonly [last: number, mains: string, marks: string, lengths: string];

/** Owner only, as etcd's: it holds users, and what others may not read. SQLite's companions of a file have its mode. */
const MODE = 0o600;

/** A file without a byte, for SQLite to fill. @throws the system's error where it is there. */
export function createEmpty(path: string): void {
  closeSync(openSync(path, "wx", MODE));
}

/** Makes a file with nothing in it, durable when `syncPath` has made it so. @throws EnvironmentError */
export function createFile(path: string): void {
  attempt(path, () => {
    createEmpty(path);
    const db = new Database(path);
    try {
      db.pragma(`page_size = ${PAGE_BYTES}`);
      configureLoader(db);
      db.pragma(`application_id = ${APPLICATION_ID}`);
      db.pragma(`user_version = ${FORMAT}`);
      db.exec(SCHEMA);
    } finally {
      db.close();
    }
  });
}

/** @throws EnvironmentError backend_damaged, backend_newer … */
export function openFile(path: string, mode: "read" | "write"): Database.Database {
  return attempt(path, () => {
    const db = new Database(path, { readonly: mode === "read", fileMustExist: true });
    try {
      checkFormat(db, path);
      db.pragma(`cache_size = -${CACHE_KIB}`);
      db.pragma("temp_store = MEMORY");
      if (mode === "read") db.pragma(`mmap_size = ${MAPPED_BYTES}`);
      return db;
    } catch (error) {
      db.close();
      throw error;
    }
  });
}

/**
 * For the one connection that writes. A commit is in the log of the file, but not on the disk; moving the log into the
 * file makes it durable first. So a loss of power takes away whole commits, the newest first.
 */
export function configureWriter(db: Database.Database, unsafeNoFsync: boolean): void {
  db.pragma("journal_mode = WAL");
  db.pragma(`synchronous = ${unsafeNoFsync ? "OFF" : "NORMAL"}`);
  // Whoever writes says when.
  db.pragma("wal_autocheckpoint = 0");
  db.pragma(`journal_size_limit = ${LOG_BYTES_KEPT}`);
}

/** For a file that nobody has yet, and that counts only when all of it is written: `syncPath` makes it durable. */
export function configureLoader(db: Database.Database): void {
  db.pragma("journal_mode = OFF");
  db.pragma("synchronous = OFF");
}

function checkFormat(db: Database.Database, path: string): void {
  const pragma = (name: string): number => Number(db.pragma(name, { simple: true }));
  if (pragma("application_id") !== APPLICATION_ID) throw damaged(path, "it is not one of quorate's");
  if (pragma("user_version") !== FORMAT)
    throw damaged(
      path,
      `it is of format ${pragma("user_version")}, this quorate knows ${FORMAT}: use a newer one`,
    );
}

/** What is committed in a file. */
export class FileContents implements Contents {
  readonly #path: string;
  readonly #beforeSlice: () => void;
  readonly #value: Database.Statement<[number, number], Buffer>;
  readonly #last: Database.Statement<[], RevisionId>;
  readonly #numberFrom: Database.Statement<[number, number], number>;
  readonly #values: Database.Statement<[number, number], Buffer>;
  readonly #sizes: Database.Statement<[number, number], Numbers | NoRows>;
  /** Looked at last; the next time it may be twice as many. */
  #sliceRows = SLICE_ROWS_MAX;
  readonly #item: Database.Statement<[string, Uint8Array], Buffer>;
  readonly #items: Database.Statement<[string], readonly [Buffer, Buffer]>;
  /** Both of its looks in one transaction: what is deleted meanwhile is seen by neither. */
  readonly #slice: (number: number) => Slice;

  /** @param beforeSlice May throw, where what reads on is wanted no more. */
  constructor(db: Database.Database, path: string, beforeSlice: () => void = () => {}) {
    this.#path = path;
    this.#beforeSlice = beforeSlice;
    this.#slice = db.transaction((number: number) => this.#readSlice(number));
    this.#value = db
      .prepare<[number, number], Buffer>("SELECT value FROM revision WHERE main = ? AND sub = ?")
      .pluck();
    this.#last = db.prepare("SELECT main, sub FROM revision ORDER BY number DESC LIMIT 1");
    this.#numberFrom = db
      .prepare<[number, number], number>(
        "SELECT number FROM revision WHERE (main, sub) >= (?, ?) ORDER BY main, sub LIMIT 1",
      )
      .pluck();
    this.#values = db.prepare<[number, number], Buffer>(`SELECT ${VALUES} FROM ${ROWS}`).pluck();
    this.#sizes = db.prepare<[number, number], Numbers | NoRows>(`SELECT ${NUMBERS} FROM ${ROWS}`).raw();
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
    return attempt(this.#path, () => this.#value.get(main, sub));
  }

  /** The newest; undefined: there is none. */
  last(): RevisionId | undefined {
    return attempt(this.#path, () => this.#last.get());
  }

  /** Those from `from` on, as many as are read in one go; none: there are no more. */
  slice(from: RevisionId): readonly StoredRevision[] {
    return attempt(this.#path, () => {
      const first = this.#numberFrom.get(from.main, from.sub);
      return first === undefined ? [] : this.#slice(first).revisions;
    });
  }

  *revisions(fromMain = 0): Generator<StoredRevision> {
    const first = attempt(this.#path, () => this.#numberFrom.get(fromMain, 0));
    for (let next = first ?? Number.MAX_SAFE_INTEGER; ; ) {
      const from = next;
      this.#beforeSlice();
      const slice = attempt(this.#path, () => this.#slice(from));
      if (slice.revisions.length === 0) return;
      yield* slice.revisions;
      next = slice.next;
    }
  }

  *revisionSizes(): Generator<RevisionSize> {
    for (let next = 0; ; ) {
      this.#beforeSlice();
      const from = next;
      const row = attempt(this.#path, () => this.#sizes.get(from, SLICE_ROWS_MAX));
      if (row === undefined || row[0] === null) return;
      yield* sizesIn(row);
      next = row[0] + 1;
    }
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    return attempt(this.#path, () => this.#item.get(bucket, key));
  }

  entries(bucket: Bucket): readonly BucketEntry[] {
    return attempt(this.#path, () =>
      this.#items.all(bucket).map(([key, value]) => [latin1Of(key), value] as const),
    );
  }

  #readSlice(number: number): Slice {
    const row = this.#sizes.get(number, this.#sliceRows);
    if (row === undefined || row[0] === null) return { revisions: [], next: number };
    const sizes = sizesIn(row);
    const rows = rowsWithin(sizes);
    const bytes = this.#values.get(number, rows) ?? Buffer.alloc(0);
    let at = 0;
    const revisions = sizes.slice(0, rows).map(({ main, sub, isTombstone, valueBytes }) => {
      at += valueBytes;
      return { main, sub, isTombstone, value: bytes.subarray(at - valueBytes, at) };
    });
    assert(at === bytes.length, () => `${this.#path} gave ${bytes.length} bytes of ${at}`);
    this.#sliceRows = Math.min(rows * 2, SLICE_ROWS_MAX);
    return { revisions, next: rows === sizes.length ? row[0] + 1 : this.#after(revisions) };
  }

  /** Of what follows the last of them. */
  #after(revisions: readonly RevisionId[]): number {
    const { main, sub } = must(revisions.at(-1), () => "a slice has at least one revision");
    return must(this.#numberFrom.get(main, sub + 1), () => `nothing follows revision ${main}/${sub} now`);
  }
}

/** How many of these are read in one go: at least one. */
function rowsWithin(sizes: readonly RevisionSize[]): number {
  let bytes = 0;
  const beyond = sizes.findIndex(({ valueBytes }) => {
    bytes += valueBytes;
    return bytes > SLICE_BYTES_MAX;
  });
  return beyond === -1 ? sizes.length : Math.max(beyond, 1);
}

function sizesIn([, mains, marks, lengths]: Numbers): RevisionSize[] {
  const eachMark = marks.split(",");
  const eachLength = lengths.split(",");
  return mains.split(",").map((main, i) => {
    const mark = Number(eachMark[i]);
    return {
      main: Number(main),
      sub: Math.floor(mark / 2),
      isTombstone: mark % 2 === 1,
      valueBytes: Number(eachLength[i]),
    };
  });
}

/** @throws EnvironmentError where it is the machine's doing. */
export function attempt<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw sqliteFailure(path, error);
  }
}

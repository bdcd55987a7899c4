/** Writes changes to a backend's file. The caller manages the transaction, and calls `flush` before it ends. */
import type Database from "better-sqlite3";
import type { BackendBucket } from "../backend.ts";
import type { BatchTarget } from "./batch.ts";

/** With the default of ABORT, SQLite would keep a journal for each statement. Any error ends the transaction anyway. */
const INSERT = "INSERT OR FAIL INTO revision (main, sub, tombstone, value) VALUES";
const COLUMNS = 4;
/** Revisions are inserted in groups of this many, because each run of a statement has a fixed cost. */
const GROUP_ROWS = 32;

type Column = number | Uint8Array;

/** Consecutive revisions: either several subs of one main, or the same sub of several mains. */
interface Run {
  readonly main: number;
  readonly sub: number;
  lastMain: number;
  lastSub: number;
}

export class FileWriter implements BatchTarget {
  readonly #putRevision: Database.Statement<Column[]>;
  readonly #putGroup: Database.Statement<Column[]>;
  /** The column values of the revisions that are buffered until a group is full. */
  #group: Column[] = [];
  readonly #deleteSubs: Database.Statement<[main: number, first: number, last: number]>;
  readonly #deleteMains: Database.Statement<[first: number, last: number, sub: number]>;
  /**
   * The revisions that are buffered to be deleted with one statement. Puts and deletions are never buffered at the same
   * time.
   */
  #run: Run | undefined;
  readonly #put: Database.Statement<[string, Uint8Array, Uint8Array]>;
  readonly #delete: Database.Statement<[string, Uint8Array]>;

  constructor(db: Database.Database) {
    this.#putRevision = db.prepare(`${INSERT} (?, ?, ?, ?)`);
    this.#putGroup = db.prepare(`${INSERT} ${Array(GROUP_ROWS).fill("(?, ?, ?, ?)").join()}`);
    this.#deleteSubs = db.prepare("DELETE FROM revision WHERE main = ? AND sub BETWEEN ? AND ?");
    this.#deleteMains = db.prepare("DELETE FROM revision WHERE main BETWEEN ? AND ? AND sub = ?");
    this.#put = db.prepare(
      "INSERT INTO item (bucket, key, value) VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET value = excluded.value",
    );
    this.#delete = db.prepare("DELETE FROM item WHERE bucket = ? AND key = ?");
  }

  /** `value` must not change until `flush`. */
  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void {
    this.#deleteRun();
    this.#group.push(main, sub, isTombstone ? 1 : 0, value);
    if (this.#group.length < GROUP_ROWS * COLUMNS) return;
    this.#putGroup.run(...this.#group);
    this.#group = [];
  }

  flush(): void {
    this.#deleteRun();
    while (this.#group.length > 0) this.#putRevision.run(...this.#group.splice(0, COLUMNS));
  }

  deleteRevision(main: number, sub: number): void {
    if (this.#run !== undefined && extendRun(this.#run, main, sub)) return;
    this.flush();
    this.#run = { main, sub, lastMain: main, lastSub: sub };
  }

  put(bucket: BackendBucket, key: Uint8Array, value: Uint8Array): void {
    this.#put.run(bucket, key, value);
  }

  delete(bucket: BackendBucket, key: Uint8Array): void {
    this.#delete.run(bucket, key);
  }

  #deleteRun(): void {
    if (this.#run === undefined) return;
    const { main, sub, lastMain, lastSub } = this.#run;
    this.#run = undefined;
    if (main === lastMain) this.#deleteSubs.run(main, sub, lastSub);
    else this.#deleteMains.run(main, lastMain, sub);
  }
}

/** Adds a revision to the run if it comes next, and returns whether it did. */
function extendRun(run: Run, main: number, sub: number): boolean {
  const isNextSub = main === run.main && main === run.lastMain && sub === run.lastSub + 1;
  const isNextMain = sub === run.sub && sub === run.lastSub && main === run.lastMain + 1;
  if (!isNextSub && !isNextMain) return false;
  run.lastMain = main;
  run.lastSub = sub;
  return true;
}

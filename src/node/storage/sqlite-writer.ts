/** Writes changes to a backend's file. The caller manages the transaction, and calls `flush` before it ends. */
import type Database from "better-sqlite3";
import type { Bucket } from "./backend.ts";
import type { BatchTarget } from "./batch.ts";

/** With the default of ABORT, SQLite would keep a journal for each statement. Any error ends the transaction anyway. */
const INSERT = "INSERT OR FAIL INTO revision (main, sub, tombstone, value) VALUES";
const COLUMNS = 4;
/** Revisions are inserted in groups of this many, because each run of a statement has a fixed cost. */
const GROUP_ROWS = 32;

type Column = number | Uint8Array;

export class FileWriter implements BatchTarget {
  readonly #putRevision: Database.Statement<Column[]>;
  readonly #putGroup: Database.Statement<Column[]>;
  /** The columns of the revisions that wait for a full group. */
  #group: Column[] = [];
  readonly #deleteRevision: Database.Statement<[number, number]>;
  readonly #put: Database.Statement<[string, Uint8Array, Uint8Array]>;
  readonly #delete: Database.Statement<[string, Uint8Array]>;

  constructor(db: Database.Database) {
    this.#putRevision = db.prepare(`${INSERT} (?, ?, ?, ?)`);
    this.#putGroup = db.prepare(`${INSERT} ${Array(GROUP_ROWS).fill("(?, ?, ?, ?)").join()}`);
    this.#deleteRevision = db.prepare("DELETE FROM revision WHERE main = ? AND sub = ?");
    this.#put = db.prepare(
      "INSERT INTO item (bucket, key, value) VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET value = excluded.value",
    );
    this.#delete = db.prepare("DELETE FROM item WHERE bucket = ? AND key = ?");
  }

  /** `value` must not change until `flush`. */
  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void {
    if (this.#group.push(main, sub, isTombstone ? 1 : 0, value) < GROUP_ROWS * COLUMNS) return;
    this.#putGroup.run(...this.#group);
    this.#group = [];
  }

  flush(): void {
    while (this.#group.length > 0) this.#putRevision.run(...this.#group.splice(0, COLUMNS));
  }

  deleteRevision(main: number, sub: number): void {
    this.flush();
    this.#deleteRevision.run(main, sub);
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#put.run(bucket, key, value);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#delete.run(bucket, key);
  }
}

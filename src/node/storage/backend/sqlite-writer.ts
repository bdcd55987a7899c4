/** Writes changes to a backend's file. The caller manages the transaction. */
import type Database from "better-sqlite3";
import type { Bucket } from "./backend.ts";
import type { BatchTarget } from "./batch.ts";

export class FileWriter implements BatchTarget {
  readonly #putRevision: Database.Statement<[number, number, number, Uint8Array]>;
  readonly #deleteRevision: Database.Statement<[number, number]>;
  readonly #put: Database.Statement<[string, Uint8Array, Uint8Array]>;
  readonly #delete: Database.Statement<[string, Uint8Array]>;

  constructor(db: Database.Database) {
    this.#putRevision = db.prepare("INSERT INTO revision (main, sub, tombstone, value) VALUES (?, ?, ?, ?)");
    this.#deleteRevision = db.prepare("DELETE FROM revision WHERE main = ? AND sub = ?");
    this.#put = db.prepare(
      "INSERT INTO item (bucket, key, value) VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET value = excluded.value",
    );
    this.#delete = db.prepare("DELETE FROM item WHERE bucket = ? AND key = ?");
  }

  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void {
    this.#putRevision.run(main, sub, isTombstone ? 1 : 0, value);
  }

  deleteRevision(main: number, sub: number): void {
    this.#deleteRevision.run(main, sub);
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    this.#put.run(bucket, key, value);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#delete.run(bucket, key);
  }
}

/**
 * The keys of one prefix from a backup, and what has become of each. They are kept in a temporary SQLite file, so that
 * the memory of a restore does not depend on their number, and so that one job can go on where the last one has ended.
 */
import Database from "better-sqlite3";
import {
  EXAMPLES_MAX,
  KEY_STATES,
  type KeyGroup,
  type KeyState,
  type KeySummary,
} from "#agent/rules/backups/restored-keys.ts";
import { configureLoader } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { utf8Decode } from "#lib/bytes/utf8.ts";
import { truncate } from "#lib/truncate.ts";

export interface KeyRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly state: KeyState;
  /** The key's mod revision in the cluster when it was compared. It is 0 for a missing key, as in a transaction. */
  readonly seenRevision: number;
}

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS keys (
    key BLOB PRIMARY KEY,
    state TEXT NOT NULL,
    seenRevision INTEGER NOT NULL,
    value BLOB NOT NULL
  ) STRICT;
  CREATE INDEX IF NOT EXISTS keys_by_state ON keys (state, key);
`;

/** A longer key is shortened when it is shown as an example. */
const EXAMPLE_LENGTH_MAX = 100;

export function toExample(key: Uint8Array): string {
  return truncate(utf8Decode(key), EXAMPLE_LENGTH_MAX);
}

/** Methods throw SQLite's errors. The file is not durable, so do not use it again after a failure. */
export class KeyTable {
  readonly #db: Database.Database;
  readonly #insert: Database.Statement<KeyRow>;
  readonly #delete: Database.Statement<[Uint8Array]>;
  readonly #update: Database.Statement<Omit<KeyRow, "value">>;
  readonly #select: Database.Statement<[KeyState], KeyRow>;

  constructor(path: string) {
    const db = new Database(path);
    configureLoader(db);
    db.exec(SCHEMA);
    this.#db = db;
    this.#insert = db.prepare("INSERT OR REPLACE INTO keys VALUES (@key, @state, @seenRevision, @value)");
    this.#delete = db.prepare("DELETE FROM keys WHERE key = ?");
    this.#update = db.prepare(
      "UPDATE keys SET state = @state, seenRevision = @seenRevision WHERE key = @key",
    );
    this.#select = db.prepare("SELECT * FROM keys WHERE state = ? ORDER BY key");
  }

  /** Runs several changes as one transaction, which is much faster. */
  inTransaction(change: () => void): void {
    this.#db.transaction(change)();
  }

  put(row: KeyRow): void {
    this.#insert.run(row);
  }

  delete(key: Uint8Array): void {
    this.#delete.run(key);
  }

  update(row: Omit<KeyRow, "value">): void {
    this.#update.run(row);
  }

  /** Returns the first keys with one of these states. The batch only exceeds `limits.bytes` if it has a single key. */
  takeBatch(states: readonly KeyState[], limits: { count: number; bytes: number }): readonly KeyRow[] {
    const rows: KeyRow[] = [];
    let bytes = 0;
    for (const state of states) {
      for (const row of this.#select.iterate(state)) {
        bytes += row.key.length + row.value.length;
        if (rows.length === limits.count || (rows.length > 0 && bytes > limits.bytes)) return rows;
        rows.push(row);
      }
    }
    return rows;
  }

  summarize(): KeySummary {
    const totals = this.#db.prepare<[KeyState], Omit<KeyGroup, "examples">>(
      "SELECT count(*) AS count, total(length(key) + length(value)) AS bytes FROM keys WHERE state = ?",
    );
    const first = this.#db.prepare<[KeyState], Pick<KeyRow, "key">>(
      `SELECT key FROM keys WHERE state = ? ORDER BY key LIMIT ${EXAMPLES_MAX}`,
    );
    const groups = KEY_STATES.map((state) => {
      const examples = first.all(state).map(({ key }) => toExample(key));
      return [state, { ...totals.get(state), examples }];
    });
    return Object.fromEntries(groups) as KeySummary;
  }

  [Symbol.dispose](): void {
    this.#db.close();
  }
}

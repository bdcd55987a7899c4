/** The usage of a SQLite registry, and the free space on its disk. */
import { statfsSync } from "node:fs";
import { dirname } from "node:path";
import type Database from "better-sqlite3";
import type { StoredTokenState } from "#discovery/rules/cluster-rules.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { type Space, Usage } from "../usage.ts";
import type { ClusterRow } from "./sqlite-rows.ts";

const MEASURE_INTERVAL_MS = 1000;
const STEP_ROWS = 16;

export class SqliteUsage extends Usage {
  readonly keepsHistory = false;
  readonly #db: Database.Database;
  /** The rows up to this creation index are counted. */
  #counted = 0;
  /** Later rows are counted as they are written, so that the limits apply to new tokens while the old ones are read. */
  #lastOldRow = 0;
  #space: Space = { capacity: undefined, used: 0 };
  #measuredAt = Number.NEGATIVE_INFINITY;

  constructor(db: Database.Database, toState: (row: ClusterRow) => StoredTokenState) {
    super();
    this.#db = db;
    const steps = this.#countAll(toState);
    // Run the first step at once, so that a small registry is fully counted without waiting for a turn.
    if (steps.next().done !== true) void ownLane.runInSlices(steps);
  }

  get space(): Space {
    if (performance.now() - this.#measuredAt < MEASURE_INTERVAL_MS) return this.#space;
    this.#measuredAt = performance.now();
    try {
      const read = (name: string): number => Number(this.#db.pragma(name, { simple: true }));
      const pages = read("page_count");
      const pageBytes = read("page_size");
      const { bavail, bsize } = statfsSync(dirname(this.#db.name));
      const used = (pages - read("freelist_count")) * pageBytes;
      this.#space = { capacity: pages * pageBytes + bavail * bsize, used };
    } catch {
      // Keep the last measurement. If the disk is failing, the write that follows reports it.
    }
    return this.#space;
  }

  /** Accounts for a durable change to the row with this creation index. */
  recordChange(createdIndex: number, before: StoredTokenState, after: StoredTokenState): void {
    if (createdIndex > this.#counted && createdIndex <= this.#lastOldRow) return;
    this.count(after, 1);
    this.count(before, -1);
  }

  *#countAll(toState: (row: ClusterRow) => StoredTokenState): Generator<void, void> {
    try {
      this.#lastOldRow = Number(this.#db.prepare("SELECT max(created_index) FROM clusters").pluck().get());
      const select = this.#db.prepare<[number, number], ClusterRow>(
        "SELECT * FROM clusters WHERE created_index > ? AND created_index <= ? ORDER BY created_index LIMIT 1",
      );
      const readNext = (): ClusterRow | undefined => select.get(this.#counted, this.#lastOldRow);
      let rows = 0;
      for (let row = readNext(); row !== undefined; row = readNext()) {
        this.count(toState(row), 1);
        this.#counted = row.created_index;
        if (++rows % STEP_ROWS === 0) yield;
      }
    } catch {
      // The store is closed or damaged, and its requests will report that. New tokens must still be counted.
    }
    this.#counted = Number.POSITIVE_INFINITY;
  }
}

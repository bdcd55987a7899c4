/** The usage of a SQLite registry: the sums of its rows, and the free space on the disk. */

import { statSync } from "node:fs";
import { dirname } from "node:path";
import type Database from "better-sqlite3";
import type { Logger } from "pino";
import type { Amounts } from "#discovery/rules/footprint.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { measureDisk } from "#lib/files/measure-disk.ts";
import { BlindSpot } from "#lib/log/blind-spot.ts";
import type { StoreStats } from "../store.ts";
import { type HealthCourse, HealthTally, NetworkSums, type Space, type Usage } from "../usage.ts";
import type { UsageRow } from "./sqlite-rows.ts";

const MEASURE_INTERVAL_MS = 1000;

type Counts = Record<"clusters" | "complete" | "members", number>;

export class SqliteUsage implements Usage {
  readonly sums = new NetworkSums();
  readonly health = new HealthTally();
  readonly isCounting = false;
  readonly #db: Database.Database;
  readonly #counts: Counts;
  readonly #blindSpot: BlindSpot;
  /** The rows that the open transaction has added or removed. */
  #uncommitted: [UsageRow, 1 | -1][] = [];
  #space: Space = { capacity: undefined, used: 0 };
  #measuredAt = Number.NEGATIVE_INFINITY;

  constructor(db: Database.Database, logger: Logger) {
    this.#db = db;
    this.#blindSpot = new BlindSpot(logger);
    this.#counts = db
      .prepare(
        "SELECT count(state) AS clusters, total(state = 'complete') AS complete, total(member_count) AS members FROM tokens",
      )
      .get() as Counts;
    const networks = db.prepare<[], Amounts & { network: string }>(
      `SELECT network, sum(base_bytes) AS baseBytes, sum(extra_bytes) AS extraBytes, sum(protected_bytes) AS protectedBytes,
         sum(permanent_tokens * protected_bytes) AS permanentBytes, sum(permanent_tokens) AS permanentTokens
       FROM tokens GROUP BY network`,
    );
    for (const row of networks.iterate()) this.sums.add(row.network, row, 1);
    const courses = db.prepare<[], string>("SELECT health FROM tokens WHERE health IS NOT NULL").pluck();
    for (const course of courses.iterate()) this.health.add(JSON.parse(course) as HealthCourse, 1);
  }

  get space(): Space {
    if (performance.now() - this.#measuredAt < MEASURE_INTERVAL_MS) return this.#space;
    this.#measuredAt = performance.now();
    try {
      const read = (name: string): number => Number(this.#db.pragma(name, { simple: true }));
      const pages = read("page_count");
      const pageBytes = read("page_size");
      const used = (pages - read("freelist_count")) * pageBytes;
      this.#space = { ...this.#space, used };
      const disk = measureDisk(dirname(this.#db.name));
      if (disk === undefined) throw new Error("its file system reports no size");
      this.#space = { capacity: pages * pageBytes + disk.freeBytes, used, diskBytes: disk.totalBytes };
      this.#blindSpot.record(undefined);
    } catch (error) {
      this.#blindSpot.record(
        `cannot measure the registry's disk, so check that it has room for the storage limit: ${getErrorMessage(error)}`,
      );
    }
    return this.#space;
  }

  get blindSpots(): readonly string[] {
    return [this.#blindSpot.problem ?? []].flat();
  }

  /** Returns the number of tokens and tombstones. */
  countRows(): number {
    return Number(this.#db.prepare("SELECT count(*) FROM tokens").pluck().get());
  }

  readStats(): StoreStats {
    const getSize = (file: string): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    return { ...this.#counts, bytes: getSize(this.#db.name) + getSize(`${this.#db.name}-wal`) };
  }

  /** Runs a transaction, and then adds the rows that it has passed to `add` to the sums. */
  countIfCommitted<T>(transaction: () => T): T {
    try {
      const result = transaction();
      for (const [row, sign] of this.#uncommitted) this.#count(row, sign);
      return result;
    } finally {
      this.#uncommitted = [];
    }
  }

  /** Adds a row or takes it away, once the open transaction is committed. */
  add(row: UsageRow | undefined, sign: 1 | -1): void {
    if (row !== undefined) this.#uncommitted.push([row, sign]);
  }

  #count(row: UsageRow, sign: 1 | -1): void {
    const amounts = {
      baseBytes: row.base_bytes,
      extraBytes: row.extra_bytes,
      protectedBytes: row.protected_bytes,
      permanentBytes: row.permanent_tokens * row.protected_bytes,
      permanentTokens: row.permanent_tokens,
    };
    this.sums.add(row.network, amounts, sign);
    if (row.health !== null) this.health.add(JSON.parse(row.health) as HealthCourse, sign);
    if (row.state !== null) this.#counts.clusters += sign;
    if (row.state === "complete") this.#counts.complete += sign;
    this.#counts.members += sign * row.member_count;
  }
}

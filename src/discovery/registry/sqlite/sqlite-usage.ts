/** The usage of a SQLite registry: the table `footprints`, its sums, and the free space on the disk. */

import { statfsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type Database from "better-sqlite3";
import type { Logger } from "pino";
import type { TokenCluster, Tombstone } from "#discovery/rules/cluster.ts";
import { isCluster, type StoredTokenState } from "#discovery/rules/cluster-rules.ts";
import { type Amounts, computeFootprint, type Footprint } from "#discovery/rules/footprint.ts";
import type { StoreStats } from "../store.ts";
import {
  type HealthCourse,
  HealthTally,
  NetworkSums,
  predictHealth,
  type Space,
  type Usage,
} from "../usage.ts";

const MEASURE_INTERVAL_MS = 1000;
/** The count after an upgrade commits this many rows at a time, so that a start that is cut short keeps its progress. */
const COMMITTED_ROWS = 50_000;

/** Returns the next few states with their creation indexes, or none at the end. */
type ReadRows = (afterIndex: number) => ReadonlyMap<TokenCluster | Tombstone, number>;

type Counts = Record<"clusters" | "complete" | "members", number>;

export class SqliteUsage implements Usage {
  readonly sums = new NetworkSums();
  readonly health = new HealthTally();
  readonly isCounting = false;
  readonly #db: Database.Database;
  readonly #replace: Database.Statement;
  readonly #delete: Database.Statement;
  readonly #counts: Counts;
  /** Updates the sums for each change of the open transaction. */
  #uncommitted: (() => void)[] = [];
  #space: Space = { capacity: undefined, used: 0 };
  #measuredAt = Number.NEGATIVE_INFINITY;

  constructor(db: Database.Database, readRows: ReadRows, logger: Logger) {
    this.#db = db;
    this.#replace = db.prepare("INSERT OR REPLACE INTO footprints VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)");
    this.#delete = db.prepare("DELETE FROM footprints WHERE network = ? AND cluster = ?");
    this.#addMissing(readRows, logger);
    this.#counts = db
      .prepare(
        `SELECT count(*) AS clusters, count(sealed_index) AS complete, (SELECT count(*) FROM members) AS members
         FROM clusters WHERE gone_at IS NULL`,
      )
      .get() as Counts;
    const networks = db.prepare<[], Amounts & { network: string }>(
      `SELECT network, sum(base_bytes) AS baseBytes, sum(extra_bytes) AS extraBytes, sum(protected_bytes) AS protectedBytes,
         sum(permanent_tokens * protected_bytes) AS permanentBytes, sum(permanent_tokens) AS permanentTokens
       FROM footprints GROUP BY network`,
    );
    for (const row of networks.iterate()) this.sums.add(row.network, row, 1);
    const courses = db.prepare<[], HealthCourse>(
      "SELECT faults_until AS faultsUntil, verdict, verdict_until AS verdictUntil, down_until AS downUntil FROM footprints WHERE verdict IS NOT NULL",
    );
    for (const course of courses.iterate()) this.health.add(course, 1);
  }

  /** Fills the table after a migration has emptied it. Nothing else writes before that, so only the last rows can be missing. */
  #addMissing(readRows: ReadRows, logger: Logger): void {
    let rows = readRows(Number(this.#db.prepare("SELECT max(cluster) FROM footprints").pluck().get()));
    if (rows.size > 0)
      logger.info("counting the stored tokens once after the upgrade; a million take about a minute");
    const saveSome = this.#db.transaction(() => {
      for (let saved = 0; rows.size > 0 && saved < COMMITTED_ROWS; saved += rows.size) {
        for (const [state, createdIndex] of rows)
          this.#write(createdIndex, computeFootprint(state), predictHealth(state));
        rows = readRows(Math.max(...rows.values()));
      }
    });
    while (rows.size > 0) saveSome();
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

  /** Returns the number of tokens and tombstones. */
  countRows(): number {
    return Number(this.#db.prepare("SELECT count(*) FROM clusters").pluck().get());
  }

  readStats(): StoreStats {
    const getSize = (file: string): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    return { ...this.#counts, bytes: getSize(this.#db.name) + getSize(`${this.#db.name}-wal`) };
  }

  /** Runs a transaction, and then adds the changes that it has passed to `save` to the sums. */
  countIfCommitted<T>(transaction: () => T): T {
    try {
      const result = transaction();
      for (const count of this.#uncommitted) count();
      return result;
    } finally {
      this.#uncommitted = [];
    }
  }

  /** Writes a row's footprint. Call this inside the transaction that changes the row. */
  save(createdIndex: number, before: StoredTokenState, after: StoredTokenState): void {
    const old = before && computeFootprint(before);
    const current = after && computeFootprint(after);
    const oldCourse = predictHealth(before);
    const course = predictHealth(after);
    if (current === undefined) this.#delete.run(old?.network, createdIndex);
    else if (course !== oldCourse || !isDeepStrictEqual(old, current))
      this.#write(createdIndex, current, course);
    this.#uncommitted.push(() => {
      this.#count(after, current, course, 1);
      this.#count(before, old, oldCourse, -1);
    });
  }

  #write(createdIndex: number, footprint: Footprint, course: HealthCourse | undefined): void {
    this.#replace.run(
      footprint.network,
      createdIndex,
      footprint.baseBytes,
      footprint.extraBytes,
      footprint.protectedBytes,
      footprint.permanentTokens,
      footprint.protectedUntil,
      course?.faultsUntil,
      course?.verdict,
      course?.verdictUntil,
      course?.downUntil,
    );
  }

  #count(
    state: StoredTokenState,
    footprint: Footprint | undefined,
    course: HealthCourse | undefined,
    sign: 1 | -1,
  ): void {
    if (footprint !== undefined) this.sums.add(footprint.network, footprint, sign);
    if (!isCluster(state)) return;
    this.health.add(course, sign);
    this.#counts.clusters += sign;
    this.#counts.members += sign * state.members.length;
    if (state.sealedIndex !== undefined) this.#counts.complete += sign;
  }
}

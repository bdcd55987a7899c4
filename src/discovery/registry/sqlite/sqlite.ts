/**
 * The embedded store: one SQLite file, locked by one process. In WAL mode with full sync, a batch costs one fsync and
 * survives a power cut. All work is synchronous, but most methods return promises to match `Registry`, where they are
 * documented.
 */

import { statSync } from "node:fs";
import type Database from "better-sqlite3";
import type { Logger } from "pino";
import type { Token, TokenCluster, Tombstone } from "#discovery/rules/cluster.ts";
import type { TokenQuery } from "#discovery/rules/requests.ts";
import { assert, must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { RejectedChangeError, type StoreChange, type StoreStats } from "../store.ts";
import { toEnvironmentError, withRegistryErrors } from "./sqlite-errors.ts";
import { FileGuard, openRegistryFile, preallocateWal, suspendCheckpoints } from "./sqlite-file.ts";
import { SqliteJournal } from "./sqlite-journal.ts";
import {
  type ClusterRow,
  type MemberRow,
  reverseLabels,
  toCluster,
  toMember,
  toRemovedMember,
  toTombstone,
} from "./sqlite-rows.ts";
import { prepareSearch, type SqliteSearch } from "./sqlite-search.ts";
import { prepareStatements, type Statements, saveMembers } from "./sqlite-statements.ts";
import { SqliteUsage } from "./sqlite-usage.ts";
import { TokenIndex } from "./token-index.ts";

/** A probe writes more than any registration, so the health check fails before registrations do. */
const PROBE_BYTES = 64 * 1024;
/** A page of clusters ends once it has this many members. */
const PAGE_MEMBERS = 2000;
/** The number of rows that one step of a scan reads. */
const SCAN_ROWS = 100;
/** For the size of a page, this many characters of signed messages count as one member. */
const MEMBER_LENGTH = 200;

/**
 * Opens or creates the registry file and migrates it to the newest schema.
 * @param generationTokens How many new tokens start a flush of the token index.
 * @throws EnvironmentError registry_in_use, registry_newer, registry_older, registry_foreign, registry_not_a_database,
 *   registry_corrupt, registry_unfinished, registry_read_only, registry_unwritable, disk_full, disk_error.
 */
export function openSqliteStore(
  path: string,
  logger: Logger = silentLogger,
  generationTokens?: number,
): Promise<SqliteStore> {
  return toPromise<SqliteStore>(path, () => {
    const db = openRegistryFile(path, logger);
    try {
      const store = new SqliteStore(db, path, logger, generationTokens);
      store.probe();
      preallocateWal(`${path}-wal`);
      return store;
    } catch (error) {
      db.close();
      throw error;
    }
  });
}

/** Wraps synchronous work in a promise and translates its errors. */
function toPromise<T>(path: string, work: () => T): Promise<T> {
  return new Promise((resolve) => resolve(withRegistryErrors(path, work)));
}

export class SqliteStore {
  journal: SqliteJournal | undefined;
  readonly usage: SqliteUsage;
  readonly #db: Database.Database;
  readonly #path: string;
  readonly #sql: Statements;
  readonly #tokens: TokenIndex;
  readonly #files: FileGuard;
  #search: SqliteSearch | undefined;
  #clusters: number;
  #complete: number;
  #members: number;
  #lastIndex: number;

  constructor(db: Database.Database, path: string, logger: Logger, generationTokens?: number) {
    this.#db = db;
    this.#path = path;
    this.#sql = prepareStatements(db);
    this.#tokens = new TokenIndex(db, generationTokens);
    const counts = db
      .prepare<[], { clusters: number; complete: number; members: number; last_index: number }>(
        "SELECT count(*) AS clusters, count(sealed_index) AS complete, (SELECT count(*) FROM members) AS members, (SELECT last_index FROM registry) AS last_index FROM clusters WHERE gone_at IS NULL",
      )
      .get();
    this.usage = new SqliteUsage(
      db,
      (after) => this.#loadStates(this.#sql.clustersAfter.all(after, SCAN_ROWS)),
      logger,
    );
    this.#files = new FileGuard(path);
    this.#clusters = counts?.clusters ?? 0;
    this.#complete = counts?.complete ?? 0;
    this.#members = counts?.members ?? 0;
    this.#lastIndex = counts?.last_index ?? 1;
  }

  /** Starts or ends the journal (see `SqliteJournal.start`). A service calls this once, before any other write. */
  startJournal(zoneSettings: string | undefined): Promise<void> {
    return toPromise(this.#path, () =>
      this.#transact(() => {
        ({ journal: this.journal, index: this.#lastIndex } = SqliteJournal.start(
          this.#db,
          this,
          zoneSettings,
        ));
      }),
    );
  }

  /** The index of the last durable event. It is 1 in an empty registry, because a member's index must be at least 2. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  readSavedTime(): Promise<number | undefined> {
    return toPromise(this.#path, () => this.#sql.savedTime.get()?.saved_time ?? undefined);
  }

  saveTime(time: number, systemTime = time): Promise<number | undefined> {
    return toPromise(this.#path, () => {
      const previous = this.#sql.savedTime.get()?.system_time ?? undefined;
      this.#transact(() => this.#sql.saveTime.run(time, systemTime));
      return previous;
    });
  }

  readActivity(): Promise<ReadonlyMap<string, string>> {
    return toPromise(this.#path, () => new Map(this.#sql.allActivity.all().map((it) => [it.name, it.value])));
  }

  changeActivity(name: string, change: (text: string | undefined) => object): Promise<void> {
    return toPromise(this.#path, () => {
      const before = this.#sql.activity.get(name)?.value;
      const after = JSON.stringify(change(before));
      if (after !== before) this.#transact(() => this.#sql.setActivity.run(name, after));
    });
  }

  load(token: Token): TokenCluster | Tombstone | undefined {
    return withRegistryErrors(this.#path, () => {
      const createdIndex = this.#tokens.find(token);
      const row = createdIndex === undefined ? undefined : this.#sql.cluster.get(createdIndex);
      return row && (toTombstone(row) ?? this.#loadCluster(row));
    });
  }

  findTokenByLabel(label: string): Promise<Token | undefined> {
    return toPromise(this.#path, () => {
      const createdIndex = this.#tokens.findByLabel(label);
      return createdIndex === undefined ? undefined : this.#sql.token.get(createdIndex)?.token;
    });
  }

  findTokenByIdempotencyHash(hash: string): Promise<Token | undefined> {
    return toPromise(this.#path, () => this.#sql.tokenByIdempotencyHash.get(hash)?.token);
  }

  loadByDomain(domain: string): Promise<TokenCluster | undefined> {
    return toPromise(this.#path, () => {
      const row = this.#sql.clusterByDomain.get(reverseLabels(domain));
      return row && this.#loadCluster(row);
    });
  }

  hasDomainBelow(domain: string): Promise<boolean> {
    const above = reverseLabels(domain);
    // "/" is the character after ".", so this range covers all subdomains.
    return toPromise(this.#path, () => this.#sql.domainBetween.get(`${above}.`, `${above}/`) !== undefined);
  }

  /**
   * Stores the changes atomically and records `index` as the last event. Resolves once they would survive a power cut.
   * @throws EnvironmentError if the disk fails. Nothing was stored.
   * @throws RejectedChangeError if one change is at fault. Nothing was stored, and the others can be retried.
   */
  commit(changes: readonly StoreChange[], index: number): Promise<void> {
    return toPromise(this.#path, () => {
      assert(
        index >= this.#lastIndex,
        () => `batch up to index ${index} after ${this.#lastIndex}: the index decreased`,
      );
      let clusters = 0;
      let complete = 0;
      let members = 0;
      const sumUpdates: (() => void)[] = [];
      this.#transact(() => {
        for (const change of changes) {
          if (change.before?.sealedIndex !== undefined) complete--;
          if (change.after?.sealedIndex !== undefined) complete++;
          try {
            if (change.after !== undefined) {
              members += this.#save(change.before, change.after);
              if (change.before === undefined) clusters++;
            } else {
              this.#markDeleted(change.before, change.tombstone);
              members -= change.before.members.length;
              clusters--;
            }
            const { createdIndex } = change.after ?? change.before;
            sumUpdates.push(this.usage.save(createdIndex, change.before, change.after ?? change.tombstone));
          } catch (error) {
            const failure = toEnvironmentError(error, this.#path);
            throw failure instanceof EnvironmentError ? failure : new RejectedChangeError(change, error);
          }
        }
        this.#tokens.advance();
        this.journal?.record(changes, this.#lastIndex, index);
        this.#sql.setLastIndex.run(index);
      });
      for (const update of sumUpdates) update();
      this.#lastIndex = index;
      this.#clusters += clusters;
      this.#complete += complete;
      this.#members += members;
    });
  }

  listExpired(now: number, limit: number): Promise<readonly TokenCluster[]> {
    return toPromise(this.#path, () => this.#loadPage(this.#sql.expired.all(now, limit)));
  }

  forget(now: number, limit: number): Promise<number> {
    return toPromise(this.#path, () => this.#dropRows(this.#sql.expiredTombstones.all(now, limit)).length);
  }

  /** Synchronously drops the tombstones with these creation indexes, and resolves to the indexes that still existed. */
  forgetRows(indexes: readonly number[]): Promise<readonly number[]> {
    return toPromise(this.#path, () =>
      this.#dropRows(indexes.flatMap((it) => this.#sql.cluster.get(it) ?? [])),
    );
  }

  #dropRows(rows: readonly ClusterRow[]): readonly number[] {
    if (rows.length === 0) return [];
    let sumUpdates: (() => void)[] = [];
    this.#transact(() => {
      sumUpdates = rows.map((row) => this.usage.save(row.created_index, toTombstone(row), undefined));
      for (const { token, created_index } of rows) {
        this.#sql.deleteCluster.run(created_index);
        this.#tokens.drop(token, created_index);
      }
    });
    for (const update of sumUpdates) update();
    return rows.map((row) => row.created_index);
  }

  /**
   * Returns the next few rows with their creation indexes. They include the old tombstones of a custom token that was
   * created again.
   */
  scan(after: number): Promise<{ rows: Map<TokenCluster | Tombstone, number>; until: number | undefined }> {
    return toPromise(this.#path, () => {
      const read = this.#sql.clustersAfter.all(after, SCAN_ROWS);
      const rows = this.#loadStates(read);
      const isLast = read.length < SCAN_ROWS && rows.size === read.length;
      return { rows, until: isLast ? undefined : read[rows.size - 1]?.created_index };
    });
  }

  /** Returns a network's next rows that are not protected at `now`, with their creation indexes. */
  listEvictable(
    network: string,
    after: number,
    now: number,
    limit: number,
  ): Promise<Map<TokenCluster | Tombstone, number>> {
    return toPromise(this.#path, () => this.#loadStates(this.#sql.evictable.all(network, after, now, limit)));
  }

  /** Like `loadPage`, but it also converts tombstones, and maps each state to its creation index. */
  #loadStates(rows: readonly ClusterRow[]): Map<TokenCluster | Tombstone, number> {
    const tombstones = rows.map(toTombstone);
    return new Map(
      this.#loadPage(rows).map((cluster, at) => [tombstones[at] ?? cluster, cluster.createdIndex]),
    );
  }

  /**
   * Returns the matches among the next few tokens, possibly with some tokens that do not match. `until` is the index to
   * continue after, if more may follow.
   */
  search(
    afterCreatedIndex: number,
    query: Partial<TokenQuery>,
  ): Promise<{ readonly clusters: readonly TokenCluster[]; readonly until: number | undefined }> {
    return toPromise(this.#path, () => {
      this.#search ??= prepareSearch(this.#db);
      const { rows, until } = this.#search(afterCreatedIndex, query);
      const clusters = this.#loadPage(rows);
      return { clusters, until: clusters.length < rows.length ? clusters.at(-1)?.createdIndex : until };
    });
  }

  /** Yields every cluster and tombstone. The store cannot be written until the iteration ends. */
  *readStates(): Generator<TokenCluster | Tombstone> {
    for (const row of this.#db
      .prepare<[], ClusterRow>("SELECT * FROM clusters ORDER BY created_index")
      .iterate()) {
      // Skip the old tombstone of a custom token that was created again.
      if (this.#tokens.find(row.token) === row.created_index)
        yield toTombstone(row) ?? this.#loadCluster(row);
    }
  }

  /** An upper bound on the number of items that `readStates` yields. */
  countRows(): number {
    return Number(this.#db.prepare("SELECT count(*) FROM clusters").pluck().get());
  }

  checkWritable(): Promise<void> {
    return toPromise(this.#path, () => this.probe());
  }

  /** Commits a real write. A rollback or a free-space check could succeed on a full or failing disk. */
  probe(): void {
    this.#transact(() => this.#sql.probe.run(PROBE_BYTES));
  }

  stats(): Promise<StoreStats> {
    return toPromise(this.#path, () => ({
      clusters: this.#clusters,
      complete: this.#complete,
      members: this.#members,
      bytes: [this.#path, `${this.#path}-wal`]
        .map((file) => statSync(file, { throwIfNoEntry: false })?.size ?? 0)
        .reduce((sum, size) => sum + size, 0),
    }));
  }

  /**
   * Runs a checkpoint, then leaves the main file unchanged until the returned function is called, so that another
   * process can copy it. New writes stay in the WAL. Calls must not overlap.
   */
  holdFile(): () => void {
    const [moved] = this.#files.write(() => this.#db.pragma("wal_checkpoint(FULL)")) as {
      busy: number;
      log: number;
      checkpointed: number;
    }[];
    assert(
      moved?.busy === 0 && moved.log === moved.checkpointed,
      () =>
        `the WAL checkpoint is incomplete: ${JSON.stringify(moved)}; another connection may be reading the registry`,
    );
    suspendCheckpoints(this.#db, true);
    return () => suspendCheckpoints(this.#db, false);
  }

  close(): Promise<void> {
    return toPromise(this.#path, () => {
      this.#db.close();
    });
  }

  /** Runs `work` in a transaction, which is durable on return. */
  #transact(work: () => void): void {
    this.#files.write(() => {
      this.#sql.begin.run();
      try {
        work();
        this.#sql.commit.run();
        this.#tokens.onCommit();
      } catch (error) {
        // Some errors (full disk, failed I/O) have rolled back already.
        this.#tokens.onRollback();
        if (this.#db.inTransaction) this.#sql.rollback.run();
        throw error;
      }
    });
  }

  /** Writes a new or changed cluster, and returns the change in the number of members. */
  #save(before: TokenCluster | undefined, after: TokenCluster): number {
    const sql = this.#sql;
    if (before === undefined) {
      sql.insertCluster.run(
        after.createdIndex,
        after.token,
        after.kind === "minted" ? "minted" : "custom",
        after.size,
        after.createdAt,
        after.expiresAt ?? null,
        after.domain === undefined ? null : reverseLabels(after.domain),
        after.sealedIndex ?? null,
        after.clientPort ?? null,
        after.label ?? null,
        after.createdBy ?? null,
        after.ownerKeyHash ?? null,
        after.srvName ?? null,
        after.createdFrom ?? null,
        after.idempotencyHash ?? null,
        after.parametersHash ?? null,
      );
      if (after.kind === "minted") this.#tokens.addMinted(after.token, after.createdIndex);
      else this.#tokens.addCustom(after.token, after.createdIndex);
    } else if (before.sealedIndex !== after.sealedIndex) {
      sql.seal.run(after.sealedIndex ?? null, after.createdIndex);
    }
    if (before !== undefined && before.size !== after.size) sql.setSize.run(after.size, after.createdIndex);
    if (before !== undefined && before.expiresAt !== after.expiresAt)
      sql.setExpiry.run(after.expiresAt ?? null, after.createdIndex);
    if (before !== undefined && after.domain !== undefined && before.domain !== after.domain)
      sql.setDomain.run(reverseLabels(after.domain), after.createdIndex);
    if (before?.refusals !== after.refusals)
      sql.setRefusals.run(JSON.stringify(after.refusals ?? []), after.createdIndex);
    if (before?.signed !== after.signed) sql.setSigned.run(JSON.stringify(after.signed), after.createdIndex);
    saveMembers(sql, after.createdIndex, before?.members ?? [], after.members);
    for (const removed of after.removed.slice(before?.removed.length ?? 0))
      sql.insertRemoved.run(
        removed.removedIndex,
        after.createdIndex,
        removed.id,
        removed.createdIndex,
        removed.from ?? null,
      );
    return after.members.length - (before?.members.length ?? 0);
  }

  /** Turns the row into a tombstone in place. Adjacent rows expire together, so this touches few pages. */
  #markDeleted(cluster: TokenCluster, { reason, at, forgetAt, isEvicted }: Tombstone): void {
    if (cluster.members.length > 0) this.#sql.deleteMembers.run(cluster.createdIndex);
    if (cluster.removed.length > 0) this.#sql.deleteRemoved.run(cluster.createdIndex);
    this.#sql.setTombstone.run(reason, at, forgetAt, isEvicted ? 1 : null, cluster.createdIndex);
  }

  /** Loads clusters until the page has PAGE_MEMBERS members. A query for each cluster would take ten times as long. */
  #loadPage(rows: readonly ClusterRow[]): readonly TokenCluster[] {
    const toIndexList = (some: readonly ClusterRow[]): string =>
      JSON.stringify(some.map((it) => it.created_index));
    const memberRows: MemberRow[] = [];
    for (const row of this.#sql.members.iterate(toIndexList(rows))) {
      if (memberRows.length >= PAGE_MEMBERS && row.cluster !== memberRows.at(-1)?.cluster) break;
      memberRows.push(row);
    }
    const members = Map.groupBy(memberRows, (it) => it.cluster);
    let count = 0;
    const page = rows.filter(({ created_index: index, signed }) => {
      const fits = count < PAGE_MEMBERS;
      count += (members.get(index)?.length ?? 0) + (signed?.length ?? 0) / MEMBER_LENGTH;
      return fits;
    });
    const removed = Map.groupBy(this.#sql.removed.all(toIndexList(page)), (it) => it.cluster);
    return page.map((row) =>
      toCluster(
        row,
        (members.get(row.created_index) ?? [])
          .map(toMember)
          .toSorted((a, b) => a.createdIndex - b.createdIndex),
        (removed.get(row.created_index) ?? [])
          .map(toRemovedMember)
          .toSorted((a, b) => a.removedIndex - b.removedIndex),
      ),
    );
  }

  #loadCluster(row: ClusterRow): TokenCluster {
    return must(this.#loadPage([row])[0], () => "a page lacks its first cluster");
  }
}

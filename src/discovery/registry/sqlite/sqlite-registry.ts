/**
 * The registry in one SQLite file, which one process has locked. A change is decided at once and waits for the next
 * commit, so that many requests share one fsync. Decisions see the waiting changes, and reads only what is durable.
 * All tokens share one sequence of indexes. `Registry` documents most methods.
 */

import { setImmediate, setTimeout } from "node:timers";
import type Database from "better-sqlite3";
import { LRUCache } from "lru-cache";
import type { Logger } from "pino";
import type { Token, TokenCluster, TokenRecord, Tombstone } from "#discovery/rules/cluster.ts";
import { rejectTakenDomain } from "#discovery/rules/create-cluster.ts";
import { labelToKey, tokenToKey } from "#discovery/rules/dns/dns-label.ts";
import { estimateBytes } from "#discovery/rules/footprint.ts";
import { rejectUsedKey } from "#discovery/rules/idempotency.ts";
import { rejectCursor } from "#discovery/rules/rejection.ts";
import type { TokenQuery } from "#discovery/rules/requests.ts";
import { getCluster, isCluster, isExpired } from "#discovery/rules/token-state.ts";
import { assert, must } from "#lib/assert.ts";
import { EnvironmentError, InvariantError } from "#lib/errors.ts";
import { createThrottledLog, type LogLine } from "#lib/log/throttled-log.ts";
import { ChangeListeners } from "../change-listeners.ts";
import type { RegistryVersion } from "../journal.ts";
import type {
  ClusterPage,
  Decide,
  ExpiredTokens,
  ReadEvictable,
  Registry,
  StatePage,
  TokenRead,
  Updated,
  UpdateOptions,
} from "../registry.ts";
import {
  isDiskFault,
  type OnDamaged,
  RejectedChangeError,
  type StoreChange,
  type StoreStats,
  toStoreChange,
} from "../store.ts";
import { FileGuard, toEnvironmentError, withRegistryErrors } from "./sqlite-file.ts";
import { SqliteJournal } from "./sqlite-journal.ts";
import {
  createRowError,
  parseRow,
  prepareStatements,
  type RecordPage,
  type RecordRow,
  readRecords,
  reverseLabels,
  type Statements,
  toRow,
} from "./sqlite-rows.ts";
import { prepareSearch, type SqliteSearch } from "./sqlite-search.ts";
import { SqliteUsage } from "./sqlite-usage.ts";

/** While many clusters are writing, a commit waits this long after the previous one, to collect more changes. */
const COMMIT_PAUSE_MS = 5;
/** Only a commit of this many tokens starts that pause. A cluster's members wait for each other, so it would only delay them. */
const BUSY_TOKENS_MIN = 3;
/** A probe writes more than any registration, so the health check fails before registrations do. */
const PROBE_BYTES = 64 * 1024;
/** The number of rows that one step of a scan reads. */
const SCAN_ROWS = 100;

type PendingChange = StoreChange & { readonly stored: PromiseWithResolvers<void> };

export class SqliteRegistry implements Registry {
  readonly listeners: ChangeListeners;
  readonly usage: SqliteUsage;
  readonly #db: Database.Database;
  readonly #sql: Statements;
  /** Prepared once, because the library builds four functions for each. */
  readonly #transaction: Database.Transaction<(work: () => unknown) => unknown>;
  readonly #search: SqliteSearch;
  readonly #files: FileGuard;
  readonly #logFailure: LogLine;
  /** Durable states. Without it, every request for a large token would parse its record, and keep its own copy. */
  readonly #cache: LRUCache<Token, TokenRecord>;
  #journal: SqliteJournal | undefined;
  /** Set while the journal's start is still to be written. No change may be decided before that. */
  #unstartedJournal: { readonly zoneSettings: string | undefined } | undefined;
  #pending: PendingChange[] = [];
  #nextCommitAt = 0;
  #durableIndex: number;
  /** Indexes are never reused, so a failed commit leaves a gap. */
  #assignedIndex: number;

  constructor(db: Database.Database, logger: Logger, cacheBytes: number) {
    this.#db = db;
    this.#sql = prepareStatements(db);
    this.#transaction = db.transaction((work) => work());
    this.#search = prepareSearch(db);
    this.listeners = new ChangeListeners(logger);
    this.usage = new SqliteUsage(db, logger);
    this.#files = new FileGuard(db.name);
    this.#logFailure = createThrottledLog((fields, msg) => logger.error(fields, msg));
    this.#cache = new LRUCache({ maxSize: cacheBytes, sizeCalculation: (state) => estimateBytes(state) });
    this.#durableIndex = Number(db.prepare("SELECT last_index FROM registry").pluck().get());
    this.#assignedIndex = this.#durableIndex;
  }

  /** The index of the last durable event. It is 1 in an empty registry, because a member's index must be at least 2. */
  get index(): number {
    return this.#durableIndex;
  }

  get baseIndex(): number {
    return this.#durableIndex;
  }

  // ---- writing

  /** A registration needs nothing special, because no other front end could receive the member's retry. */
  async update<T>(token: Token, decide: Decide<T>, options?: UpdateOptions): Promise<Updated<T>> {
    this.#ensureJournal();
    let state: TokenRecord | undefined;
    if (options?.isNew !== true) state = this.#findPending(token)?.after ?? this.load(token);
    let result: T;
    try {
      const decision = decide(state, this.#assignedIndex + 1);
      const { states = [], events = 0 } = decision;
      const rival = this.#checkClaims(states.at(-1));
      if (rival !== undefined)
        return await rival.stored.promise.then(() => this.update(token, decide, options));
      const lastIndex = this.#assignedIndex + events;
      for (const next of states) {
        this.#enqueue(toStoreChange(state, next), lastIndex);
        state = next;
      }
      result = decision.result;
    } finally {
      // Even a rejection waits, because the change that caused it could still be lost.
      await this.#findPending(token)?.stored.promise;
    }
    return { result, index: this.index };
  }

  #findPending(token: Token): PendingChange | undefined {
    return this.#pending.findLast(({ after }) => after.token === token);
  }

  /**
   * Rejects a cluster whose idempotency key or domain belongs to another stored token.
   * @returns another token's pending change that claims one of them. Decide again once it is stored.
   */
  #checkClaims(state: TokenRecord | undefined): PendingChange | undefined {
    if (!isCluster(state)) return undefined;
    const { token, idempotencyHash: hash } = state;
    const { domain } = state.settings;
    if (domain === undefined && hash === undefined) return undefined;
    const isOther = (owner?: { token: Token }): boolean => owner !== undefined && owner.token !== token;
    withRegistryErrors(this.#db.name, () => {
      if (hash && isOther(this.#sql.tokenByIdempotencyHash.get(hash))) rejectUsedKey();
      if (domain && isOther(this.#sql.tokenByDomain.get(reverseLabels(domain)))) rejectTakenDomain(domain);
    });
    return this.#pending.find(
      ({ after }) =>
        ((hash && after.idempotencyHash === hash) ||
          (domain && getCluster(after)?.settings.domain === domain)) &&
        isOther(after),
    );
  }

  #enqueue(change: StoreChange, lastIndex: number): void {
    if (lastIndex > this.#assignedIndex) this.#assignedIndex = lastIndex;
    // A change without an event can still alter DNS, and then needs a new serial.
    else if (this.#journal?.isPublished(change) === true) this.#assignedIndex++;
    const stored = Promise.withResolvers<void>();
    // A decision with several changes only waits for the last one.
    stored.promise.catch(() => {});
    this.#pending.push({ stored, ...change });
    if (this.#pending.length > 1) return;
    const pauseMs = Math.min(COMMIT_PAUSE_MS, this.#nextCommitAt - performance.now());
    if (pauseMs > 0) setTimeout(() => this.flush(), pauseMs);
    else setImmediate(() => this.flush());
  }

  /** Commits the pending changes, notifies the listeners, and lets the requests respond. */
  flush(): void {
    const changes = this.#pending.splice(0);
    if (changes.length === 0) return;
    try {
      this.commit(changes, this.#assignedIndex);
    } catch (error) {
      // A broken invariant stops the process on purpose, because further writes could damage the registry.
      if (error instanceof InvariantError) throw error;
      // A rejected change is the last one of its token, so no other change was decided on top of it.
      const lost = changes.filter((it) => !(error instanceof RejectedChangeError) || it === error.change);
      this.#logFailure({ changes: lost.length, error }, "a batch of changes could not be stored");
      for (const { stored } of lost) stored.reject(error);
      this.#pending = changes.filter((change) => !lost.includes(change));
      return this.flush();
    }
    for (const { stored, before, after } of changes) {
      if (before !== undefined || isCluster(after))
        this.listeners.notifyChange({ token: after.token, before, after: getCluster(after) }, this.index);
      stored.resolve();
    }
  }

  /**
   * Stores the changes atomically and records `index` as the last event. On return, they would survive a power cut.
   * @throws EnvironmentError if the disk fails. Nothing was stored.
   * @throws RejectedChangeError if one change is at fault. Nothing was stored, and the others can be retried.
   */
  commit(changes: readonly StoreChange[], index: number): void {
    assert(index >= this.index, () => `batch up to index ${index} after ${this.index}: the index decreased`);
    // A row holds the whole token, so only each token's last change is written.
    const latest = new Map(changes.map((change) => [change.after.token, change]));
    const records = this.#transact(() => {
      this.#journal?.record(changes, this.index, index);
      this.#sql.setLastIndex.run(index);
      return [...latest.values()].map((change) => this.#save(change, changes));
    });
    this.#durableIndex = index;
    this.#assignedIndex = Math.max(this.#assignedIndex, index);
    this.#nextCommitAt = latest.size >= BUSY_TOKENS_MIN ? performance.now() + COMMIT_PAUSE_MS : 0;
    for (const record of records) {
      // New and deleted tokens are not cached, so that a flood of them does not evict the clusters in use.
      if (isCluster(record) && latest.get(record.token)?.before !== undefined)
        this.#cache.set(record.token, record);
      else this.#cache.delete(record.token);
    }
  }

  /**
   * Writes a token's row, and returns the record as a later read would find it. Only that copy may be cached: a decision's
   * strings can be slices that keep their whole request in memory, and the cache must not hide what storing has changed.
   */
  #save(change: StoreChange, batch: readonly StoreChange[]): TokenRecord {
    try {
      let row = toRow(change.after, change.createdIndex);
      const old = this.#sql.derivedByKey.get(row.token_key);
      // A tombstone that loses its contents stays in its row, which a copy of the registry may have renumbered.
      if (old !== undefined && change.before === undefined && row.state === null)
        row = { ...row, created_index: old.created_index };
      // A token that is created again moves to the end of the table.
      if (old !== undefined && old.created_index !== row.created_index) {
        const hasEnded = old.state === null || batch.some((it) => it.createdIndex === old.created_index);
        assert(hasEnded, () => `a new token would replace the live one in row ${old.created_index}`);
        this.#sql.delete.run(old.created_index);
      }
      if (old?.created_index === row.created_index) this.#sql.update(old, row);
      else this.#sql.upsert(row);
      this.usage.add(row, 1);
      this.usage.add(old, -1);
      return must(parseRow(row), () => "the record does not match its schema");
    } catch (error) {
      const failure = toEnvironmentError(error, this.#db.name);
      throw failure instanceof EnvironmentError ? failure : new RejectedChangeError(change, error);
    }
  }

  /** Deletes a tombstone of a page, and returns whether it was still stored. */
  #dropTombstone({ records }: RecordPage, tombstone: TokenRecord): boolean {
    const row = this.#sql.delete.get(records.get(tombstone) ?? 0);
    this.#cache.delete(tombstone.token);
    this.usage.add(row, -1);
    return row !== undefined;
  }

  /** Runs `work` in a transaction, which is durable on return. */
  #transact<T>(work: () => T): T {
    const commit = (): T => this.#files.write(() => this.#transaction.immediate(work) as T);
    return withRegistryErrors(this.#db.name, () => this.usage.countIfCommitted(commit));
  }

  /** Wraps synchronous work in a promise and translates its errors. */
  #run<T>(work: () => T): Promise<T> {
    return new Promise((resolve) => resolve(withRegistryErrors(this.#db.name, work)));
  }

  // ---- reading

  read(token: Token): Promise<TokenRead> {
    return this.#run(() => ({ state: this.load(token), index: this.index }));
  }

  /** Returns a token's durable state. @throws StoreError record_damaged, unless there is an `onDamaged`. */
  load(token: Token, onDamaged?: OnDamaged): TokenRecord | undefined {
    const cached = this.#cache.get(token);
    if (cached !== undefined) return cached;
    const row = withRegistryErrors(this.#db.name, () => this.#sql.recordByKey.get(tokenToKey(token)));
    if (row === undefined) return undefined;
    const record = parseRow(row);
    if (record !== undefined) this.#cache.set(record.token, record);
    else if (onDamaged !== undefined) onDamaged(createRowError(this.#db, row));
    else throw createRowError(this.#db, row);
    return record;
  }

  #readRecords(rows: Iterable<RecordRow>, countMax: number, onDamaged?: OnDamaged): RecordPage {
    return readRecords(rows, countMax, (row) => onDamaged?.(createRowError(this.#db, row)));
  }

  findTokenByLabel(label: string): Promise<Token | undefined> {
    return this.#run(() => this.#sql.tokenByKey.get(labelToKey(label))?.token);
  }

  findTokenByIdempotencyHash(hash: string): Promise<Token | undefined> {
    return this.#run(() => this.#sql.tokenByIdempotencyHash.get(hash)?.token);
  }

  findDomainOwner(domain: string): Promise<Token | undefined> {
    return this.#run(() => this.#sql.tokenByDomain.get(reverseLabels(domain))?.token);
  }

  hasDomainBelow(domain: string): Promise<boolean> {
    const above = reverseLabels(domain);
    // "/" is the character after ".", so this range covers all subdomains.
    return this.#run(() => this.#sql.domainBetween.get(`${above}.`, `${above}/`) !== undefined);
  }

  readPage(query: Partial<TokenQuery>, onDamaged?: OnDamaged): Promise<ClusterPage> {
    return this.#run(() => {
      const { rows, until } = this.#search(parseCursor(query.cursor), query);
      const { records, fullAt = until } = this.#readRecords(rows, Number.POSITIVE_INFINITY, onDamaged);
      return { clusters: [...records.keys()].filter(isCluster), next: fullAt?.toString() };
    });
  }

  getCursorAfter({ createdIndex }: TokenCluster): string {
    return String(createdIndex);
  }

  /**
   * Starts or ends the journal (see `SqliteJournal.start`). A service calls this once, before any other write. If the
   * disk is full, the start is made up for later, and the secondaries keep their copy until then.
   */
  async startJournal(zoneSettings: string | undefined): Promise<void> {
    this.#unstartedJournal = { zoneSettings };
    await this.#run(() => this.#ensureJournal()).catch((error: unknown) => {
      if (!isDiskFault(error)) throw error;
    });
  }

  #ensureJournal(): void {
    if (this.#unstartedJournal === undefined) return;
    const { zoneSettings } = this.#unstartedJournal;
    const { journal, index } = this.#transact(() => SqliteJournal.start(this.#db, this, zoneSettings));
    this.#unstartedJournal = undefined;
    this.#journal = journal;
    this.#durableIndex = index;
    this.#assignedIndex = index;
  }

  readVersion(onDamaged: OnDamaged): Promise<RegistryVersion> {
    return this.#run(() => {
      this.#ensureJournal();
      const journal = must(this.#journal, () => "a zone transfer from a registry without a journal");
      return journal.getVersion(this.index, onDamaged);
    });
  }

  // ---- housekeeping

  scan(cursor: string | undefined, onDamaged?: OnDamaged): Promise<StatePage> {
    return this.#run(() => {
      const rows = this.#sql.recordsAfter.iterate(parseCursor(cursor));
      return this.#toStatePage(this.#readRecords(rows, SCAN_ROWS, onDamaged));
    });
  }

  openEvictable(_networks: ReadonlySet<string>, now: number): Promise<ReadEvictable> {
    const positions = new Map<string, number>();
    return Promise.resolve((network, count) =>
      this.#run(() => {
        const page = readRecords(
          this.#sql.evictable.iterate(network, positions.get(network) ?? 0, now),
          count,
        );
        positions.set(network, Math.max(0, ...page.records.values()));
        return page.records.size === 0 ? undefined : this.#toStatePage(page);
      }),
    );
  }

  #toStatePage(page: RecordPage): StatePage {
    const drop = (tombstone: Tombstone): boolean => this.#dropTombstone(page, tombstone);
    return {
      states: [...page.records.keys()],
      next: page.fullAt?.toString(),
      forget: (tombstones) => this.#run(() => this.#transact(() => tombstones.filter(drop))),
    };
  }

  runHousekeeping(work: (tokens: ExpiredTokens) => Promise<void>): Promise<void> {
    return work(this);
  }

  tryLockFollowing(): ReturnType<Registry["tryLockFollowing"]> {
    return Promise.resolve({ lost: new AbortController().signal, release: () => Promise.resolve() });
  }

  async hasExpired(now: number): Promise<boolean> {
    return (await this.listExpired(now, 1)).length > 0;
  }

  listExpired(now: number, limit: number): Promise<readonly TokenCluster[]> {
    return this.#run(() => {
      const { records } = readRecords(this.#sql.expired.iterate(now), limit);
      // The record decides, because an operator may have repaired it without the derived columns.
      return [...records.keys()].filter(isCluster).filter((cluster) => isExpired(cluster, now));
    });
  }

  forget(now: number, limit: number): Promise<number> {
    return this.#run(() => {
      const page = readRecords(this.#sql.expiredTombstones.iterate(now), limit);
      const tombstones = [...page.records.keys()].filter((record) => !isCluster(record));
      return this.#transact(() => tombstones.filter((it) => this.#dropTombstone(page, it)).length);
    });
  }

  // ---- the registry as a whole

  readSavedTime(): Promise<number | undefined> {
    return this.#run(() => this.#sql.savedTime.get()?.saved_time ?? undefined);
  }

  saveTime(time: number, systemTime = time): Promise<number | undefined> {
    return this.#run(() => {
      // This runs regularly, so the secondaries also catch up if no token changes after the disk has been cleared.
      this.#ensureJournal();
      const previous = this.#sql.savedTime.get()?.system_time ?? undefined;
      this.#transact(() => this.#sql.saveTime.run(time, systemTime));
      return previous;
    });
  }

  readActivity(): Promise<ReadonlyMap<string, string>> {
    return this.#run(() => new Map(this.#sql.allActivity.all().map((it) => [it.name, it.value])));
  }

  readRecord(name: string): Promise<string | undefined> {
    return this.#run(() => this.#sql.activity.get(name)?.value);
  }

  changeActivity(name: string, change: (text: string | undefined) => object): Promise<void> {
    return this.#run(() => {
      const before = this.#sql.activity.get(name)?.value;
      const after = JSON.stringify(change(before));
      if (after !== before) this.#transact(() => this.#sql.setActivity.run(name, after));
    });
  }

  /** Does nothing, because an open file can always be read, and no other front end could take over the traffic. */
  checkReady(): void {}

  /** Commits a real write. A rollback or a free-space check could succeed on a full or failing disk. */
  async checkWritable(): Promise<void> {
    await this.#run(() => this.#transact(() => this.#sql.probe.run(PROBE_BYTES)));
  }

  stats(): Promise<StoreStats> {
    return this.#run(() => this.usage.readStats());
  }

  /** See `FileGuard.hold`. */
  holdFile(): () => void {
    return this.#files.hold(this.#db);
  }

  async settled(): Promise<void> {
    while (this.#pending.length > 0)
      await Promise.allSettled(this.#pending.map(({ stored }) => stored.promise));
  }

  async close(): Promise<void> {
    await this.#run(() => this.#db.close());
  }
}

function parseCursor(cursor = "0"): number {
  return /^\d{1,15}$/.test(cursor) ? Number(cursor) : rejectCursor();
}

/**
 * The journal of an SQLite registry. Each batch records what its tokens published before it, in its own transaction. A
 * token's state at an earlier index is therefore in its first row since then, and without a row it has not changed.
 */
import type Database from "better-sqlite3";
import type { Token, TokenRecord } from "#discovery/rules/cluster.ts";
import { type PublishedCluster, toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import {
  countSkippedSerials,
  JOURNAL_CHANGES_MAX,
  type RegistryChanges,
  type RegistryVersion,
  type RegistryView,
  toPublishedOrNothing,
} from "../journal.ts";
import type { ClusterPage, Registry } from "../registry.ts";
import type { OnDamaged, StoreChange } from "../store.ts";

/** Beyond this size, the oldest batches are dropped. */
const JOURNAL_BYTES_MAX = 16 * 1024 * 1024;
/** A smaller change counts as this size, so that one limit covers both the bytes and the number of changes. */
const CHANGE_BYTES_MIN = Math.ceil(JOURNAL_BYTES_MAX / JOURNAL_CHANGES_MAX);
/** The size of the row that each batch has for itself. */
const BATCH_BYTES = 32;
const PAGE_ROWS = 1000;

interface CurrentState extends Pick<Registry, "stats" | "findDomainOwner"> {
  load(token: Token, onDamaged: OnDamaged): TokenRecord | undefined;
  readPage(query: { cursor: string }, onDamaged: OnDamaged): Promise<ClusterPage>;
}

export class SqliteJournal {
  readonly #store: CurrentState;
  readonly #sql: ReturnType<typeof prepareStatements>;
  #totalBytes: number;

  /**
   * Continues the journal if the last run kept it under the same settings, and empties it otherwise. With a journal, it
   * also raises the registry's index, so that secondaries fetch whatever the new settings have changed.
   * @param zoneSettings Undefined if the service has no secondaries, and so keeps no journal.
   */
  static start(
    db: Database.Database,
    store: CurrentState,
    zoneSettings?: string,
  ): { journal: SqliteJournal | undefined; index: number } {
    const last = db.prepare("SELECT last_index, zone_settings FROM registry").get() as {
      last_index: number;
      zone_settings: string | null;
    };
    const isContinued = last.zone_settings === (zoneSettings ?? null);
    if (!isContinued) {
      db.exec("DELETE FROM journal");
      db.prepare("UPDATE registry SET zone_settings = ?").run(zoneSettings ?? null);
    }
    if (zoneSettings === undefined) return { journal: undefined, index: last.last_index };
    const journal = new SqliteJournal(db, store);
    const index = last.last_index + countSkippedSerials(last.last_index, Date.now());
    if (isContinued) journal.record([], last.last_index, index);
    db.prepare("UPDATE registry SET last_index = ?").run(index);
    return { journal, index };
  }

  private constructor(db: Database.Database, store: CurrentState) {
    this.#store = store;
    this.#sql = prepareStatements(db);
    this.#totalBytes = this.#sql.totalBytes.get() ?? 0;
  }

  /** Whether a change alters what DNS publishes. Such a change must raise the index. */
  isPublished({ before, after }: StoreChange): boolean {
    return serialize(before) !== serialize(after);
  }

  /** Records a batch that takes the registry from the index `since` to `index`. Call it in the batch's transaction. */
  record(changes: readonly StoreChange[], since: number, index: number): void {
    if (index === since) return;
    for (const { before, after } of changes) {
      const published = serialize(before);
      if (published === serialize(after)) continue;
      this.#totalBytes += Math.max(published?.length ?? 0, CHANGE_BYTES_MIN);
      this.#sql.insert.run(
        since,
        after.token,
        published,
        before?.createdIndex,
        before?.settings.domain,
        this.#totalBytes,
      );
    }
    this.#totalBytes += BATCH_BYTES;
    this.#sql.insert.run(since, "", null, null, null, this.#totalBytes);
    this.#sql.trim.run(this.#totalBytes - JOURNAL_BYTES_MAX);
  }

  /**
   * Returns the version at an index. Once the journal has dropped that index, it shows later states. A full transfer can
   * accept that, because the secondary's next transfer will then be a full one too.
   */
  getVersion(index: number, onDamaged: OnDamaged): RegistryVersion {
    return {
      ...this.#getView(index, onDamaged),
      index,
      all: () => this.#readAll(index, onDamaged),
      countTokens: async () => (await this.#store.stats()).clusters,
      findChanges: (since) => this.#findChanges(since, index, this.#getView(since, onDamaged)),
    };
  }

  /** Reads the clusters a page at a time, and replaces those that have changed or gone since `index`. */
  async *#readAll(index: number, onDamaged: OnDamaged): AsyncGenerator<PublishedCluster> {
    for (let after = 0; after < index; await ownLane.nextTurn()) {
      const { clusters, next } = await this.#store.readPage({ cursor: String(after) }, onDamaged);
      const until = Number(next ?? index);
      const rows = this.#sql.firstByCluster.all(after, Math.min(until, index), index);
      for (const { published } of rows)
        if (published !== null) yield JSON.parse(published) as PublishedCluster;
      for (const cluster of clusters) {
        if (cluster.createdIndex > index || rows.some((row) => row.cluster === cluster.createdIndex))
          continue;
        yield toPublishedCluster(cluster);
      }
      after = until;
    }
  }

  #getView(index: number, onDamaged: OnDamaged): RegistryView {
    const find = (token: Token): PublishedCluster | undefined => {
      const published = this.#sql.firstByToken.get(token, index);
      if (published === null) return undefined;
      if (published !== undefined) return JSON.parse(published) as PublishedCluster;
      return toPublishedOrNothing(this.#store.load(token, onDamaged));
    };
    return {
      find: (token) => new Promise((resolve) => resolve(find(token))),
      findByDomain: async (domain) => {
        const current = await this.#store.findDomainOwner(domain);
        const token = this.#sql.firstByDomain.get(domain, index) ?? current;
        const cluster = token === undefined ? undefined : find(token);
        return cluster?.settings.domain === domain ? cluster : undefined;
      },
    };
  }

  async #findChanges(since: number, index: number, view: RegistryView): Promise<RegistryChanges | undefined> {
    const isKnown = (): boolean => this.#sql.batch.get(since) !== undefined;
    const tokens = new Set<Token>();
    for (let last = { since, token: "" }; isKnown(); await ownLane.nextTurn()) {
      const rows = this.#sql.page.all(last.since, last.token, index, PAGE_ROWS);
      for (const row of rows) if (row.token !== "") tokens.add(row.token);
      if (rows.length < PAGE_ROWS) break;
      last = rows.at(-1) ?? last;
    }
    if (!isKnown()) return undefined;
    const check = (cluster: PublishedCluster | undefined): PublishedCluster | undefined => {
      if (isKnown()) return cluster;
      throw new EnvironmentError(
        "transfer_too_slow",
        "the journal has dropped the changes of a zone transfer",
      );
    };
    const before: RegistryView = {
      find: (token) => view.find(token).then(check),
      findByDomain: (domain) => view.findByDomain(domain).then(check),
    };
    return { tokens, before };
  }
}

function serialize(state: TokenRecord | undefined): string | null {
  const published = toPublishedOrNothing(state);
  return published === undefined ? null : JSON.stringify(published);
}

function prepareStatements(db: Database.Database) {
  const prepareColumn = <Value>(sql: string) => db.prepare<unknown[], Value>(sql).pluck();
  return {
    // A token can change several times in a batch, and its first state counts.
    insert: db.prepare("INSERT OR IGNORE INTO journal VALUES (?, ?, ?, ?, ?, ?)"),
    trim: db.prepare(
      "DELETE FROM journal WHERE since < (SELECT since FROM journal WHERE total_bytes > ? ORDER BY since LIMIT 1)",
    ),
    totalBytes: prepareColumn<number | null>(
      "SELECT total_bytes FROM journal WHERE since = (SELECT max(since) FROM journal) AND token = ''",
    ),
    batch: db.prepare("SELECT 1 FROM journal WHERE since = ? AND token = ''"),
    page: db.prepare<unknown[], { since: number; token: Token }>(
      "SELECT since, token FROM journal WHERE (since, token) > (?, ?) AND since < ? ORDER BY since, token LIMIT ?",
    ),
    firstByToken: prepareColumn<string | null>(
      "SELECT published FROM journal WHERE token = ? AND token != '' AND since >= ? ORDER BY since LIMIT 1",
    ),
    // With min(), SQLite takes the other columns from the row that has the minimum.
    firstByCluster: db.prepare<unknown[], { cluster: number; published: string | null }>(
      `SELECT cluster, published, min(since) FROM journal INDEXED BY journal_by_cluster
       WHERE cluster > ? AND cluster <= ? AND since >= ? GROUP BY cluster`,
    ),
    firstByDomain: prepareColumn<Token>(
      "SELECT token FROM journal WHERE domain = ? AND since >= ? ORDER BY since LIMIT 1",
    ),
  };
}

/**
 * The registry of a single process, over a store that only this process uses. Writes are decided on the newest state,
 * including staged changes, while reads see only durable state. All tokens share one sequence of indexes.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Logger } from "pino";
import { must } from "#lib/assert.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { planMemory } from "../config/memory-plan.ts";
import { getLastCreationIndex, type Token, type TokenCluster, type Tombstone } from "../rules/cluster.ts";
import {
  isCluster,
  type RegistrationPlan,
  rejectTakenDomain,
  type StoredTokenState,
} from "../rules/cluster-rules.ts";
import { rejectUsedKey } from "../rules/idempotency.ts";
import { rejectCursor } from "../rules/rejection.ts";
import type { TokenQuery } from "../rules/requests.ts";
import { ChangeListeners } from "./change-listeners.ts";
import { GroupCommit } from "./group-commit.ts";
import type { RegistryVersion } from "./journal.ts";
import type {
  ClusterPage,
  Decide,
  ExpiredTokens,
  ReadEvictable,
  Registry,
  StatePage,
  TokenRead,
  Updated,
} from "./registry.ts";
import type { SqliteStore } from "./sqlite/sqlite.ts";
import type { StoreChange, StoreStats } from "./store.ts";
import { TokenCache, type TokenEntry } from "./token-cache.ts";
import type { Usage } from "./usage.ts";

export class LocalRegistry implements Registry {
  readonly listeners: ChangeListeners;
  readonly usage: Usage;
  readonly #store: SqliteStore;
  readonly #commits: GroupCommit;
  readonly #tokens: TokenCache;
  /** The domains and idempotency hashes of new clusters that are not durable yet. Each promise resolves when its claim has ended. */
  readonly #claims = new Map<string, Promise<void>>();

  /** The registry takes ownership of the store and closes it. */
  constructor(store: SqliteStore, parent: Logger, cacheBytes = planMemory().tokenCacheBytes) {
    const logger = parent.child({ caller: "discovery/registry" });
    const logFailedBatch = createThrottledLog((fields, msg) => logger.error(fields, msg));
    this.listeners = new ChangeListeners(logger);
    this.usage = store.usage;
    this.#store = store;
    this.#tokens = new TokenCache((token) => store.load(token), cacheBytes);
    this.#commits = new GroupCommit(store, {
      committed: (changes) => {
        // The whole batch must be visible before any listener runs, because a listener may read any token.
        for (const { token, after, tombstone } of changes) this.#tokens.commit(token, after ?? tombstone);
        for (const change of changes) this.listeners.notifyChange(change, this.index);
      },
      failed: (changes, error) => {
        logFailedBatch({ changes: changes.length, error }, "a batch of changes could not be stored");
        for (const change of changes) this.#tokens.drop(change.token);
      },
    });
  }

  get index(): number {
    return this.#commits.durable;
  }

  get baseIndex(): number {
    return this.#commits.durable;
  }

  read(token: Token): Promise<TokenRead> {
    return new Promise((resolve) => resolve({ state: this.#tokens.get(token).durable, index: this.index }));
  }

  insert(build: (nextIndex: number) => TokenCluster): Promise<TokenCluster> {
    const cluster = build(this.#commits.nextIndex);
    const { token, domain, idempotencyHash } = cluster;
    if (domain === undefined && idempotencyHash === undefined) return this.#stageNew(cluster);
    const stage = (): Promise<TokenCluster> => this.#stageNew(build(this.#commits.nextIndex));
    const claim = domain === undefined ? stage : () => this.#claim(domain, token, stage);
    if (idempotencyHash === undefined) return claim();
    return this.#runExclusively(idempotencyHash, async () =>
      (await this.findTokenByIdempotencyHash(idempotencyHash)) === undefined ? claim() : rejectUsedKey(),
    );
  }

  /** Runs `work` while no other token has the domain or can get it. @throws RefusedError domain_taken. */
  #claim<T>(domain: string, token: Token, work: () => Promise<T>): Promise<T> {
    return this.#runExclusively(domain, async () =>
      ((await this.findDomainOwner(domain)) ?? token) === token ? work() : rejectTakenDomain(domain),
    );
  }

  async #runExclusively<T>(name: string, work: () => Promise<T>): Promise<T> {
    while (this.#claims.has(name)) await this.#claims.get(name);
    const ended = Promise.withResolvers<void>();
    this.#claims.set(name, ended.promise);
    try {
      return await work();
    } finally {
      this.#claims.delete(name);
      ended.resolve();
    }
  }

  /** Stages a newly minted token. It needs no cache entry, because no client knows it before it is acknowledged. */
  async #stageNew(cluster: TokenCluster): Promise<TokenCluster> {
    await this.#commits.stage(
      { token: cluster.token, before: undefined, after: cluster },
      getLastCreationIndex(cluster),
    );
    return cluster;
  }

  /** @param claimed The domain that the decision may give to the token. Only this method's recursive call passes it. */
  async update<T>(token: Token, decide: Decide<T>, claimed?: string): Promise<Updated<T>> {
    const entry = this.#tokens.get(token);
    const { nextIndex } = this.#commits;
    let result: T;
    try {
      const decision = decide(entry.newest, nextIndex);
      const domain = getDomain(decision.states?.at(-1));
      if (domain !== undefined && domain !== claimed && domain !== getDomain(entry.newest))
        return await this.#claim(domain, token, () => this.update(token, decide, domain));
      for (const state of decision.states ?? [])
        this.#stage(entry, state, nextIndex - 1 + (decision.events ?? 0));
      result = decision.result;
    } finally {
      await this.#tokens.pendingCommit(token);
    }
    return { result, index: this.index };
  }

  /** One write is enough, because no other front end could receive the member's retry. */
  register(token: Token, decide: Decide<RegistrationPlan>): Promise<Updated<RegistrationPlan>> {
    return this.update(token, decide);
  }

  #stage(entry: TokenEntry, state: TokenCluster | Tombstone, lastIndex: number): void {
    const { token, newest } = entry;
    const before = isCluster(newest) ? newest : undefined;
    const change: StoreChange = isCluster(state)
      ? { token, before, after: state }
      : {
          token,
          before: must(before, () => "a tombstone must replace a cluster"),
          after: undefined,
          tombstone: state,
        };
    // A change without an event can still alter DNS, and then needs a new serial.
    const needsIndex =
      lastIndex < this.#commits.nextIndex && this.#store.journal?.isPublished(change) === true;
    const index = needsIndex ? this.#commits.nextIndex : lastIndex;
    this.#tokens.stage(entry, state, this.#commits.stage(change, index));
  }

  findTokenByLabel(label: string): Promise<Token | undefined> {
    return this.#store.findTokenByLabel(label);
  }

  findTokenByIdempotencyHash(hash: string): Promise<Token | undefined> {
    return this.#store.findTokenByIdempotencyHash(hash);
  }

  async findDomainOwner(domain: string): Promise<Token | undefined> {
    return (await this.#store.loadByDomain(domain))?.token;
  }

  hasDomainBelow(domain: string): Promise<boolean> {
    return this.#store.hasDomainBelow(domain);
  }

  readVersion(): Promise<RegistryVersion> {
    const journal = must(this.#store.journal, () => "a zone transfer from a registry without a journal");
    return Promise.resolve(journal.getVersion(this.index));
  }

  async readPage(query: TokenQuery): Promise<ClusterPage> {
    const { cursor = "0" } = query;
    if (!/^\d{1,15}$/.test(cursor)) rejectCursor();
    const { clusters, until } = await this.#store.search(Number(cursor), query);
    return { clusters, next: until?.toString() };
  }

  getCursorAfter({ createdIndex }: TokenCluster): string {
    return String(createdIndex);
  }

  async scan(cursor = "0"): Promise<StatePage> {
    if (!/^\d{1,15}$/.test(cursor)) rejectCursor();
    const { rows, until } = await this.#store.scan(Number(cursor));
    return this.#toPage(rows, until?.toString());
  }

  openEvictable(_networks: ReadonlySet<string>, now: number): Promise<ReadEvictable> {
    const positions = new Map<string, number>();
    return Promise.resolve(async (network, count) => {
      const rows = await this.#store.listEvictable(network, positions.get(network) ?? 0, now, count);
      positions.set(network, Math.max(0, ...rows.values()));
      return rows.size === 0 ? undefined : this.#toPage(rows, undefined);
    });
  }

  /** @param rows The states with their creation indexes. */
  #toPage(rows: ReadonlyMap<TokenCluster | Tombstone, number>, next: string | undefined): StatePage {
    const forget: StatePage["forget"] = async (tombstones) => {
      // A token with a staged change is being created again, and its cache entry must stay.
      const idle = tombstones.filter(({ token }) => this.#tokens.pendingCommit(token) === undefined);
      const dropping = this.#store.forgetRows(idle.flatMap((it) => rows.get(it) ?? []));
      for (const { token } of idle) this.#tokens.drop(token);
      const dropped = new Set<number | undefined>(await dropping);
      return idle.filter((it) => dropped.has(rows.get(it)));
    };
    return { states: [...rows.keys()], next, forget };
  }

  async hasExpired(now: number): Promise<boolean> {
    return (await this.#store.listExpired(now, 1)).length > 0;
  }

  runHousekeeping(work: (tokens: ExpiredTokens) => Promise<void>): Promise<void> {
    return work(this.#store);
  }

  readSavedTime(): Promise<number | undefined> {
    return this.#store.readSavedTime();
  }

  saveTime(time: number, systemTime?: number): Promise<number | undefined> {
    return this.#store.saveTime(time, systemTime);
  }

  readActivity(): Promise<ReadonlyMap<string, string>> {
    return this.#store.readActivity();
  }

  changeActivity(name: string, change: (text: string | undefined) => object): Promise<void> {
    return this.#store.changeActivity(name, change);
  }

  /** Does nothing, because an open store can always be read, and no other front end could take over the traffic. */
  checkReady(): void {}

  checkWritable(): Promise<void> {
    return this.#store.checkWritable();
  }

  stats(): Promise<StoreStats> {
    return this.#store.stats();
  }

  async settled(): Promise<void> {
    // An update that is still claiming a domain has staged nothing yet.
    await nextTurn();
    await this.#commits.settled();
  }

  close(): Promise<void> {
    return this.#store.close();
  }
}

function getDomain(state: StoredTokenState): string | undefined {
  return isCluster(state) ? state.domain : undefined;
}

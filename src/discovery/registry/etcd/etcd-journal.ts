/**
 * The journal of a registry in etcd, which is etcd's own history. Each version of the key `updated` lists the tokens of
 * its batch, and their old states can be read at an old revision until a compaction removes it.
 *
 * Front ends may have different DNS settings, and so give out different records for one serial. The key `zones`
 * therefore names the settings of all transfers since it was last written, and the journal begins there.
 */
import type { Token } from "#discovery/rules/cluster.ts";
import type { PublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import type { TxnOperation } from "#etcd-api/client/keyspace.ts";
import { SILENCE_MS_MAX } from "../front-ends.ts";
import {
  countSkippedSerials,
  JOURNAL_CHANGES_MAX,
  type RegistryChanges,
  type RegistryVersion,
  type RegistryView,
  toPublishedOrNothing,
} from "../journal.ts";
import { createDamageError, type OnDamaged, StoreError } from "../store.ts";
import { parseMeta } from "./meta.ts";
import type { PeerClocks } from "./peer-clocks.ts";
import { type ScannedToken, scanTokens } from "./scan.ts";
import type { StoreLink } from "./store-link.ts";
import { parseEntry } from "./token-entry.ts";

/** etcd allows 128 operations in a transaction. */
const REVISIONS_PER_READ_MAX = 100;
/** A longer search for changes gives up, because Knot waits only five seconds for the first message. */
const SEARCH_MS_MAX = 3000;

export class EtcdJournal {
  readonly #link: StoreLink;
  readonly #clocks: PeerClocks;
  readonly #zoneSettings: string;
  #hasStarted = false;

  constructor(link: StoreLink, clocks: PeerClocks, zoneSettings: string) {
    this.#link = link;
    this.#clocks = clocks;
    this.#zoneSettings = zoneSettings;
  }

  /**
   * Raises the serial once, so that secondaries fetch whatever this front end's settings have changed. Call it whenever
   * the store has answered, because it does not reject if the store is full or has gone again.
   */
  async start(): Promise<void> {
    if (this.#hasStarted) return;
    const link = this.#link;
    try {
      const lastUsedAt = (await this.#clocks.readLastTime()) ?? Date.now();
      // No front end has been running, so none would have noticed a restore.
      if (Date.now() - lastUsedAt > SILENCE_MS_MAX) {
        const { revision } = await link.range({ key: link.layout.meta });
        await link.modify(link.layout.meta, (pair) => {
          const meta = parseMeta(pair);
          const skipped = countSkippedSerials(meta.serialBase + revision, Date.now());
          return { ...meta, serialBase: meta.serialBase + skipped };
        });
      }
      await this.#readPosition();
      await link.put(link.layout.updated, "[]");
      this.#hasStarted = true;
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
    }
  }

  async readVersion(onDamaged: OnDamaged): Promise<RegistryVersion> {
    const { serialBase, updated, begin, revision } = await this.#readPosition();
    return {
      ...this.#getView(revision, onDamaged),
      index: serialBase + updated,
      all: () => this.#readAll(revision, onDamaged),
      countTokens: async () =>
        (await this.#link.range({ ...this.#link.layout.tokens, countOnly: true })).count,
      findChanges: async (since) =>
        since - serialBase < begin ? undefined : this.#findChanges(since - serialBase, revision, onDamaged),
    };
  }

  async *#readAll(revision: number, onDamaged: OnDamaged): AsyncGenerator<PublishedCluster> {
    for await (const scanned of scanTokens(this.#link.range, this.#link.layout, revision)) {
      const published = this.#toPublished(scanned, onDamaged);
      if (published !== undefined) yield published;
    }
  }

  #toPublished({ token, pair, entry }: ScannedToken, onDamaged: OnDamaged): PublishedCluster | undefined {
    const { layout } = this.#link;
    if (entry === undefined) onDamaged(createDamageError(layout.prefix, layout.describePlace(token, pair)));
    return toPublishedOrNothing(entry?.state);
  }

  /** Reads the registry's position at a revision at which `zones` names our settings. */
  async #readPosition(): Promise<{ serialBase: number; updated: number; begin: number; revision: number }> {
    const { layout } = this.#link;
    const queries = [layout.meta, layout.updated, layout.zones].map((key) => ({ key }));
    let { ranges, revision } = await this.#link.readAll(queries);
    // Another base gives each revision another serial, so it also begins a new journal.
    const value = `${this.#zoneSettings} ${parseMeta(ranges[0]?.pairs[0]).serialBase}`;
    if (ranges[2]?.pairs[0]?.value !== value) {
      const reads = queries.map((query): TxnOperation => ({ type: "range", ...query }));
      const success: TxnOperation[] = [{ type: "put", key: layout.zones, value }, ...reads];
      ({ ranges, revision } = await this.#link.write({ compare: [], success }));
    }
    const [meta, updated, zones] = ranges.map(({ pairs }) => pairs[0]);
    const { serialBase } = parseMeta(meta);
    return {
      serialBase,
      updated: updated?.modRevision ?? 0,
      begin: zones?.modRevision ?? revision,
      revision,
    };
  }

  /**
   * Goes back through the versions of `updated`, from `revision` to the one that was written at `since`. It never reads
   * at `since` itself, because a quiet registry's last change may be older than the last compaction.
   */
  async #findChanges(
    since: number,
    revision: number,
    onDamaged: OnDamaged,
  ): Promise<RegistryChanges | undefined> {
    const key = this.#link.layout.updated;
    const tokens = new Set<Token>();
    const deadline = this.#link.timers.now() + SEARCH_MS_MAX;
    let changes = 0;
    /** The last revision before all the batches that have been read. */
    let next = revision;
    while (changes <= JOURNAL_CHANGES_MAX && this.#link.timers.now() < deadline) {
      const length = Math.min(changes + 1, REVISIONS_PER_READ_MAX, next - since + 1);
      if (length < 1) return undefined;
      const queries = Array.from({ length }, (_, back) => ({ key, revision: next - back }));
      const result = await this.#link.readAll(queries).catch(ignoreCompaction);
      if (result === undefined) return undefined;
      for (const { pairs } of result.ranges) {
        const { modRevision = 0, value = "" } = pairs[0] ?? {};
        if (modRevision === since) return { tokens, before: this.#getView(next, onDamaged) };
        if (modRevision > next) continue;
        // `quorate registry copy` does not list its tokens.
        if (modRevision < since || value === "") return undefined;
        const batch = JSON.parse(value) as Token[];
        for (const token of batch) tokens.add(token);
        changes += Math.max(batch.length, 1);
        next = modRevision - 1;
      }
    }
    return undefined;
  }

  #getView(revision: number, onDamaged: OnDamaged): RegistryView {
    const link = this.#link;
    const find: RegistryView["find"] = async (token) => {
      const [pair] = (await link.range({ key: link.layout.tokenKey(token), revision })).pairs;
      return pair && this.#toPublished({ token, pair, entry: parseEntry(token, pair.value) }, onDamaged);
    };
    return {
      find,
      findByDomain: async (domain) => {
        const [owner] = (await link.range({ key: link.layout.domainKey(domain), revision })).pairs;
        return owner && find(owner.value as Token);
      },
    };
  }
}

function ignoreCompaction(error: unknown): undefined {
  if (error instanceof StoreError && error.cause instanceof EtcdError && error.cause.is("compacted"))
    return undefined;
  throw error;
}

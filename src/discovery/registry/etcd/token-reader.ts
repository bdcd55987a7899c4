/** Reads tokens in batches, and caches the newest version that a read, a write or the watch has returned. */
import { LRUCache } from "lru-cache";
import type { Token } from "#discovery/rules/cluster.ts";
import { computeHashedLabel } from "#discovery/rules/dns/dns-label.ts";
import type { KeyspacePair, RangeQuery, RangeResult } from "#etcd-api/client/keyspace.ts";
import { createDamageError } from "../store.ts";
import { Batcher } from "./batcher.ts";
import type { StoreLink } from "./store-link.ts";
import { parseEntry, type TokenEntry } from "./token-entry.ts";

const ENTRY_BYTES = 600;
/** A batch's tokens are all parsed at once, outside any turn, and a flood of DNS queries can fill every batch with large ones. */
const DNS_BATCH_ITEMS_MAX = 16;

/** A token's key as it was at `revision`. */
export interface TokenVersion {
  readonly revision: number;
  /** 0 if the key does not exist. */
  readonly modRevision: number;
  /** Undefined if the key does not exist or its value is unreadable. */
  readonly entry: TokenEntry | undefined;
  /** The length of the value. */
  readonly bytes: number;
}

interface Pin {
  calls: number;
  newest: TokenVersion | undefined;
}

/** DNS has its own lane with one request in flight, so that a flood of random names delays only DNS. */
export type ReadLane = "members" | "dns";

export class EtcdTokenReader {
  readonly #link: StoreLink;
  readonly #lanes: Readonly<Record<ReadLane, Batcher<RangeQuery, RangeResult>>>;
  /** Reads that have not been sent. A request must not share a read that was sent before the request arrived. */
  readonly #unsent = new Map<string, Promise<RangeResult>>();
  readonly #cache: LRUCache<Token, TokenVersion>;
  /** The cached tokens by hashed label, so that DNS finds them without a read, also during an outage. */
  readonly #labels = new Map<string | undefined, Token>();
  /**
   * The cache has seen every change after this revision. A response from an older revision may lack a change that the
   * cache has forgotten.
   */
  #completeSince = 0;
  /**
   * Tokens with a call in flight. The watch can deliver a newer version before the response arrives, and that version
   * must not be evicted in the meantime.
   */
  readonly #pinned = new Map<Token, Pin>();

  /** @param cacheBytes Beyond this estimated size, the least recently used token is evicted. */
  constructor(link: StoreLink, cacheBytes: number) {
    this.#link = link;
    this.#cache = new LRUCache<Token, TokenVersion>({
      maxSize: cacheBytes,
      sizeCalculation: ({ bytes }) => ENTRY_BYTES + 2 * bytes,
      onInsert: (_version, token, reason) =>
        reason === "add" && this.#labels.set(computeHashedLabel(token), token),
      dispose: (_version, token, reason) =>
        reason !== "set" && this.#labels.delete(computeHashedLabel(token)),
    });
    const lane = (name: ReadLane, inFlightMax: number, itemsMax?: number): Batcher<RangeQuery, RangeResult> =>
      new Batcher(link, {
        inFlightMax,
        itemsMax,
        send: async (queries) => {
          for (const { key } of queries) this.#unsent.delete(name + key);
          return (await link.readAll(queries)).ranges;
        },
      });
    this.#lanes = { members: lane("members", 4), dns: lane("dns", 1, DNS_BATCH_ITEMS_MAX) };
  }

  /** Returns a version that includes every change that the watch has delivered. */
  getCached(token: Token): TokenVersion | undefined {
    return this.#pinned.get(token)?.newest ?? this.#cache.get(token);
  }

  /** @throws StoreError */
  async findTokenByLabel(label: string): Promise<Token | undefined> {
    const cached = this.#labels.get(label);
    if (cached !== undefined) return cached;
    const { layout } = this.#link;
    const [pair] = (await this.range({ key: layout.labelKey(label) }, "dns")).pairs;
    return pair && layout.parseToken(pair);
  }

  /** A linearizable read, which also includes every change that the watch has delivered. @throws StoreError */
  read(token: Token, lane: ReadLane = "members"): Promise<TokenVersion> {
    return this.withPin(token, async () => {
      for (;;) {
        const { pairs, revision } = await this.range({ key: this.#link.layout.tokenKey(token) }, lane);
        if (revision >= this.#completeSince)
          return this.remember(token, this.decode(token, pairs[0], revision));
      }
    });
  }

  /** A linearizable read. Queries with the same `key` must be equal. @throws StoreError */
  async range(query: RangeQuery, lane: ReadLane): Promise<RangeResult> {
    this.#link.checkUp();
    const name = lane + query.key;
    const result = this.#unsent.get(name) ?? this.#lanes[lane].add(query, Buffer.byteLength(query.key));
    this.#unsent.set(name, result);
    try {
      return await result;
    } finally {
      if (this.#unsent.get(name) === result) this.#unsent.delete(name);
    }
  }

  /** Pins a token while running calls whose responses are passed to `remember`. */
  async withPin<T>(token: Token, calls: () => Promise<T>): Promise<T> {
    const pin = this.#pinned.get(token) ?? { calls: 0, newest: undefined };
    this.#pinned.set(token, pin);
    pin.calls++;
    try {
      return await calls();
    } finally {
      if (--pin.calls === 0) this.#pinned.delete(token);
    }
  }

  /**
   * Every cached record comes from here. A decision's own record must not be cached, because its strings can be slices
   * that keep a whole request in memory.
   */
  decode(
    token: Token,
    pair: Pick<KeyspacePair, "modRevision" | "value"> | undefined,
    revision: number,
  ): TokenVersion {
    if (pair === undefined) return { revision, modRevision: 0, entry: undefined, bytes: 0 };
    const { modRevision, value } = pair;
    const cached = this.getCached(token);
    const known = cached?.modRevision === modRevision ? cached : undefined;
    return { revision, modRevision, entry: known?.entry ?? parseEntry(token, value), bytes: value.length };
  }

  /** Caches a version, and returns the newest known version, which may be newer than the given one. */
  remember(token: Token, version: TokenVersion): TokenVersion {
    const known = this.getCached(token);
    if (known !== undefined && known.revision >= version.revision) return known;
    if (version.revision < this.#completeSince) return version;
    const pin = this.#pinned.get(token);
    if (pin !== undefined) pin.newest = version;
    // Unknown tokens are not cached, or random requests could evict real clusters.
    if (version.entry === undefined) this.#cache.delete(token);
    else this.#cache.set(version.entry.state.token, version);
    return version;
  }

  /** Forgets all versions. @param revision The watch will deliver the changes after this revision. */
  clear(revision: number): void {
    this.#completeSince = revision;
    this.#cache.clear();
    for (const pin of this.#pinned.values()) pin.newest = undefined;
  }

  /**
   * Returns a version's entry, or undefined if the key does not exist.
   * @throws StoreError record_damaged if the value is unreadable.
   */
  requireEntry(token: Token, version: TokenVersion): TokenEntry | undefined {
    if (!isUnreadable(version)) return version.entry;
    const { layout } = this.#link;
    throw createDamageError(layout.prefix, layout.describePlace(token, version));
  }
}

/** Whether the key exists, but its value is damaged or has another format. */
export function isUnreadable({ modRevision, entry }: TokenVersion): boolean {
  return modRevision !== 0 && entry === undefined;
}

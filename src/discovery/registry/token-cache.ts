/** Caches the durable and the staged state of tokens. A token with staged changes is never evicted. */
import { LRUCache } from "lru-cache";
import { assert } from "#lib/assert.ts";
import type { Token } from "../rules/cluster.ts";
import { isCluster, type TokenState } from "../rules/cluster-rules.ts";
import type { Store } from "./store.ts";

/** Beyond either limit, the least recently used cluster is evicted. A single cluster can take megabytes. */
const CACHED_CLUSTERS_MAX = 100_000;
const CACHED_BYTES_MAX = 128 * 1024 * 1024;
/** A cached token. `newest` differs from `durable` while a change is staged. */
export interface TokenEntry {
  readonly token: Token;
  readonly durable: TokenState;
  readonly newest: TokenState;
}

interface MutableEntry extends TokenEntry {
  durable: TokenState;
  newest: TokenState;
  stored?: Promise<void>;
}

/**
 * Get an entry with `resident(token) ?? adopt(await load(token))` and use it before the next `await`. A token has only
 * one entry at a time, so each decision builds on the previous one.
 */
export class TokenCache {
  readonly #read: Store["load"];
  readonly #cache = new LRUCache<Token, MutableEntry>({
    maxSize: CACHED_BYTES_MAX,
    sizeCalculation: ({ durable }) => estimateBytes(durable),
  });
  /** Entries with staged changes. */
  readonly #staged = new Map<Token, MutableEntry>();
  /** Pending store reads, shared by concurrent requests for the same token. */
  readonly #loading = new Map<Token, Promise<TokenEntry>>();

  constructor(read: Store["load"]) {
    this.#read = read;
  }

  resident(token: Token): TokenEntry | undefined {
    return this.#staged.get(token) ?? this.#cache.get(token);
  }

  /** Settles with the token's last staged change. Undefined if no change is staged. */
  pendingCommit(token: Token): Promise<void> | undefined {
    return this.#staged.get(token)?.stored;
  }

  /** Reads a token that is not resident. @throws EnvironmentError when the store cannot be read. */
  load(token: Token): Promise<TokenEntry> {
    const pending = this.#loading.get(token);
    if (pending !== undefined) return pending;
    const loading = this.#read(token)
      .then((state): TokenEntry => ({ token, durable: state, newest: state }))
      .finally(() => this.#loading.delete(token));
    this.#loading.set(token, loading);
    return loading;
  }

  /**
   * Caches a loaded entry, unless a concurrent request already did. The entry cannot be stale, because a change needs
   * an entry first and commits in a later turn of the event loop.
   */
  adopt(loaded: TokenEntry): TokenEntry {
    const resident = this.resident(loaded.token);
    if (resident !== undefined) return resident;
    // Unknown tokens are not cached, or random requests could evict real clusters.
    if (loaded.durable !== undefined) this.#insert(loaded);
    return loaded;
  }

  /** Records a staged change. The next decision builds on `newest`. */
  stage(entry: TokenEntry, newest: TokenState, stored: Promise<void>): void {
    const resident = this.resident(entry.token);
    assert(resident === undefined || resident === entry, () => "one token has two entries in memory");
    const mutable: MutableEntry = entry;
    mutable.newest = newest;
    mutable.stored = stored;
    this.#staged.set(entry.token, mutable);
  }

  /** Makes a token's oldest staged change visible to reads, once it is durable. */
  commit(token: Token, durable: TokenState): void {
    const entry = this.#staged.get(token);
    // A newly minted token has no entry.
    if (entry === undefined) return;
    entry.durable = durable;
    if (entry.durable !== entry.newest) return;
    this.#staged.delete(token);
    // lru-cache recomputes the size of the same object only if it is deleted first.
    this.#cache.delete(token);
    this.#insert(entry);
  }

  /** Enforces the count limit itself, because lru-cache's `max` would allocate every slot at start-up. */
  #insert(entry: MutableEntry): void {
    this.#cache.set(entry.token, entry);
    if (this.#cache.size > CACHED_CLUSTERS_MAX) this.#cache.pop();
  }

  /** Forgets a token whose staged changes were lost. The next request reads it from the store. */
  drop(token: Token): void {
    this.#cache.delete(token);
    this.#staged.delete(token);
  }
}

export function estimateBytes(state: TokenState): number {
  if (!isCluster(state)) return 256;
  const refused = state.refusals?.reduce(
    (sum, { name, reason }) => sum + 100 + 3 * (name.length + reason.length),
    0,
  );
  const signed = state.signed === undefined ? 0 : 8 * JSON.stringify(state.signed).length;
  return state.members.reduce(
    (sum, member) => sum + 400 + 4 * member.value.length,
    512 + 64 * state.removed.length + (refused ?? 0) + signed,
  );
}

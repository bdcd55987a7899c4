/** Caches the durable and the staged state of tokens. A token with staged changes is never evicted. */
import { LRUCache } from "lru-cache";
import { assert } from "#lib/assert.ts";
import type { Token } from "../rules/cluster.ts";
import { isCluster, type StoredTokenState } from "../rules/cluster-rules.ts";

/** A cached token. `newest` differs from `durable` while a change is staged. */
export interface TokenEntry {
  readonly token: Token;
  readonly durable: StoredTokenState;
  readonly newest: StoredTokenState;
}

interface MutableEntry extends TokenEntry {
  durable: StoredTokenState;
  newest: StoredTokenState;
  stored?: Promise<void>;
}

export class TokenCache {
  readonly #load: (token: Token) => StoredTokenState;
  readonly #cache: LRUCache<Token, MutableEntry>;
  /** Entries with staged changes. */
  readonly #staged = new Map<Token, MutableEntry>();

  /** @param bytesMax Beyond this estimated size, the least recently used token is evicted. */
  constructor(load: (token: Token) => StoredTokenState, bytesMax: number) {
    this.#cache = new LRUCache({
      maxSize: bytesMax,
      sizeCalculation: ({ durable }) => estimateBytes(durable),
    });
    this.#load = load;
  }

  /**
   * Returns a token's entry, and loads it if needed. Use the entry before the next `await`, so that each decision
   * builds on the previous one.
   * @throws EnvironmentError when the store cannot be read.
   */
  get(token: Token): TokenEntry {
    const resident = this.#staged.get(token) ?? this.#cache.get(token);
    if (resident !== undefined) return resident;
    const state = this.#load(token);
    const entry = { token, durable: state, newest: state };
    // Unknown tokens are not cached, or random requests could evict real clusters.
    if (state !== undefined) this.#cache.set(token, entry);
    return entry;
  }

  /** Returns a promise that settles with the token's last staged change, or undefined if no change is staged. */
  pendingCommit(token: Token): Promise<void> | undefined {
    return this.#staged.get(token)?.stored;
  }

  /** Records a staged change. The next decision builds on `newest`. */
  stage(entry: TokenEntry, newest: StoredTokenState, stored: Promise<void>): void {
    const resident = this.#staged.get(entry.token) ?? this.#cache.get(entry.token);
    assert(resident === undefined || resident === entry, () => "one token has two entries in memory");
    const mutable: MutableEntry = entry;
    mutable.newest = newest;
    mutable.stored = stored;
    this.#staged.set(entry.token, mutable);
  }

  /** Makes a token's oldest staged change visible to reads, once it is durable. */
  commit(token: Token, durable: StoredTokenState): void {
    const entry = this.#staged.get(token);
    // A newly minted token has no entry.
    if (entry === undefined) return;
    entry.durable = durable;
    if (entry.durable !== entry.newest) return;
    this.#staged.delete(token);
    // lru-cache recomputes the size of the same object only if it is deleted first.
    this.#cache.delete(token);
    this.#cache.set(token, entry);
  }

  /** Forgets a token whose staged changes were lost. The next request reads it from the store. */
  drop(token: Token): void {
    this.#cache.delete(token);
    this.#staged.delete(token);
  }
}

/** Estimates the heap that a cached state takes. */
export function estimateBytes(state: StoredTokenState): number {
  if (!isCluster(state)) return 256;
  const refused = state.refusals?.reduce(
    (sum, { name, reason, advice = "" }) => sum + 100 + 3 * (name.length + reason.length + advice.length),
    0,
  );
  const signed = state.signed === undefined ? 0 : 8 * JSON.stringify(state.signed).length;
  return state.members.reduce(
    (sum, member) => sum + 400 + 4 * member.value.length,
    512 + 64 * state.removed.length + (refused ?? 0) + signed,
  );
}

/**
 * The interface of the store that holds the service's tokens. sqlite/ implements it for one process, and etcd/ for
 * several front ends. Every method that reaches the store can throw an EnvironmentError. A damaged record fails the
 * reads and updates of its own token, and everything that lists tokens skips it.
 */

import type { HeldLock } from "#etcd-api/client/keyspace.ts";
import type { Token, TokenCluster, TokenMember, TokenRecord, Tombstone } from "../rules/cluster.ts";
import type { TokenQuery } from "../rules/requests.ts";
import type { ChangeListeners } from "./change-listeners.ts";
import type { RegistryVersion } from "./journal.ts";
import type { OnDamaged, StoreStats } from "./store.ts";
import type { Usage } from "./usage.ts";

export interface ClusterPage {
  readonly clusters: readonly TokenCluster[];
  /** Undefined at the end of the registry. An empty page does not mark the end. */
  readonly next: string | undefined;
}

/** A few stored clusters and tombstones, including expired ones. */
export interface StatePage {
  readonly states: readonly TokenRecord[];
  /** Undefined at the end of the registry. An empty page does not mark the end. */
  readonly next: string | undefined;
  /** Drops tombstones of this page before they are due, and returns those that were still stored. */
  forget(tombstones: readonly Tombstone[]): Promise<readonly Tombstone[]>;
}

/** Reads a network's next few tokens and tombstones, oldest first. Returns undefined once none is left. */
export type ReadEvictable = (network: string, count: number) => Promise<StatePage | undefined>;

export interface TokenRead {
  readonly state: TokenRecord | undefined;
  /** `state` includes the token's events up to this index, and every later event gets a higher one. */
  readonly index: number;
}

/**
 * A `current` read includes every acknowledged change. A `watched` read may lack changes that the listeners will still
 * get. So may a `dns` read, which also waits in a queue of its own, so that a flood of queries delays no other read.
 */
export type Freshness = "current" | "watched" | "dns";

export interface Decision<T> {
  readonly result: T;
  /** The states that the token passes through. Without any, nothing is stored. */
  readonly states?: readonly TokenRecord[];
  /** The number of indexes used. Default: 0. */
  readonly events?: number;
  /** The member that waits for this response. If this front end dies before it responds, the member can retry at another. */
  readonly registered?: TokenMember | undefined;
}

/**
 * Decides on a change to a token's stored state, or throws a rejection. It runs again after a conflict, and only its
 * last run counts.
 */
export type Decide<T> = (state: TokenRecord | undefined, nextIndex: number) => Decision<T>;

export interface UpdateOptions {
  /** Whether the token was just minted, so that nobody knows it unless the update succeeds. */
  readonly isNew?: boolean;
  /** Aborted when the caller no longer reports lost responses to registrations. */
  readonly stopping?: AbortSignal;
}

export interface Updated<T> {
  readonly result: T;
  /** The token's index once the decision is durable. */
  readonly index: number;
}

/** The operations that housekeeping needs. The times are in milliseconds since 1970. */
export interface ExpiredTokens {
  /** Returns up to `limit` clusters with `expiresAt <= now`, oldest first. Only an empty result marks the end. */
  listExpired(now: number, limit: number): Promise<readonly TokenCluster[]>;
  /** Drops up to `limit` tombstones with `forgetAt <= now` and returns their number. */
  forget(now: number, limit: number): Promise<number>;
}

export interface Registry {
  /** See `LiveTokens.index`. */
  readonly index: number;
  /** See `LiveTokens.baseIndex`. */
  readonly baseIndex: number;
  readonly listeners: ChangeListeners;
  readonly usage: Usage;
  /** Reads a token. A caller that subscribes in the same turn of the event loop misses no later change. */
  read(token: Token, freshness: Freshness): Promise<TokenRead>;
  /**
   * Applies a decision to a token. It resolves or rejects only once the state that the decision saw is durable. Updates
   * of one token keep their order.
   * @throws RefusedError domain_taken, idempotency_key_used.
   */
  update<T>(token: Token, decide: Decide<T>, options?: UpdateOptions): Promise<Updated<T>>;
  /** Returns the stored token whose `computeHashedLabel` is `label`. It may have expired or been deleted. */
  findTokenByLabel(label: string): Promise<Token | undefined>;
  /** Returns the token that has this `idempotencyHash`, until its tombstone is dropped. It sees every acknowledged change. */
  findTokenByIdempotencyHash(hash: string): Promise<Token | undefined>;
  /** Returns the token that owns exactly this domain (lower case, no trailing dot). */
  findDomainOwner(domain: string): Promise<Token | undefined>;
  /** Returns whether a cluster owns a subdomain of `domain`. */
  hasDomainBelow(domain: string): Promise<boolean>;
  /** Reads the current version for a zone transfer. The registry must have been opened with zone settings. */
  readVersion(onDamaged: OnDamaged): Promise<RegistryVersion>;
  /**
   * Reads the next few clusters in the store's own order, including expired ones. It may omit those that do not match.
   * @throws RefusedError bad_cursor.
   */
  readPage(query: TokenQuery): Promise<ClusterPage>;
  getCursorAfter(cluster: TokenCluster): string;
  /**
   * Reads everything that counts against the storage limit, a page at a time.
   * @throws RefusedError bad_cursor.
   */
  scan(cursor: string | undefined): Promise<StatePage>;
  /** Prepares to read the tokens and tombstones of these networks that are not protected at `now`. */
  openEvictable(networks: ReadonlySet<string>, now: number, stopping: AbortSignal): Promise<ReadEvictable>;
  /** Returns whether `listExpired` would find a cluster. Unlike `runHousekeeping`, it never writes to the store. */
  hasExpired(now: number): Promise<boolean>;
  /** Runs `work`, unless another front end is doing so. */
  runHousekeeping(work: (tokens: ExpiredTokens) => Promise<void>): Promise<void>;
  /** Makes this front end the one that looks at clusters, unless another one is. */
  tryLockFollowing(): Promise<Pick<HeldLock, "lost" | "release"> | undefined>;
  /** Returns the time last given to `saveTime`, or undefined for a new registry. */
  readSavedTime(): Promise<number | undefined>;
  /**
   * Stores the trusted time for the next start, and the system's time. Both are in milliseconds since 1970.
   * @returns the system's time of the previous call, by any front end.
   */
  saveTime(time: number, systemTime?: number): Promise<number | undefined>;
  /** Returns the records of service/activity-recorder.ts by name, as JSON. */
  readActivity(): Promise<ReadonlyMap<string, string>>;
  /** Returns one of those records. They also include `LASTING_RECORDS`. */
  readRecord(name: string): Promise<string | undefined>;
  /** Replaces one of those records atomically, unless it stays the same. `change` may run again. */
  changeActivity(name: string, change: (text: string | undefined) => object): Promise<void>;
  stats(): Promise<StoreStats>;
  /** Checks that the store accepts writes, with a write that clients cannot see. */
  checkWritable(): Promise<void>;
  /** See `LiveTokens.checkReady`. */
  checkReady(): void;
  /** Resolves when every update has been stored or has failed. */
  settled(): Promise<void>;
  close(): Promise<void>;
}

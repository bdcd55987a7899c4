/**
 * The storage behind local-registry.ts, implemented by sqlite/sqlite.ts. It persists changes that the rules have approved.
 */

import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError, messageOf } from "#lib/errors.ts";
import type { Cluster, Token, Tombstone } from "../rules/cluster.ts";
import type { TokenQuery } from "../rules/requests.ts";
import type { Usage } from "./usage.ts";

/** A change to one token: it saves a cluster or replaces it with a tombstone. A new cluster has no `before`. */
export type Change = { readonly token: Token } & (
  | { readonly before: Cluster | undefined; readonly after: Cluster; readonly tombstone?: never }
  | { readonly before: Cluster; readonly after: undefined; readonly tombstone: Tombstone }
);

/** The store works, but it cannot hold one change. The rules should have refused that change, so this is a bug. */
export class RejectedChangeError extends Error {
  override readonly name = "RejectedChangeError";
  readonly change: Change;

  constructor(change: Change, cause: unknown) {
    super(`the store rejected a change: ${messageOf(cause)}`, { cause });
    this.change = change;
  }
}

/** The store is unusable. The message names its location, so it belongs in the log only. */
export class StoreError extends EnvironmentError {
  readonly reason: string;

  constructor(code: ErrorCode, location: string, reason: string, options?: ErrorOptions) {
    super(code, `registry ${location}: ${reason}`, options);
    this.reason = reason;
  }
}

/** The code of a StoreError for a store that does not respond. */
export const UNREACHABLE = "registry_unreachable";

/** The registry logs the start and the end of an outage, so the failures in between are not logged. */
export function isOutage(error: unknown): boolean {
  return error instanceof StoreError && error.code === UNREACHABLE;
}

/** Describes a failure of the service to a client, without file paths or details of a bug. */
export function clientMessageOf(error: unknown): string {
  if (error instanceof StoreError) return `the discovery service cannot use its registry: ${error.reason}`;
  return error instanceof EnvironmentError ? error.message : "internal error";
}

export interface StoreStats {
  readonly clusters: number;
  /** The number of clusters that are complete. */
  readonly complete: number;
  readonly members: number;
  readonly bytes: number;
}

export interface Store {
  /** The first call starts to count the stored tokens. */
  usage(): Usage;
  /** Returns the index of the last durable event. An empty registry returns 1, as member indexes must be at least 2. */
  lastIndex(): Promise<number>;
  /** Returns the time last given to `saveTime`, or undefined for a new registry. */
  savedTime(): Promise<number | undefined>;
  /**
   * Stores the trusted time for the next start, and the system's time. Both are in milliseconds since 1970.
   * @returns the system's time of the previous call, by any front end.
   */
  saveTime(time: number, systemTime?: number): Promise<number | undefined>;
  /** Returns the records of service/activity-recorder.ts by name, as JSON. */
  activity(): Promise<ReadonlyMap<string, string>>;
  /** Replaces one of those records atomically, unless it stays the same. `change` may run again. */
  changeActivity(name: string, change: (text: string | undefined) => object): Promise<void>;
  load(token: Token): Promise<Cluster | Tombstone | undefined>;
  /** Returns the stored token with this `hashedLabelOf`. It may have expired or been deleted. */
  tokenOfLabel(label: string): Promise<Token | undefined>;
  /** Returns the token that has this `idempotencyHash`, until its tombstone is dropped. It sees every acknowledged change. */
  tokenOfIdempotencyHash(hash: string): Promise<Token | undefined>;
  /** Returns the cluster that owns exactly this domain (lower case, no trailing dot). */
  loadByDomain(domain: string): Promise<Cluster | undefined>;
  /** Returns whether a cluster owns a subdomain of `domain` (lower case, no trailing dot). */
  domainBelow(domain: string): Promise<boolean>;
  /**
   * Stores the changes atomically and records `index` as the last event. Resolves once they would survive a power cut.
   * @throws EnvironmentError if the disk fails. Nothing was stored.
   * @throws RejectedChangeError if one change is at fault. Nothing was stored, and the others can be retried.
   */
  commit(changes: readonly Change[], index: number): Promise<void>;
  /** Returns up to `limit` clusters with `expiresAt <= now`, oldest first. Only an empty result marks the end. */
  expired(now: number, limit: number): Promise<readonly Cluster[]>;
  /** Drops up to `limit` tombstones with `forgetAt <= now` and returns their number. */
  forget(now: number, limit: number): Promise<number>;
  /** Returns at least the matches among the next few tokens. `until` is the index to continue after, if more may follow. */
  search(
    afterCreatedIndex: number,
    query: Partial<TokenQuery>,
  ): Promise<{ readonly clusters: readonly Cluster[]; readonly until: number | undefined }>;
  /** Tests a write that clients cannot see. @throws EnvironmentError if it fails. */
  checkWritable(): Promise<void>;
  stats(): Promise<StoreStats>;
  close(): Promise<void>;
}

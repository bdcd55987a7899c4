/**
 * Lets zone transfers read the registry as it was at one index, and the tokens that have changed since an earlier one.
 * sqlite/sqlite-journal.ts and etcd/etcd-journal.ts implement it, and docs/internals/registry.md explains the design.
 */
import type { Token, TokenCluster } from "../rules/cluster.ts";
import { type PublishedCluster, toPublishedCluster } from "../rules/dns-records.ts";

/** A secondary that is more changes behind than this gets the whole zone. */
export const JOURNAL_CHANGES_MAX = 50_000;
const SKIPPED_PER_SECOND = 10;
/** Together with a backup's jump, this stays below the 2^31 that secondaries accept (RFC 1982 §3.2). */
const SKIPPED_MAX = 100_000_000;

export type OnDamaged = (token: Token, error: unknown) => void;

/** The clusters at one index, including those that had expired but were not deleted yet. */
export interface RegistryView {
  find(token: Token): Promise<PublishedCluster | undefined>;
  /** @param domain Lower case, without a trailing dot. */
  findByDomain(domain: string): Promise<PublishedCluster | undefined>;
}

export interface RegistryChanges {
  /** Every token that has changed, and possibly some that have not. */
  readonly tokens: ReadonlySet<Token>;
  /** Throws once the store has dropped the old states. */
  readonly before: RegistryView;
}

export interface RegistryVersion extends RegistryView {
  readonly index: number;
  /** Yields every cluster, except those whose stored messages are damaged. */
  all(onDamaged: OnDamaged): AsyncIterable<PublishedCluster>;
  /** Returns about how many tokens `all` has to read. */
  countTokens(): Promise<number>;
  /**
   * Finds the changes between an earlier index and this version. Returns undefined if they are no longer known, or if a
   * secondary may have got other records for that index, because of other DNS settings or a restore.
   */
  findChanges(since: number): Promise<RegistryChanges | undefined>;
}

/** Like `toPublishedCluster`, but a cluster whose stored messages are damaged publishes nothing. */
export function toPublishedOrNothing(
  cluster: TokenCluster | undefined,
  onDamaged?: OnDamaged,
): PublishedCluster | undefined {
  if (cluster === undefined) return undefined;
  try {
    return toPublishedCluster(cluster);
  } catch (error) {
    onDamaged?.(cluster.token, error);
    return undefined;
  }
}

/**
 * Returns how many serials to skip when a registry is used again. It may be an old copy, whose original went on and gave
 * out the following serials for other records. Unless the original changed faster than we skip, those serials are then
 * all in the past, and the journal does not know them.
 * @param lastUsedAt Milliseconds since 1970, by the system's clock.
 */
export function countSkippedSerials(lastUsedAt: number, now: number): number {
  const skipped = Math.ceil(((now - lastUsedAt) / 1000) * SKIPPED_PER_SECOND);
  return Math.min(Math.max(skipped, 1), SKIPPED_MAX);
}

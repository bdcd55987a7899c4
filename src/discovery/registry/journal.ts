/**
 * Lets zone transfers read the registry as it was at one index, and the tokens that have changed since an earlier one.
 * sqlite/sqlite-journal.ts and etcd/etcd-journal.ts implement it, and docs/internals/registry.md explains the design.
 */
import type { Token, TokenRecord } from "../rules/cluster.ts";
import { type PublishedCluster, toPublishedCluster } from "../rules/dns/dns-records.ts";
import { isCluster } from "../rules/token-state.ts";

/** A secondary that is more changes behind than this gets the whole zone. */
export const JOURNAL_CHANGES_MAX = 50_000;
/** The clock that serials follow advances by one in this time, so it stays ahead of 100 changes a second. */
const SERIAL_TICK_MS = 10;
/**
 * That clock starts again after this many serials, which takes 115 days. A backup's jump is one such cycle, so the jump
 * and a skip together stay below the 2^31 that secondaries accept (RFC 1982 §3.2).
 */
export const SERIAL_CYCLE = 1_000_000_000;
/** A serial may be an hour ahead of the clock, after a burst of changes or because another machine has set it. */
const SERIALS_AHEAD_MAX = 3_600_000 / SERIAL_TICK_MS;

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
  all(): AsyncIterable<PublishedCluster>;
  /** Returns about how many tokens `all` has to read. */
  countTokens(): Promise<number>;
  /**
   * Finds the changes between an earlier index and this version. Returns undefined if they are no longer known, or if a
   * secondary may have got other records for that index, because of other DNS settings or a restore.
   */
  findChanges(since: number): Promise<RegistryChanges | undefined>;
}

export function toPublishedOrNothing(state: TokenRecord | undefined): PublishedCluster | undefined {
  return isCluster(state) ? toPublishedCluster(state) : undefined;
}

/**
 * Returns how many serials to skip when a registry is used again. It may be an old copy, whose original went on and gave
 * out the following serials for other records, or a backup that has been restored before. All that these histories share
 * is the time, so each skips to the serial that the clock shows, which none of the earlier ones has reached yet.
 * @param now Milliseconds since 1970, by the system's clock.
 */
export function countSkippedSerials(serial: number, now: number): number {
  const clock = Math.floor(now / SERIAL_TICK_MS) % SERIAL_CYCLE;
  const ahead = (serial + SERIAL_CYCLE - clock) % SERIAL_CYCLE;
  return ahead <= SERIALS_AHEAD_MAX ? 1 : SERIAL_CYCLE - ahead;
}

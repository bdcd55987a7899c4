/** The usage of a registry in etcd. A front end counts the tokens after its start, and then follows the watch. */

import { isComplete } from "#discovery/rules/cluster.ts";
import { computeFootprint } from "#discovery/rules/footprint.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import type { StoreStats } from "../store.ts";
import { HealthTally, type History, NetworkSums, predictHealth, type Space, type Usage } from "../usage.ts";
import type { PeerClocks } from "./peer-clocks.ts";
import { scanTokens } from "./scan.ts";
import type { StoreLink } from "./store-link.ts";
import { getEntryCluster } from "./token-entry.ts";
import type { TokenVersion } from "./token-reader.ts";

const CALL_TIMEOUT_MS = 2000;
/** How long `stats` waits for a count: half of Prometheus's timeout. After that, it returns the figures so far. */
const COUNT_WAIT_MS = 5000;
const NO_TOKENS: StoreStats = { clusters: 0, complete: 0, members: 0, bytes: 0 };
/** A cluster that has more revisions than this and has never been compacted is probably not configured to compact. */
const NEW_REVISIONS_MAX = 10_000;
/** With a retention of one hour, etcd keeps a revision for up to two. */
const UNCOMPACTED_HOURS_MAX = 3;
const COMPACTION_ADVICE = "without --auto-compaction-retention=1h, its history fills it";

export class EtcdUsage implements Usage, History {
  sums = new NetworkSums();
  health = new HealthTally();
  isCounting = true;
  readonly history: History = this;
  problem: string | undefined;
  readonly #link: StoreLink;
  readonly #clocks: PeerClocks;
  /** A revision that was not compacted when last tried, and since when it has been tried. */
  #uncompacted: { readonly revision: number; readonly since: number } | undefined;
  /** The count includes the changes up to this revision. Undefined while a count is needed. */
  #countedAt: number | undefined;
  #counting = Promise.resolve();
  #stats = NO_TOKENS;
  #measured: Space = { capacity: undefined, used: 0 };
  /**
   * `#unmeasured` is the number of written bytes that the last measurement may not include. `#recent` is the part
   * written since that measurement began.
   */
  #unmeasured = 0;
  #recent = 0;
  #measuring: Promise<void> | undefined;

  constructor(link: StoreLink, clocks: PeerClocks) {
    this.#link = link;
    this.#clocks = clocks;
  }

  get space(): Space {
    return { capacity: this.#measured.capacity, used: this.#measured.used + this.#unmeasured };
  }

  /** The length of all token values that have been counted so far. */
  get bytes(): number {
    return this.#stats.bytes;
  }

  /** Returns the counted figures. It makes no call to etcd, so that metrics work during an outage. */
  async stats(): Promise<StoreStats> {
    const { promise: late, resolve } = Promise.withResolvers<void>();
    await Promise.race([this.#counting, late]).finally(this.#link.timers.after(COUNT_WAIT_MS, resolve));
    return this.#stats;
  }

  get frontEnds(): number {
    return this.#clocks.frontEnds;
  }

  recordWrite(bytes: number): void {
    this.#unmeasured += bytes;
    this.#recent += bytes;
  }

  /** Accounts for a change that the watch has delivered. */
  recordChange(revision: number, before: TokenVersion, after: TokenVersion): void {
    if (this.#countedAt === undefined || revision <= this.#countedAt) return;
    this.#count(after, 1);
    this.#count(before, -1);
  }

  #count({ entry, bytes }: Pick<TokenVersion, "entry" | "bytes">, sign: 1 | -1): void {
    const cluster = getEntryCluster(entry);
    const stats = this.#stats;
    const footprint = entry && computeFootprint(entry.state);
    if (footprint !== undefined) this.sums.add(footprint.network, footprint, sign);
    this.health.add(predictHealth(cluster), sign);
    this.#stats = {
      clusters: stats.clusters + (cluster === undefined ? 0 : sign),
      complete: stats.complete + (cluster !== undefined && isComplete(cluster) ? sign : 0),
      members: stats.members + sign * (cluster?.members.length ?? 0),
      bytes: stats.bytes + sign * bytes,
    };
  }

  /** Call this when the watch may have missed changes. */
  reset(): void {
    this.#countedAt = undefined;
    this.isCounting = true;
  }

  /**
   * Measures the space, and counts the tokens again if needed. Call this after each probe. Never rejects.
   * @param revision The watch has delivered no change after this revision.
   */
  refresh(revision: number): Promise<void> {
    if (this.#countedAt === undefined) this.#counting = this.#countAll(revision);
    this.#measuring ??= this.#measure(revision).finally(() => {
      this.#measuring = undefined;
    });
    return this.#measuring;
  }

  async #countAll(revision: number): Promise<void> {
    const sums = new NetworkSums();
    this.sums = sums;
    this.health = new HealthTally();
    this.#stats = NO_TOKENS;
    this.#countedAt = revision;
    try {
      for await (const { entry, pair } of scanTokens(this.#link.range, this.#link.layout, revision)) {
        if (this.sums !== sums) return;
        this.#count({ entry, bytes: pair.value.length }, 1);
      }
      if (this.sums === sums) this.isCounting = this.#countedAt === undefined;
    } catch {
      if (this.sums === sums) this.reset();
    }
  }

  async #measure(revision: number): Promise<void> {
    const { keyspace } = this.#link;
    // etcd commits its file a moment after a write, so the writes of the last interval still count.
    this.#unmeasured = this.#recent;
    this.#recent = 0;
    if (keyspace.space === undefined) return;
    // Ignore errors, because the probe reports outages. If etcd denies the status request, our own tallies still apply.
    this.#measured = await keyspace.space(CALL_TIMEOUT_MS).catch(() => this.#measured);
    await this.#checkCompaction(revision);
  }

  /** etcd does not reveal its settings, so this watches whether an old revision stays readable. */
  async #checkCompaction(revision: number): Promise<void> {
    const { keyspace, layout, logger, timers } = this.#link;
    const old = this.#uncompacted ?? { revision: 1, since: timers.now() };
    try {
      const query = { key: layout.meta, revision: Math.min(old.revision, revision), countOnly: true };
      await keyspace.range(query, CALL_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof EtcdError && error.is("compacted"))) return;
      this.#uncompacted = { revision, since: timers.now() };
      this.problem = undefined;
      return;
    }
    const when =
      old.revision === 1 ? "never been compacted" : `not been compacted for ${UNCOMPACTED_HOURS_MAX} hours`;
    const problem = `the registry's etcd cluster has ${when}; ${COMPACTION_ADVICE}`;
    const isOverdue =
      timers.now() - old.since > UNCOMPACTED_HOURS_MAX * 3_600_000 ||
      (old.revision === 1 && revision > NEW_REVISIONS_MAX);
    // A new cluster may just not have had its first compaction yet, so it only gets a hint.
    if (isOverdue ? this.problem === undefined : this.#uncompacted === undefined)
      logger[isOverdue ? "warn" : "info"]({ revision }, problem);
    this.#uncompacted = old;
    if (isOverdue) this.problem = problem;
  }
}

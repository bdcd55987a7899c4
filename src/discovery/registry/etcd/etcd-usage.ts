/** The usage of a registry in etcd. A front end counts the tokens after its start, and then follows the watch. */

import { isComplete } from "#discovery/rules/cluster.ts";
import { computeFootprint } from "#discovery/rules/footprint.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { getErrorMessage } from "#lib/errors.ts";
import { BlindSpot } from "#lib/log/blind-spot.ts";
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
/**
 * etcd compacts every hour, but after its start it first waits for the whole retention, which is often a day. Source:
 * etcd `server/etcdserver/api/v3compactor/periodic.go`.
 */
const UNCOMPACTED_HOURS_MAX = 26;
const COMPACTION_ADVICE = "unless it has --auto-compaction-retention, its history fills it";
/** A call also fails when an outage begins, and the probe reports that. */
const TOLERATED_FAILURES = 2;
const NO_QUOTA =
  "the registry's etcd cluster does not reveal its quota, so the storage limit assumes at least 2 GiB; let the service read /metrics at the store's endpoints, or set --storage-limit to at most half of the quota";

export class EtcdUsage implements Usage, History {
  sums = new NetworkSums();
  health = new HealthTally();
  isCounting = true;
  readonly history: History = this;
  problem: string | undefined;
  readonly #link: StoreLink;
  readonly #clocks: PeerClocks;
  readonly #blindSpots: Readonly<Record<"space" | "count", BlindSpot>>;
  /** The oldest revision that was readable when last tried, and since when it has been tried. */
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
    const create = (): BlindSpot => new BlindSpot(link.logger, TOLERATED_FAILURES);
    this.#blindSpots = { space: create(), count: create() };
  }

  get space(): Space {
    // Without a measurement, the tokens themselves are the least that the store holds.
    const used = Math.max(this.#measured.used, this.bytes) + this.#unmeasured;
    return { capacity: this.#measured.capacity, used };
  }

  get blindSpots(): readonly string[] {
    return Object.values(this.#blindSpots).flatMap(({ problem }) => problem ?? []);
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
      this.#blindSpots.count.record(undefined);
    } catch (error) {
      if (this.sums === sums) this.reset();
      this.#blindSpots.count.record(
        `cannot count the tokens for the storage limit: ${getErrorMessage(error)}`,
      );
    }
  }

  async #measure(revision: number): Promise<void> {
    const { keyspace } = this.#link;
    // etcd commits its file a moment after a write, so the writes of the last interval still count.
    this.#unmeasured = this.#recent;
    this.#recent = 0;
    if (keyspace.space === undefined) return;
    try {
      const { used, capacity } = await keyspace.space(CALL_TIMEOUT_MS);
      this.#measured = { used, capacity: Number.isFinite(capacity) ? capacity : undefined };
      this.#blindSpots.space.record(capacity === undefined ? NO_QUOTA : undefined);
    } catch (error) {
      this.#blindSpots.space.record(
        `cannot measure the registry's etcd cluster, so it may run out of space: ${getErrorMessage(error)}`,
      );
    }
    // The probe makes the same kind of read, and reports its failures.
    await this.#checkCompaction(revision).catch(() => undefined);
  }

  async #isCompacted(revision: number): Promise<boolean> {
    try {
      await this.#link.keyspace.range(
        { key: this.#link.layout.meta, revision, countOnly: true },
        CALL_TIMEOUT_MS,
      );
      return false;
    } catch (error) {
      if (error instanceof EtcdError && error.is("compacted")) return true;
      throw error;
    }
  }

  /** etcd does not reveal its settings, so this watches the oldest revision, which goes next whatever the retention is. */
  async #checkCompaction(revision: number): Promise<void> {
    const { logger, timers } = this.#link;
    const old = this.#uncompacted ?? { revision: 1, since: timers.now() };
    if (await this.#isCompacted(Math.min(old.revision, revision))) {
      let [compacted, readable] = [old.revision, revision];
      while (readable - compacted > 1) {
        const middle = Math.floor((compacted + readable) / 2);
        if (await this.#isCompacted(middle)) compacted = middle;
        else readable = middle;
      }
      this.#uncompacted = { revision: readable, since: timers.now() };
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

/** The usage of a registry in etcd: its tokens, their uncompacted versions, and the size of the whole database. */
import { identifyClient } from "#lib/limits/client.ts";
import { ClientTally } from "#lib/limits/client-tally.ts";
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import { HealthTally } from "../health-tally.ts";
import type { StoreStats } from "../store.ts";
import { type Space, Usage } from "../usage.ts";
import type { PeerClocks } from "./peer-clocks.ts";
import { scanTokens } from "./scan.ts";
import type { StoreLink } from "./store-link.ts";
import type { TokenVersion } from "./token-reader.ts";
import { getRecordCluster } from "./token-record.ts";

const CALL_TIMEOUT_MS = 2000;
/** How long `stats` waits for a count: half of Prometheus's timeout. After that, it returns the figures so far. */
const COUNT_WAIT_MS = 5000;
const NO_TOKENS: StoreStats = { clusters: 0, complete: 0, members: 0, bytes: 0 };
/** A cluster that has more revisions than this and has never been compacted is probably not configured to compact. */
const NEW_REVISIONS_MAX = 10_000;

export class EtcdUsage extends Usage {
  readonly keepsHistory = true;
  readonly #link: StoreLink;
  readonly #clocks: PeerClocks;
  /**
   * `#older` counts the versions written up to revision `#olderUntil`, and `#newer` the later ones. A compaction at
   * that revision frees the older versions.
   */
  #older = new ClientTally();
  #newer = new ClientTally();
  #olderUntil = 1;
  #isCompacted = false;
  #warnAt = 0;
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
    super();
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

  protected override get history(): readonly ClientTally[] {
    return [this.#older, this.#newer];
  }

  /**
   * Charges a client for a write. A record does not name the client that wrote it, so each front end assumes that the
   * client writes as much through every other front end.
   */
  override recordWrite(address: string, bytes: number): void {
    const everywhere = bytes * this.#clocks.frontEnds;
    this.#newer.add(identifyClient(address), everywhere);
    this.#unmeasured += everywhere;
    this.#recent += everywhere;
  }

  /** Accounts for a change that the watch has delivered. */
  recordChange(revision: number, before: TokenVersion, after: TokenVersion): void {
    if (this.#countedAt === undefined || revision <= this.#countedAt) return;
    this.#count(after, 1);
    this.#count(before, -1);
  }

  #count({ record, bytes }: Pick<TokenVersion, "record" | "bytes">, sign: 1 | -1): void {
    const cluster = getRecordCluster(record);
    const stats = this.#stats;
    this.count(record?.state, sign);
    this.#stats = {
      clusters: stats.clusters + (cluster === undefined ? 0 : sign),
      complete: stats.complete + (cluster?.sealedIndex === undefined ? 0 : sign),
      members: stats.members + sign * (cluster?.members.length ?? 0),
      bytes: stats.bytes + sign * bytes,
    };
  }

  /** Call this when the watch may have missed changes. */
  reset(): void {
    this.#countedAt = undefined;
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
    const held = new ClientTally();
    this.pinned = new ClientTally();
    this.permanent = { tokens: new ClientTally(), bytes: 0 };
    this.held = held;
    this.health = new HealthTally();
    this.#stats = NO_TOKENS;
    this.#countedAt = revision;
    try {
      for await (const { record, pair } of scanTokens(this.#link.range, this.#link.layout, revision)) {
        if (this.held !== held) return;
        this.#count({ record, bytes: pair.value.length }, 1);
      }
    } catch {
      if (this.held === held) this.reset();
    }
  }

  async #measure(revision: number): Promise<void> {
    const { keyspace, layout } = this.#link;
    // etcd commits its file a moment after a write, so the writes of the last interval still count.
    this.#unmeasured = this.#recent;
    this.#recent = 0;
    if (keyspace.space === undefined) return;
    // Ignore errors, because the probe reports outages. If etcd denies the status request, our own tallies still apply.
    this.#measured = await keyspace.space(CALL_TIMEOUT_MS).catch(() => this.#measured);
    try {
      const at = Math.min(this.#olderUntil, revision);
      await keyspace.range({ key: layout.meta, revision: at, countOnly: true }, CALL_TIMEOUT_MS);
      if (at < this.#olderUntil) this.#olderUntil = at;
      if (!this.#isCompacted) this.#warnAboutHistory(revision);
    } catch (error) {
      if (!(error instanceof EtcdError && error.is("compacted"))) return;
      this.#older = this.#newer;
      this.#newer = new ClientTally();
      this.#olderUntil = revision;
      this.#isCompacted = true;
    }
  }

  /**
   * Warns about missing compaction. etcd does not reveal its settings, so a new cluster only gets a hint at info level.
   */
  #warnAboutHistory(revision: number): void {
    if (revision < this.#warnAt) return;
    const isNew = revision < NEW_REVISIONS_MAX;
    this.#warnAt = isNew ? NEW_REVISIONS_MAX : Number.POSITIVE_INFINITY;
    this.#link.logger[isNew ? "info" : "warn"](
      "the registry's etcd cluster has never been compacted; without --auto-compaction-retention, its history fills it",
      { revision },
    );
  }
}

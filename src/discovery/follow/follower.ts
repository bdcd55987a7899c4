/** Looks at the clusters of complete open and DNS tokens, each at its own pace, and stores what has changed. */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { LRUCache } from "lru-cache";
import type { Logger } from "pino";
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { FollowPolicy } from "../access/follow-policy.ts";
import type { ClusterChange } from "../registry/change-listeners.ts";
import type { Registry } from "../registry/registry.ts";
import { isComplete, type OpenCluster, type Token, type TokenCluster } from "../rules/cluster.ts";
import { STALE_MS } from "../rules/follow/condition.ts";
import { type Followed, isFollowable, listKnownMembers } from "../rules/follow/known-members.ts";
import type { LookMemory, Observed } from "../rules/follow/observe.ts";
import { logFailure } from "../service/log-failure.ts";
import { type ObservedToken, REMEMBERED_MS } from "../service/observed-tokens.ts";
import type { Discovery } from "../service/service.ts";
import { FoundedClusters } from "./founded-clusters.ts";
import { FounderAsker } from "./founder-asker.ts";
import { lookAtCluster } from "./look-at-cluster.ts";
import { type Lane, LookSchedule, type Scheduled } from "./look-schedule.ts";
import { isAllowed, PeerAsker } from "./peer-asker.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const TICK_MS = 100;
/** A new cluster is asked this often during its first minute, until all its members have started. */
const NEW_INTERVAL_MS = 1000;
const LIVE_INTERVAL_MS = 10_000;
/** A look that takes longer has waited for a member, so its token leaves the lane of the quick ones. */
const SLOW_MS = 1000;
/** A cluster that has lost its majority keeps a lane of its own for this long, because it will probably be back soon. */
const LOST_MS = 5 * MINUTE_MS;
/** A member is also asked for its version whenever it comes back. */
const VERSION_INTERVAL_MS = 5 * MINUTE_MS;
const LOCK_RETRY_MS = 5000;
/** Beyond this many tokens, the oldest silent ones are only looked at when somebody reads them. */
const WATCHES_MAX = 120_000;
const READS_REMEMBERED_MAX = 10_000;

/** A token that is being followed. Its times are from `performance.now`. */
interface Watch extends Scheduled {
  readonly token: Token;
  /** When its cluster was last seen, or else when there was a reason to expect it. The pauses grow from there. */
  heardAt: number;
  /** Unless its cluster is seen, looking stops at this time. */
  until: number;
  /** Until this time, its members may be starting. */
  newUntil: number;
  versionsAt: number;
  memory: LookMemory | undefined;
  isBusy: boolean;
}

export interface FollowerOptions {
  readonly discovery: Discovery;
  readonly registry: Pick<Registry, "readPage" | "tryLockFollowing">;
  readonly policy: FollowPolicy;
  readonly logger: Logger;
}

export class Follower {
  readonly #options: FollowerOptions;
  readonly #founded: FoundedClusters;
  readonly #watches = new Map<Token, Watch>();
  readonly #schedule = new LookSchedule<Watch>(performance.now());
  /** When a read last brought a look, or the peers demanded a certificate. */
  readonly #askedAt = new LRUCache<Token, number>({ max: READS_REMEMBERED_MAX });
  readonly #founders: FounderAsker;
  readonly #stopping = new AbortController();
  readonly #leading: Promise<void>;
  /** Only runs while there are watches. */
  #timer: NodeJS.Timeout | undefined;
  #sweptAt = performance.now();
  /** Whether this front end is the one that looks regularly. */
  #isLeader = false;

  constructor(options: FollowerOptions) {
    const { tokens, observed } = options.discovery;
    this.#options = options;
    this.#founded = new FoundedClusters(options.registry);
    this.#founders = new FounderAsker(options.policy, this.#stopping.signal);
    // Every request in flight listens to this signal.
    setMaxListeners(0, this.#stopping.signal);
    tokens.onChange((change) => this.#onChange(change));
    tokens.onInterest = (cluster) => this.#onInterest(cluster);
    observed.onLoaded = (token, entry) => this.#resume(token, entry);
    this.#leading = this.#lead();
  }

  /** Whether the service may ask at least one member of this token. */
  mayLookAt(cluster: Followed): boolean {
    const permit = this.#options.policy.getPermit(cluster);
    const addresses = listKnownMembers(cluster).flatMap((member) => member.addresses);
    return permit !== undefined && addresses.some((url) => isAllowed(permit, url));
  }

  lookNow(token: Token): Promise<unknown> {
    return this.#look(createWatch(token), "silent", this.#options.discovery.systemNow());
  }

  askFounders(cluster: OpenCluster): Promise<readonly PeerAnswer[]> {
    return this.#founders.ask(cluster);
  }

  async close(): Promise<void> {
    this.#stopping.abort();
    clearInterval(this.#timer);
    await this.#leading;
  }

  // ---- which tokens are watched

  /** Takes the lock whenever it is free, and looks for as long as it has it. */
  async #lead(): Promise<void> {
    const { registry, logger } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      const lock = await registry.tryLockFollowing().catch((error: unknown) => {
        if (!signal.aborted) logFailure(logger, "lock for looking at clusters", error);
      });
      if (lock !== undefined) {
        this.#isLeader = true;
        for (const [token, entry] of this.#options.discovery.observed.list()) this.#resume(token, entry);
        const ended = AbortSignal.any([signal, lock.lost]);
        if (!ended.aborted) await new Promise((resolve) => ended.addEventListener("abort", resolve));
        this.#isLeader = false;
        for (const watch of this.#watches.values()) this.#forget(watch);
        await lock.release();
      }
      await sleep(LOCK_RETRY_MS, undefined, { signal, ref: false }).catch(() => undefined);
    }
  }

  #resume(token: Token, { state, seenAt }: ObservedToken): void {
    if (!this.#isLeader || this.#watches.has(token) || state === "superseded") return;
    const now = performance.now();
    const isLive = state === "healthy" || state === "degraded";
    const heardAt = isLive ? now : now - Math.max(0, this.#options.discovery.systemNow() - seenAt);
    this.#plan(this.#watch(token, heardAt, heardAt + REMEMBERED_MS), isLive ? "live" : "silent", now);
  }

  #onChange({ token, before, after }: ClusterChange): void {
    if (!isFollowable(after) || after.settings.follow === false)
      return this.#forget(this.#watches.get(token));
    const isNew = before === undefined || !isComplete(before);
    if (isNew && after.kind === "open") this.#founded.add(after);
    if (!this.#isLeader) return;
    const now = performance.now();
    if (isNew || !isFollowable(before) || needsFreshLook(before, after)) {
      const watch = this.#watch(after.token, now, now + REMEMBERED_MS);
      watch.newUntil = now + MINUTE_MS;
      this.#plan(watch, "new", now);
    } else if (isSeenByService(after) && (this.#watches.get(token)?.lane ?? "silent") === "silent") {
      // Another front end has seen the cluster, because somebody has read the token there.
      this.#plan(this.#watch(after.token, now, now + REMEMBERED_MS), "live", now + LIVE_INTERVAL_MS);
    }
  }

  /** Somebody has read the token's status, or one of its names that was not cached. */
  #onInterest(cluster: TokenCluster): void {
    if (!isFollowable(cluster) || cluster.settings.follow === false) return;
    const { token, observation, createdAt } = cluster;
    const existing = this.#watches.get(token);
    if (existing !== undefined && existing.lane !== "silent") return;
    const now = performance.now();
    const pauseMs = observation?.state === "locked" || observation?.isSynced ? HOUR_MS : MINUTE_MS;
    if (now - (this.#askedAt.get(token) ?? Number.NEGATIVE_INFINITY) < pauseMs) return;
    const systemNow = this.#options.discovery.systemNow();
    const isWatchedElsewhere =
      !this.#isLeader && isSeenByService(cluster) && systemNow - (observation?.seenAt ?? 0) < STALE_MS;
    if (isWatchedElsewhere) return;
    this.#askedAt.set(token, now);
    // The members of a young DNS token read its names just before they start, so one look would come too early.
    const isExpected = observation === undefined && systemNow - createdAt < REMEMBERED_MS;
    // One look cannot show that a cluster has fallen silent since it was stored as seen.
    const needsSeveral = isExpected || isSeenByService(cluster);
    const heardAt = needsSeveral ? now : (existing?.heardAt ?? now);
    const until = Math.max(existing?.until ?? now, needsSeveral ? now + MINUTE_MS : now);
    this.#plan(this.#watch(token, heardAt, until), "silent", now, -now);
  }

  /** Returns the token's watch with these times. The caller must plan its next look. */
  #watch(token: Token, heardAt: number, until: number): Watch {
    const watch = this.#watches.get(token) ?? createWatch(token);
    watch.heardAt = heardAt;
    watch.until = until;
    this.#watches.set(token, watch);
    if (!this.#stopping.signal.aborted) this.#timer ??= setInterval(() => this.#tick(), TICK_MS).unref();
    return watch;
  }

  /** If a lane is crowded, live clusters take turns. Of the others, the one that was heard of last is most likely to answer. */
  #plan(
    watch: Watch,
    lane: Lane,
    dueAt: number,
    rank = lane === "live" || lane === "slow" ? dueAt : -watch.heardAt,
  ): void {
    if (!watch.isBusy) this.#schedule.set(watch, { lane, dueAt, rank });
  }

  #forget(watch: Watch | undefined): void {
    if (watch === undefined) return;
    this.#schedule.remove(watch);
    this.#watches.delete(watch.token);
  }

  // ---- looking

  #tick(): void {
    const now = performance.now();
    if (now - this.#sweptAt >= MINUTE_MS) this.#sweep(now);
    // Looks are timed by their tick. Otherwise the third could be a moment short of 20 s after the first, and a member stay for a fourth.
    const systemNow = this.#options.discovery.systemNow();
    for (const watch of this.#schedule.takeDue(now)) void this.#run(watch, now, systemNow);
    if (this.#watches.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Handles the watches that a crowded lane never reaches. */
  #sweep(now: number): void {
    this.#sweptAt = now;
    for (const watch of this.#watches.values()) {
      if (watch.isBusy) continue;
      const isOver = now > watch.until + MINUTE_MS || this.#watches.size > WATCHES_MAX;
      const isLate =
        watch.lane === "new" ? now > watch.newUntil : watch.lane === "lost" && now - watch.heardAt > LOST_MS;
      if (isLate) this.#plan(watch, "silent", watch.dueAt);
      if (watch.lane === "silent" && isOver) this.#forget(watch);
    }
  }

  /** Never rejects. */
  async #run(watch: Watch, startedAt: number, systemNow: number): Promise<void> {
    const { lane } = watch;
    watch.isBusy = true;
    let next: Step | undefined = { lane, pauseMs: LIVE_INTERVAL_MS };
    try {
      const result = await this.#look(watch, lane, systemNow);
      next = result && this.#chooseStep(watch, result, startedAt);
      // A lane's budget limits the looks in vain, so a thousand clusters that boot or come back need not queue for it.
      if (result === undefined || (result.outcome === "seen" && next?.lane !== lane))
        this.#schedule.refund(lane, performance.now());
    } catch (error) {
      // The store is down, or this machine is short of sockets. Others log that, and the look proves nothing.
      if (!(error instanceof EnvironmentError)) logBug(this.#options.logger, "look at a cluster", error);
    }
    watch.isBusy = false;
    if (this.#watches.get(watch.token) !== watch) return;
    if (next === undefined) this.#forget(watch);
    else this.#plan(watch, next.lane, startedAt + next.pauseMs);
  }

  /** Returns undefined if the token is gone, or if the service may not look at it. */
  async #look(watch: Watch, lane: Lane, systemNow: number): Promise<Observed | undefined> {
    const { discovery, policy } = this.#options;
    const countRequests = (change: number): void => this.#schedule.countRequests(lane, change);
    // The requests only start once the token has been read, so keep room for those of an ordinary cluster.
    countRequests(3);
    const cluster = await discovery.tokens.findLive(watch.token).finally(() => countRequests(-3));
    if (!isFollowable(cluster) || cluster.settings.follow === false) return undefined;
    const permit = policy.getPermit(cluster);
    if (permit === undefined) return undefined;
    const asker = new PeerAsker(permit, this.#stopping.signal, countRequests);
    const areVersionsDue = performance.now() - watch.versionsAt >= VERSION_INTERVAL_MS;
    const needsVersion = (url: string): boolean =>
      areVersionsDue ||
      watch.memory?.silentSince.has(url) === true ||
      cluster.observation?.reached.includes(url) !== true;
    const tools = { asker, founded: this.#founded, needsVersion, memory: watch.memory };
    const look = await lookAtCluster(cluster, tools, {
      now: systemNow,
      clientPort: discovery.rules.clientPort,
    });
    if (look === undefined || this.#stopping.signal.aborted) return undefined;
    const result = await discovery.following.recordLook(cluster, look, watch.memory);
    if (areVersionsDue && result.outcome === "seen") watch.versionsAt = performance.now();
    // Most watches are of clusters that have gone, and need not remember since when.
    const isSettled =
      result.outcome !== "seen" &&
      result.observation?.state !== "seen" &&
      result.observation?.down.length === result.observation?.reached.length &&
      performance.now() - watch.heardAt > LOST_MS;
    watch.memory = isSettled || result.observation === undefined ? undefined : result.memory;
    return result;
  }

  /** Returns undefined if looking stops. */
  #chooseStep(watch: Watch, { outcome, observation }: Observed, startedAt: number): Step | undefined {
    const now = performance.now();
    const isNew = now < watch.newUntil;
    if (outcome === "seen") {
      if (!this.#isLeader) return undefined;
      watch.heardAt = now;
      watch.until = now + REMEMBERED_MS;
      if (isNew && observation?.members.some(({ clientUrls }) => clientUrls.length === 0))
        return { lane: "new", pauseMs: NEW_INTERVAL_MS };
      watch.newUntil = 0;
      return { lane: now - startedAt > SLOW_MS ? "slow" : "live", pauseMs: LIVE_INTERVAL_MS };
    }
    if (observation?.state === "seen" && !observation.isSynced)
      return { lane: "lost", pauseMs: LIVE_INTERVAL_MS };
    if (outcome === "locked") this.#askedAt.set(watch.token, now);
    if (outcome !== "silent" || now >= watch.until) return undefined;
    if (isNew) return { lane: "new", pauseMs: NEW_INTERVAL_MS };
    const silentMs = now - watch.heardAt;
    const wasSeen = observation?.seenAt !== undefined && !observation.isSynced;
    return {
      lane: wasSeen && silentMs < LOST_MS ? "lost" : "silent",
      pauseMs: Math.min(HOUR_MS, Math.max(LIVE_INTERVAL_MS, silentMs / 10)),
    };
  }
}

interface Step {
  readonly lane: Lane;
  /** Counted from the start of the last look. */
  readonly pauseMs: number;
}

function createWatch(token: Token): Watch {
  return {
    token,
    heapIndex: -1,
    lane: "silent",
    dueAt: 0,
    rank: 0,
    heardAt: 0,
    until: 0,
    newUntil: 0,
    versionsAt: Number.NEGATIVE_INFINITY,
    memory: undefined,
    isBusy: false,
  };
}

function isSeenByService({ observation }: Followed): boolean {
  return observation?.state === "seen" && !observation.isSynced;
}

/** Whether an edit has given the token other addresses, or has allowed looking again. */
function needsFreshLook(before: Followed, after: Followed): boolean {
  if (before.settings.follow === false) return true;
  if (after.observation?.isSynced && after.observation.clusterId !== before.observation?.clusterId)
    return true;
  return after.kind === "dns" && JSON.stringify(before.members) !== JSON.stringify(after.members);
}

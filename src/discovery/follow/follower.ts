/** Watches complete open and DNS tokens, looks at their clusters when pace.ts says so, and stores what has changed. */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import type { FollowPolicy } from "../access/follow-policy.ts";
import type { ClusterChange } from "../registry/change-listeners.ts";
import type { Registry } from "../registry/registry.ts";
import type { OpenCluster, Token, TokenCluster } from "../rules/cluster.ts";
import { STALE_MS } from "../rules/follow/condition.ts";
import { type Followed, isFollowable, listKnownMembers } from "../rules/follow/known-members.ts";
import type { LookMemory } from "../rules/follow/observe.ts";
import type { RecordedLook } from "../service/following.ts";
import { logFailure } from "../service/log-failure.ts";
import type { ObservedToken } from "../service/observed-tokens.ts";
import type { Discovery } from "../service/service.ts";
import { FoundedClusters } from "./founded-clusters.ts";
import { FounderAsker } from "./founder-asker.ts";
import { lookAtCluster } from "./look-at-cluster.ts";
import { explainLookFailure, type LookFailure, LookFailures } from "./look-failures.ts";
import { type Lane, LookSchedule, type Scheduled } from "./look-schedule.ts";
import {
  chooseStep,
  HOUR_MS,
  isSeenByService,
  LIVE_INTERVAL_MS,
  MINUTE_MS,
  type Pace,
  type Step,
} from "./pace.ts";
import { isAllowed, PeerAsker } from "./peer-asker.ts";
import { Sweep } from "./sweep.ts";

const TICK_MS = 100;
/** A member is also asked for its version whenever it comes back. */
const VERSION_INTERVAL_MS = 5 * MINUTE_MS;
const LOCK_RETRY_MS = 5000;
/** Beyond this many silent tokens, those that nobody has heard of or asked for the longest are left to the sweep. */
const SILENT_WATCHES_MAX = 10_000;
/** A watch without a next look is kept for this long after a read, so that further reads do not ask the ports that it holds back. */
const READ_REMEMBERED_MS = 2 * HOUR_MS;
/** The requests of a look at an ordinary cluster. */
const USUAL_REQUESTS = 6;
const NEVER = Number.POSITIVE_INFINITY;
const LONG_AGO = Number.NEGATIVE_INFINITY;

/** A token that is being followed. Its times are from `performance.now`. */
interface Watch extends Scheduled, Pace {
  readonly token: Token;
  isBusy: boolean;
  /** Whether the token has been edited since its last look began. */
  isEdited: boolean;
  versionsAt: number;
  memory: LookMemory | undefined;
  /** Why its last look could not be made or stored. */
  failure: LookFailure | undefined;
}

export interface FollowerOptions {
  readonly discovery: Discovery;
  readonly registry: Pick<Registry, "readPage" | "tryLockFollowing">;
  readonly policy: FollowPolicy;
  readonly logger: Logger;
}

export class Follower {
  readonly failures: LookFailures;
  readonly #options: FollowerOptions;
  readonly #founded: FoundedClusters;
  readonly #founders: FounderAsker;
  readonly #watches = new Map<Token, Watch>();
  readonly #schedule = new LookSchedule<Watch>(performance.now());
  readonly #stopping = new AbortController();
  readonly #leading: Promise<void>;
  readonly #tidyTimer = setInterval(() => this.#tidy(), MINUTE_MS).unref();
  /** Only runs while there is something to do. */
  #tickTimer: NodeJS.Timeout | undefined;
  /** The event loop's times as of the last tick. */
  #loopUse = performance.eventLoopUtilization();
  /** Only the front end that looks regularly has one. */
  #sweep: Sweep | undefined;

  constructor(options: FollowerOptions) {
    const { tokens, observed } = options.discovery;
    this.#options = options;
    this.failures = new LookFailures(options.logger);
    this.#founded = new FoundedClusters(options.registry);
    this.#founders = new FounderAsker(options.policy, this.#stopping.signal);
    // Every request in flight listens to this signal.
    setMaxListeners(0, this.#stopping.signal);
    tokens.onChange((change) => this.#onChange(change));
    observed.onLoaded = (token, entry) => this.#resume(token, entry);
    this.#leading = this.#lead();
  }

  /** Whether the service may ask at least one member of this token. */
  mayLookAt(cluster: Followed): boolean {
    const permit = this.#options.policy.getPermit(cluster);
    const addresses = listKnownMembers(cluster).flatMap((member) => member.addresses);
    return permit !== undefined && addresses.some((url) => isAllowed(permit, url));
  }

  /** Somebody has read the token, or one of its names. Every cached DNS answer calls this, so it must be quick. */
  noteRead(token: Token): void {
    const watch = this.#watches.get(token) ?? createWatch(token);
    if (watch.lane !== "silent" && watch.lane !== "sweep") return;
    const now = performance.now();
    if (now - watch.askedAt < MINUTE_MS) return;
    watch.askedBy = "read";
    watch.askedAt = now;
    this.#plan(watch, "silent", now);
  }

  /** Returns a warning if this front end could not make or store its last look at the token. */
  explainFailure(token: Token): string | undefined {
    const failure = this.#watches.get(token)?.failure;
    return failure && explainLookFailure(failure);
  }

  lookNow(token: Token): Promise<unknown> {
    return this.#look(createWatch(token), performance.now(), this.#options.discovery.systemNow());
  }

  askFounders(cluster: OpenCluster): Promise<readonly PeerAnswer[]> {
    return this.#founders.ask(cluster);
  }

  async close(): Promise<void> {
    this.#stopping.abort();
    clearInterval(this.#tickTimer);
    clearInterval(this.#tidyTimer);
    await this.#leading;
  }

  // ---- which tokens are watched

  get #isLeader(): boolean {
    return this.#sweep !== undefined;
  }

  /** Takes the lock whenever it is free, and looks for as long as it has it. */
  async #lead(): Promise<void> {
    const { registry, logger } = this.#options;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      const lock = await registry.tryLockFollowing().catch((error: unknown) => {
        if (!signal.aborted) logFailure(logger, "lock for looking at clusters", error);
      });
      if (lock !== undefined) {
        const ended = AbortSignal.any([signal, lock.lost]);
        this.#sweep = new Sweep(registry, logger, ended);
        for (const [token, entry] of this.#options.discovery.observed.list()) this.#resume(token, entry);
        this.#startTicking();
        if (!ended.aborted) await new Promise((resolve) => ended.addEventListener("abort", resolve));
        this.#sweep = undefined;
        for (const watch of this.#watches.values()) this.#forget(watch);
        await lock.release();
      }
      await sleep(LOCK_RETRY_MS, undefined, { signal, ref: false }).catch(() => undefined);
    }
  }

  /** Takes up a cluster that was seen in the last week. A read or the sweep may have come across it first. */
  #resume(token: Token, { state, seenAt }: ObservedToken): void {
    const watch = this.#watches.get(token) ?? createWatch(token);
    if (!this.#isLeader || watch.heardAt !== LONG_AGO || state === "superseded") return;
    const now = performance.now();
    const isLive = state === "healthy" || state === "degraded";
    watch.heardAt = isLive ? now : now - Math.max(0, this.#options.discovery.systemNow() - seenAt);
    this.#plan(watch, isLive ? "live" : "silent", now);
  }

  #onChange({ token, before, after }: ClusterChange): void {
    if (after?.kind === "open" && isFollowable(after) && !isFollowable(before)) this.#founded.add(after);
    if (!isFollowed(after)) return this.#forget(this.#watches.get(token));
    if (!this.#isLeader) return;
    const watch = this.#watches.get(token) ?? createWatch(after.token);
    const now = performance.now();
    const cause = isFollowed(before) ? findCause(before, after) : "edit";
    if (cause !== undefined) {
      watch.isEdited ||= cause === "edit";
      watch.heardAt = now;
      watch.askedBy = "change";
      watch.askedAt = now;
      this.#plan(watch, isAnswering(watch.lane) ? watch.lane : "expected", now);
    } else if (isSeenByService(after.observation) && (watch.lane === "silent" || watch.lane === "sweep")) {
      // A read at another front end has brought a look there, or a purge has looked.
      watch.heardAt = now;
      this.#plan(watch, "live", now + LIVE_INTERVAL_MS);
    }
  }

  /** Gives each token of the sweep's next page one look, unless it is watched anyway. */
  async #continueSweep(sweep: Sweep, now: number): Promise<void> {
    for (const cluster of await sweep.readNext(now))
      if (this.#isLeader && isFollowed(cluster) && !this.#watches.has(cluster.token))
        this.#plan(createWatch(cluster.token), "sweep", now);
  }

  /** A busy watch is planned when its look ends. */
  #plan(watch: Watch, lane: Lane, dueAt: number): void {
    if (watch.isBusy) return;
    this.#watches.set(watch.token, watch);
    // If a lane is crowded, answering clusters take turns. Of the others, the most recent one is most likely to answer.
    const rank = isAnswering(lane) ? dueAt : -Math.max(watch.heardAt, watch.askedAt);
    this.#schedule.set(watch, { lane, dueAt, rank });
    this.#startTicking();
  }

  #forget(watch: Watch | undefined): void {
    if (watch === undefined) return;
    this.#schedule.remove(watch);
    this.#watches.delete(watch.token);
  }

  /** Moves on the watches that a crowded lane never reaches, and leaves those to the sweep that are no longer worth their memory. */
  #tidy(): void {
    const now = performance.now();
    const silent: Watch[] = [];
    for (const watch of this.#watches.values()) {
      if (watch.isBusy) continue;
      if (watch.lane === "expected" && now - watch.dueAt > MINUTE_MS) this.#plan(watch, "silent", now);
      if (watch.lane === "silent") silent.push(watch);
    }
    const ranks = Float64Array.from(silent, ({ rank }) => rank).toSorted();
    const rankMax = ranks[SILENT_WATCHES_MAX - 1] ?? NEVER;
    for (const watch of silent)
      if (watch.rank > rankMax || now - watch.dueAt > HOUR_MS || isSpent(watch, now)) this.#forget(watch);
    if (this.#sweep?.isDue(now) === true) this.#startTicking();
  }

  // ---- looking

  #startTicking(): void {
    if (!this.#stopping.signal.aborted) this.#tickTimer ??= setInterval(() => this.#tick(), TICK_MS).unref();
  }

  #tick(): void {
    // Looks are timed by their tick. Otherwise the third could be a moment short of 20 s after the first, and a member stay for a fourth.
    const now = performance.now();
    const systemNow = this.#options.discovery.systemNow();
    const { utilization } = performance.eventLoopUtilization(this.#loopUse);
    this.#loopUse = performance.eventLoopUtilization();
    // Most of a look's work is in the callbacks of its sockets, which the scheduler cannot hold back. So looks only start in spare time.
    const idleMs = utilization < 1 ? (1 - utilization) * TICK_MS : 0;
    for (const watch of this.#schedule.takeDue(now, idleMs)) void this.#run(watch, now, systemNow);
    if (this.#sweep?.isDue(now) === true) {
      if (!this.#schedule.hasDue("sweep")) void this.#continueSweep(this.#sweep, now);
    } else if (this.#schedule.isIdle) {
      clearInterval(this.#tickTimer);
      this.#tickTimer = undefined;
    }
  }

  /** Looks, and plans the next look. Never rejects. */
  async #run(watch: Watch, tick: number, systemNow: number): Promise<void> {
    const { lane } = watch;
    watch.isBusy = true;
    // Whoever edits a token may have changed its members too, so the ports that were held back are asked again.
    if (watch.isEdited) watch.memory &&= { ...watch.memory, held: undefined };
    watch.isEdited = false;
    let next: Step | undefined;
    try {
      const result = await this.#look(watch, tick, systemNow);
      const now = performance.now();
      const isSeen = result?.outcome === "seen";
      watch.failure = result?.rejection && this.failures.record(result.rejection);
      if (isSeen && this.#isLeader) watch.heardAt = now;
      // The front end that looks regularly learns of a cluster that answers from the stored observation.
      next =
        result === undefined || (isSeen && !this.#isLeader)
          ? undefined
          : chooseStep(watch, result, tick, now);
      // A lane's budget limits the looks in vain, so a thousand clusters that boot or come back need not queue for it.
      if (result === undefined || (isSeen && next?.lane !== lane)) this.#schedule.refund(lane, now);
    } catch (error) {
      if (!this.#stopping.signal.aborted) watch.failure = this.failures.record(error);
      next = { lane, pauseMs: LIVE_INTERVAL_MS };
    }
    watch.isBusy = false;
    if (this.#watches.get(watch.token) !== watch) return;
    // This look may have read the token before an edit.
    if (watch.isEdited) next = { lane: next?.lane ?? "expected", pauseMs: 0 };
    this.#plan(watch, next?.lane ?? "silent", tick + (next?.pauseMs ?? NEVER));
    if (isSpent(watch, tick)) this.#forget(watch);
  }

  /**
   * Returns undefined if the token needs no look, or the service may not look at it.
   * @throws EnvironmentError if the store fails, or this machine is short of sockets.
   */
  async #look(watch: Watch, tick: number, systemNow: number): Promise<RecordedLook | undefined> {
    const { discovery, policy } = this.#options;
    const { lane } = watch;
    const countRequests = (change: number): void => this.#schedule.countRequests(lane, change);
    // The requests only start once the token has been read, so keep room for them.
    countRequests(USUAL_REQUESTS);
    const cluster = await this.#readInTurn(watch.token).finally(() => countRequests(-USUAL_REQUESTS));
    const permit = cluster && policy.getPermit(cluster);
    if (cluster === undefined || permit === undefined) return undefined;
    const asker = new PeerAsker(permit, this.#stopping.signal, countRequests);
    const areVersionsDue = tick - watch.versionsAt >= VERSION_INTERVAL_MS;
    const needsVersion = (url: string): boolean =>
      areVersionsDue ||
      watch.memory?.silentSince.has(url) === true ||
      cluster.observation?.reached.includes(url) !== true;
    const tools = { asker, founded: this.#founded, needsVersion, memory: watch.memory };
    const moment = { now: systemNow, tick, clientPort: discovery.rules.clientPort };
    const look = await lookAtCluster(cluster, tools, moment);
    await ownLane.nextTurn();
    if (look === undefined || this.#stopping.signal.aborted) return undefined;
    const result = await discovery.following.recordLook(cluster, look, watch.memory);
    if (areVersionsDue && result.outcome === "seen") watch.versionsAt = tick;
    watch.memory = result.memory;
    return result;
  }

  /** Returns undefined if the token needs no look from this front end. The requests that follow start in a turn of their own. */
  async #readInTurn(token: Token): Promise<Followed | undefined> {
    const { discovery } = this.#options;
    const cluster = await discovery.tokens.findLive(token);
    if (!isFollowed(cluster)) return undefined;
    const { observation } = cluster;
    const isWatched =
      isSeenByService(observation) && discovery.systemNow() - (observation?.seenAt ?? 0) < STALE_MS;
    if (isWatched && !this.#isLeader) return undefined;
    await ownLane.nextTurn();
    return this.#stopping.signal.aborted ? undefined : cluster;
  }
}

function createWatch(token: Token): Watch {
  return {
    token,
    heapIndex: -1,
    lane: "silent",
    dueAt: NEVER,
    rank: 0,
    heardAt: LONG_AGO,
    askedBy: undefined,
    askedAt: LONG_AGO,
    isBusy: false,
    isEdited: false,
    versionsAt: LONG_AGO,
    memory: undefined,
    failure: undefined,
  };
}

/** Whether a watch has no next look, and no recent read to remember. */
function isSpent({ dueAt, askedAt }: Watch, now: number): boolean {
  return dueAt === NEVER && now - askedAt > READ_REMEMBERED_MS;
}

function isAnswering(lane: Lane): boolean {
  return lane === "live" || lane === "slow";
}

function isFollowed(cluster: TokenCluster | undefined): cluster is Followed {
  return isFollowable(cluster) && cluster.settings.follow !== false;
}

/** Says whether the token's owner has made this change, and how. */
function findCause(before: Followed, after: Followed): "edit" | "sync" | undefined {
  const differs = (pick: (cluster: Followed) => unknown): boolean =>
    JSON.stringify(pick(before)) !== JSON.stringify(pick(after));
  if (differs(({ settings }) => settings)) return "edit";
  if (after.kind === "dns" && differs(({ members }) => members)) return "edit";
  return after.observation?.isSynced && differs(({ observation }) => observation) ? "sync" : undefined;
}

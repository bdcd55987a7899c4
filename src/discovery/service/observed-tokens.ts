/**
 * Keeps the state of every cluster that was seen in the last week in memory, so that nobody has to search the registry to
 * count them, to list them or to resume looking at them. Each front end has its own copy.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import type { ObservedState } from "#discovery-api/messages/token-status.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import type { Registry } from "../registry/registry.ts";
import type { Watcher } from "../rules/admin/fleet.ts";
import type { Token, TokenCluster } from "../rules/cluster.ts";
import { STALE_MS } from "../rules/follow/condition.ts";
import { FAULT_KINDS, type Fault, judgeObservation } from "../rules/follow/judge-observation.ts";
import { isFollowable } from "../rules/follow/known-members.ts";
import { logFailure } from "./log-failure.ts";

/** A cluster that has not been seen for this long is forgotten here, and left to the daily sweep. */
export const REMEMBERED_MS = 7 * 24 * 3_600_000;
const PRUNE_INTERVAL_MS = 3_600_000;
const RETRY_MS = 5000;

export interface ObservedToken {
  readonly state: ObservedState;
  /** Milliseconds since 1970. */
  readonly seenAt: number;
  /** Set while the cluster needs attention. */
  readonly fault?: Fault | undefined;
  /** Set if the cluster counts as unobserved once `seenAt` is too old, which takes no write. */
  readonly staleKind?: "sync_stopped" | "unobserved" | undefined;
  readonly createdBy?: string | undefined;
}

export class ObservedTokens {
  /** Called for each token that a search of the registry finds, after a start or after changes were missed. */
  onLoaded: (token: Token, entry: ObservedToken) => void = () => undefined;
  readonly #registry: Registry;
  readonly #now: () => number;
  readonly #logger: Logger;
  readonly #stopping: AbortSignal;
  readonly #entries = new Map<Token, ObservedToken>();
  /** The tokens that have changed during the running search, whose pages may be older. Undefined while there is none. */
  #changed: Set<Token> | undefined;
  #prunedAt = 0;
  #watcher: Watcher | undefined;

  constructor(registry: Registry, now: () => number, logger: Logger, stopping: AbortSignal) {
    this.#registry = registry;
    this.#now = now;
    this.#logger = logger;
    this.#stopping = stopping;
  }

  /** Whether some tokens may still be missing. */
  get isLoading(): boolean {
    return this.#changed !== undefined;
  }

  get watcher(): Watcher | undefined {
    return this.#watcher;
  }

  /** Searches the registry in the background, and follows its changes from now on. */
  start(watcher: Watcher | undefined): void {
    this.#watcher = watcher;
    this.#registry.listeners.add(
      ({ token, before, after }) => {
        if (![before, after].some((it) => isFollowable(it) && it.observation !== undefined)) return;
        this.#changed?.add(token);
        this.#record(token, after);
      },
      { onReset: () => void this.#load() },
    );
    void this.#load();
  }

  /** Yields each token with its state as of now. It may have expired since. */
  *list(): Generator<readonly [Token, ObservedToken]> {
    const now = this.#now();
    for (const [token, entry] of this.#entries) {
      const { state, seenAt, fault, staleKind, createdBy } = entry;
      const until = seenAt + REMEMBERED_MS;
      if (now >= until) continue;
      if (staleKind !== undefined && now - seenAt > STALE_MS)
        yield [token, { state: "unobserved", seenAt, fault: { kind: staleKind, until }, createdBy }];
      else yield [token, now < (fault?.until ?? until) ? entry : { state, seenAt }];
    }
  }

  /** Counts the clusters in each state, and those with each fault. */
  count(): { states: Record<ObservedState, number>; faults: Record<Fault["kind"], number> } {
    const states = { healthy: 0, degraded: 0, silent: 0, superseded: 0, unobserved: 0 };
    const faults = Object.fromEntries(FAULT_KINDS.map((kind) => [kind, 0])) as Record<Fault["kind"], number>;
    for (const [, { state, fault }] of this.list()) {
      states[state]++;
      if (fault !== undefined) faults[fault.kind]++;
    }
    return { states, faults };
  }

  #record(token: Token, cluster: TokenCluster | undefined): ObservedToken | undefined {
    const now = this.#now();
    if (Math.abs(now - this.#prunedAt) >= PRUNE_INTERVAL_MS) {
      this.#prunedAt = now;
      for (const [each, { seenAt }] of this.#entries)
        if (now - seenAt >= REMEMBERED_MS) this.#entries.delete(each);
    }
    const seenAt = isFollowable(cluster) ? cluster.observation?.seenAt : undefined;
    if (!isFollowable(cluster) || seenAt === undefined || now - seenAt >= REMEMBERED_MS) {
      this.#entries.delete(token);
      return undefined;
    }
    const { state, fault } = judgeObservation(cluster, seenAt, this.#watcher?.mayLookAt(cluster) === true);
    const { state: stored, isSynced } = cluster.observation ?? {};
    const staleKind = stored !== "seen" ? undefined : isSynced ? "sync_stopped" : "unobserved";
    const entry: ObservedToken = { state, seenAt, fault, staleKind, createdBy: cluster.createdBy };
    this.#entries.set(cluster.token, entry);
    return entry;
  }

  /** Never rejects. A later call takes over from an earlier one. */
  async #load(): Promise<void> {
    const changed = new Set<Token>();
    const missing = new Set(this.#entries.keys());
    this.#changed = changed;
    const isWanted = (): boolean => this.#changed === changed && !this.#stopping.aborted;
    for (let cursor: string | undefined, isDone = false; !isDone;) {
      await ownLane.nextTurn();
      if (!isWanted()) return;
      try {
        const page = await this.#registry.readPage({ recordText: '"observation":{', limit: 1000, cursor });
        if (!isWanted()) return;
        for (const cluster of page.clusters) {
          missing.delete(cluster.token);
          const entry = changed.has(cluster.token) ? undefined : this.#record(cluster.token, cluster);
          if (entry !== undefined) this.onLoaded(cluster.token, entry);
        }
        cursor = page.next;
        isDone = cursor === undefined;
      } catch (error) {
        if (isWanted()) logFailure(this.#logger, "search for observed clusters", error);
        await sleep(RETRY_MS, undefined, { ref: false });
      }
    }
    for (const token of missing) if (!changed.has(token)) this.#entries.delete(token);
    this.#changed = undefined;
  }
}

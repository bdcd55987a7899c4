/**
 * Finds the clusters that need attention. They cannot be indexed, because a cluster becomes silent through the passage
 * of time, without any write. A small registry is scanned on every visit. A large registry is scanned in the
 * background, only for the pages that show the result, and visitors get the previous result.
 */

import { setImmediate } from "node:timers/promises";
import type { Logger } from "pino";
import { assessCluster, type Watcher } from "#discovery/rules/admin/fleet.ts";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { logFailure } from "#discovery/service/log-failure.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { hasCode } from "#lib/errors.ts";
import { findTokenProblem } from "../token-summary.ts";

export const SCAN_LIMITS = {
  /** The number of tokens in one step. A page request waits for the first step, and a registry that needs more is large. */
  stepTokens: 1000,
  /** The maximum number of clusters to list. Less urgent clusters are only counted. */
  listedMax: 1000,
};
/**
 * After scanning a large registry, pause for this many times the scan's duration, so that scans take at most a fifth of
 * the time.
 */
const REST_FACTOR = 4;
/** Lower ranks are listed first. Tests leave many silent clusters behind, which must not bury the others. */
const RANKS = { fault: 0, incomplete: 1, silent: 2, unused: undefined, stray: undefined } as const;

type Scanned = Pick<Discovery, "tokens" | "observed" | "systemNow">;

export interface AttentionResult {
  /**
   * The operator's own clusters come first. Within each group, faults come before missing members, and newer clusters
   * before older ones.
   */
  readonly tokens: readonly Token[];
  readonly count: number;
  /** How many of the `count` clusters belong to the operator. */
  readonly ownCount: number;
  /** Whether a scan is still under way, so that some clusters may be missing. */
  readonly isReading: boolean;
  /** The start of the scan, in milliseconds since 1970. */
  readonly readAt: number;
}

interface FoundCluster {
  readonly token: Token;
  /** When the token was created, or its cluster was last seen. */
  readonly time: number;
  readonly isOwn: boolean;
  readonly rank: number;
}

interface ScanOptions {
  /** On a public service, only a cluster that was created with a key counts as the operator's own. */
  readonly isPublic: boolean;
  readonly limits?: typeof SCAN_LIMITS;
}

function compareUrgency(a: FoundCluster, b: FoundCluster): number {
  return Number(b.isOwn) - Number(a.isOwn) || a.rank - b.rank || b.time - a.time;
}

/** Returns undefined if the token needs no attention. */
export function rankAttention(
  cluster: TokenCluster,
  now: number,
  watcher: Watcher | undefined,
): number | undefined {
  return RANKS[findTokenProblem(cluster, assessCluster(cluster, now, watcher), now)?.kind ?? "unused"];
}

export class AttentionScan {
  readonly #discovery: Scanned;
  readonly #logger: Logger;
  readonly #isPublic: boolean;
  readonly #limits: typeof SCAN_LIMITS;
  #last: AttentionResult | undefined;
  /** Settles when the scan ends, or when it finds that the registry is large. */
  #awaited: Promise<AttentionResult> | undefined;
  #nextAt = 0;

  constructor(discovery: Scanned, logger: Logger, options: ScanOptions) {
    this.#discovery = discovery;
    this.#logger = logger;
    this.#isPublic = options.isPublic;
    this.#limits = options.limits ?? SCAN_LIMITS;
  }

  /** @throws EnvironmentError if the registry cannot be read. */
  read(): Promise<AttentionResult> {
    if (this.#awaited !== undefined) return this.#awaited;
    if (this.#last !== undefined && performance.now() < this.#nextAt) return Promise.resolve(this.#last);
    const { promise, resolve, reject } = Promise.withResolvers<AttentionResult>();
    this.#awaited = promise;
    void this.#refresh(resolve, reject);
    return promise;
  }

  async #refresh(
    resolve: (result: AttentionResult) => void,
    reject: (error: unknown) => void,
  ): Promise<void> {
    const startedAt = performance.now();
    let isLarge = false;
    try {
      this.#last = await this.#scan((first) => {
        isLarge = true;
        resolve({ ...(this.#last ?? first), isReading: true });
      });
      this.#nextAt = isLarge ? performance.now() + REST_FACTOR * (performance.now() - startedAt) : 0;
      resolve(this.#last);
    } catch (error) {
      if (!isLarge) reject(error);
      else if (!hasCode(error, "stopping"))
        logFailure(this.#logger, "reading of the tokens for the console", error);
    } finally {
      this.#awaited = undefined;
    }
  }

  async #scan(onLarge: (first: AttentionResult) => void): Promise<AttentionResult> {
    const { stepTokens, listedMax } = this.#limits;
    const readAt = this.#discovery.systemNow();
    const { isLoading } = this.#discovery.observed;
    let found: FoundCluster[] = [];
    let count = 0;
    let ownCount = 0;
    const selectUrgent = (): FoundCluster[] => found.toSorted(compareUrgency).slice(0, listedMax);
    const summarize = (): AttentionResult => ({
      tokens: selectUrgent().map(({ token }) => token),
      count,
      ownCount,
      isReading: isLoading,
      readAt,
    });
    const add = (token: Token, rank: number, time: number, createdBy: string | undefined): void => {
      const isOwn = !this.#isPublic || createdBy !== undefined;
      count++;
      if (isOwn) ownCount++;
      found.push({ token, time, isOwn, rank });
      if (found.length === 2 * listedMax) found = selectUrgent();
    };
    // The metrics count the same entries, so the console and the alerts agree.
    const observed = new Set<Token>();
    for (const [token, { fault, seenAt, createdBy }] of this.#discovery.observed.list()) {
      if (fault === undefined) continue;
      observed.add(token);
      add(token, RANKS[fault.kind === "silent" ? "silent" : "fault"], seenAt, createdBy);
    }
    let cursor: string | undefined;
    do {
      const step = await this.#discovery.tokens.list({ skipsOrdinary: true, limit: stepTokens, cursor });
      for (const cluster of step.clusters) {
        const rank = rankAttention(cluster, readAt, this.#discovery.observed.watcher);
        if (rank !== undefined && !observed.has(cluster.token))
          add(cluster.token, rank, cluster.createdAt, cluster.createdBy);
      }
      if (cursor === undefined && step.next !== undefined) onLarge(summarize());
      cursor = step.next;
      await setImmediate();
    } while (cursor !== undefined);
    return summarize();
  }
}

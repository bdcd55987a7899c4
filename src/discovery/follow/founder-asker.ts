/** Asks a token's founders for their members on behalf of a request, which cannot wait for the next look. */
import { setTimeout as sleep } from "node:timers/promises";
import { LRUCache } from "lru-cache";
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";
import type { FollowPolicy } from "../access/follow-policy.ts";
import { listRegisteredVoters, type OpenCluster, type Token } from "../rules/cluster.ts";
import { MEMBERS_MAX } from "../rules/follow/choose-view.ts";
import { PeerAsker } from "./peer-asker.ts";

/** One token's founders are asked at most this often. */
const INTERVAL_MS = 500;
/** This many tokens are asked for within a few seconds. Further ones get no answers. */
const TOKENS_MAX = 16;

interface Round {
  /** From `performance.now`. */
  readonly startsAt: number;
  readonly answers: Promise<readonly PeerAnswer[]>;
}

export class FounderAsker {
  readonly #policy: FollowPolicy;
  readonly #stopping: AbortSignal;
  readonly #rounds = new LRUCache<Token, Round>({ ttl: 6 * INTERVAL_MS, max: TOKENS_MAX });

  constructor(policy: FollowPolicy, stopping: AbortSignal) {
    this.#policy = policy;
    this.#stopping = stopping;
  }

  /**
   * Callers only share a round that has not begun yet, because a founder can join and lose its data within seconds.
   * Returns no answers if the service may not ask, or is too busy.
   */
  ask(cluster: OpenCluster): Promise<readonly PeerAnswer[]> {
    const permit = cluster.settings.follow === false ? undefined : this.#policy.getPermit(cluster);
    const rounds = this.#rounds;
    rounds.purgeStale();
    const last = rounds.get(cluster.token);
    if (permit === undefined || (last === undefined && rounds.size >= rounds.max)) return Promise.resolve([]);
    const now = performance.now();
    if (last !== undefined && last.startsAt > now) return last.answers;
    const startsAt = last === undefined ? now : Math.max(now, last.startsAt + INTERVAL_MS);
    const asker = new PeerAsker(permit, this.#stopping, () => undefined);
    const urls = listRegisteredVoters(cluster).flatMap(({ peerUrls }) => peerUrls);
    const answers = sleep(startsAt - now)
      .then(() => asker.askForMembers(urls.slice(0, MEMBERS_MAX)))
      .then(() => asker.answers)
      .catch(() => []);
    rounds.set(cluster.token, { startsAt, answers });
    return answers;
  }
}

/** Checks every commit in the simulated etcd, and every response, against what clients have been told before. */

import { getEntryCluster, parseEntry } from "#discovery/registry/etcd/token-entry.ts";
import { isComplete, type OpenCluster, type Token } from "#discovery/rules/cluster.ts";
import { requireOpen } from "#discovery/rules/token-state.ts";
import type { TokenLookup } from "#discovery/service/live-tokens.ts";
import type { StoredRegistration } from "#discovery/service/service.ts";
import type { KeyEvent } from "#etcd-api/client/keyspace.ts";
import { Violation } from "../violation.ts";
import { LAYOUT } from "./deployment.ts";

export function check(holds: boolean, checker: string, message: string): asserts holds {
  if (!holds) throw new Violation(checker, message);
}

export class Ledger {
  readonly clusters: Map<Token, OpenCluster | undefined> = new Map();
  /** The highest index of each token in any response. */
  readonly #reported = new Map<Token, number>();
  /** The index of the member that each request has added. Every request comes from its own address. */
  readonly #added = new Map<string, number>();
  /** The sources of the requests whose clients were told that nothing was stored. */
  readonly #failed = new Set<string>();

  getReportedIndex(token: Token): number {
    return this.#reported.get(token) ?? 0;
  }

  onCommit({ key, value }: KeyEvent): void {
    if (!key.startsWith(LAYOUT.tokens.key)) return;
    const token = LAYOUT.parseToken({ key, value });
    const old = this.clusters.get(token);
    const stored = getEntryCluster(parseEntry(token, value));
    const after = stored && requireOpen(stored);
    this.clusters.set(token, after);
    if (after === undefined) return;
    const known = old?.createdIndex === after.createdIndex ? listEventIndexes(old) : [];
    const events = listEventIndexes(after);
    check(
      known.every((index) => events.includes(index)),
      "nothing-lost",
      `${token} had the events ${known.join()}, and now has ${events.join()}`,
    );
    check(
      new Set(events).size === events.length,
      "one-event-per-index",
      `${token} has the events ${events.join()}`,
    );
    for (const index of events.filter((each) => !known.includes(each)))
      check(
        index > this.getReportedIndex(token),
        "index-above-reads",
        `event ${index} came after a response with index ${this.getReportedIndex(token)}`,
      );
    check(
      new Set(after.members.map(({ id }) => id)).size === after.members.length,
      "registers-once",
      `${token} has one ID twice`,
    );
    for (const { from, createdIndex } of after.members) {
      const first = this.#added.get(from) ?? createdIndex;
      check(
        first === createdIndex,
        "registers-once",
        `one request registered at ${first} and at ${createdIndex}`,
      );
      check(
        !this.#failed.has(from),
        "failed-is-not-stored",
        `the failed request from ${from} was stored later`,
      );
      this.#added.set(from, createdIndex);
    }
    const { domain } = after.settings;
    check(
      domain === undefined || this.listOwners(domain).length === 1,
      "one-owner",
      `${domain} has two owners`,
    );
  }

  listOwners(domain: string): Token[] {
    return [...this.clusters.values()].flatMap((cluster) =>
      cluster?.settings.domain === domain ? [cluster.token] : [],
    );
  }

  onRegistered({ cluster, member, rank, index }: StoredRegistration): void {
    this.#report(cluster.token, index);
    const stored = this.clusters.get(cluster.token);
    if (stored?.createdIndex !== cluster.createdIndex) return;
    check(
      listEventIndexes(stored).includes(member.createdIndex),
      "acked-is-durable",
      `${member.name} is not stored`,
    );
    if (stored.removed.length === cluster.removed.length)
      check(
        stored.members[rank]?.id === member.id,
        "one-member-per-rank",
        `${member.name} does not have rank ${rank}`,
      );
  }

  onFailed(from: string): void {
    check(!this.#added.has(from), "failed-is-not-stored", `the failed request from ${from} was stored`);
    this.#failed.add(from);
  }

  /**
   * Checks the result of a read.
   * @param floor The token's reported index when the read began.
   */
  onRead(token: Token, found: TokenLookup, floor: number, hadOutage: boolean): void {
    if (found.type === "unknown") return;
    const mayBeCached = hadOutage && found.type === "live" && isComplete(found.cluster);
    check(
      found.index >= floor || mayBeCached,
      "reads-never-stale",
      `a read returned index ${found.index} after a response with ${floor}`,
    );
    this.#report(token, found.index);
  }

  #report(token: Token, index: number): void {
    this.#reported.set(token, Math.max(index, this.getReportedIndex(token)));
  }
}

function listEventIndexes({ createdIndex, members, removed }: OpenCluster): number[] {
  return [
    createdIndex,
    ...members.map((member) => member.createdIndex),
    ...removed.flatMap((gone) => [gone.createdIndex, gone.removedIndex]),
  ];
}

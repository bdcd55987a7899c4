/**
 * Counts the stored clusters by their health. A cluster becomes silent through the passage of time, without any write,
 * so the counts are kept by the time at which they change.
 */
import { type HealthVerdict, isFault, SILENT_AFTER_MS } from "#wire/signed/assess-health.ts";
import { ANNOUNCEMENT_TTL_MS } from "#wire/signed/messages.ts";
import { isCluster, type StoredTokenState } from "../rules/cluster-rules.ts";
import { assessTokenHealth } from "../rules/signed/current-members.ts";
import { listAnnouncements } from "../rules/signed/stored-messages.ts";

export type HealthCounts = Record<HealthVerdict["state"], number>;

/**
 * How a cluster's health goes on if nothing changes. It is degraded until `faultsUntil`, then has its verdict until
 * `verdictUntil`, and is silent after that. The times are in milliseconds since 1970.
 */
export interface HealthCourse {
  readonly faultsUntil: number;
  readonly verdict: HealthVerdict["state"];
  readonly verdictUntil: number;
}

/** Returns undefined for a token without a health, such as an open token. */
export function predictHealth(state: StoredTokenState): HealthCourse | undefined {
  if (!isCluster(state) || state.signed === undefined) return undefined;
  const faults = listAnnouncements(state, 0).filter(isFault);
  const faultsUntil = Math.max(0, ...faults.map(({ time }) => time + ANNOUNCEMENT_TTL_MS));
  const verdict = assessTokenHealth(state, faultsUntil);
  if (verdict === undefined) return undefined;
  if (verdict.checkedAt === undefined) return { faultsUntil, verdict: "silent", verdictUntil: 0 };
  return { faultsUntil, verdict: verdict.state, verdictUntil: verdict.checkedAt + SILENT_AFTER_MS };
}

export class HealthTally {
  /** For each verdict and time: the number of clusters that lose the verdict then, minus those that gain it. */
  readonly #byTime = { healthy: new Map<number, number>(), degraded: new Map<number, number>() };
  #total = 0;

  add(course: HealthCourse | undefined, sign: 1 | -1): void {
    if (course === undefined) return;
    const { faultsUntil, verdict, verdictUntil } = course;
    this.#total += sign;
    this.#add("degraded", faultsUntil, sign);
    if (verdict === "silent") return;
    this.#add(verdict, faultsUntil, -sign);
    this.#add(verdict, verdictUntil, sign);
  }

  #add(verdict: "healthy" | "degraded", until: number, count: number): void {
    const counts = this.#byTime[verdict];
    const sum = (counts.get(until) ?? 0) + count;
    if (sum === 0) counts.delete(until);
    else counts.set(until, sum);
  }

  /** @param now Milliseconds since 1970. */
  getCountsAt(now: number): HealthCounts {
    const countCurrent = (counts: ReadonlyMap<number, number>): number =>
      Math.max(
        0,
        [...counts].reduce((sum, [until, count]) => (now < until ? sum + count : sum), 0),
      );
    const healthy = countCurrent(this.#byTime.healthy);
    const degraded = countCurrent(this.#byTime.degraded);
    return { healthy, degraded, silent: Math.max(0, this.#total - healthy - degraded) };
  }
}

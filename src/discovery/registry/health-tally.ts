/** Counts the stored clusters by their health. A cluster falls silent without a change, so the counts are kept by time. */
import { type HealthVerdict, SILENT_AFTER_MS } from "#wire/signed/judge-health.ts";
import { isCluster, type TokenState } from "../rules/cluster-rules.ts";
import { healthOf } from "../rules/signed/current-members.ts";

export type HealthCounts = Record<HealthVerdict["state"], number>;

export class HealthTally {
  /** For each verdict at the time of a check: the number of clusters by that time. */
  readonly #byTime = { healthy: new Map<number, number>(), degraded: new Map<number, number>() };
  #total = 0;

  count(state: TokenState, sign: 1 | -1): void {
    // At the time 0, no check is old.
    const verdict = isCluster(state) ? healthOf(state, 0) : undefined;
    if (verdict === undefined) return;
    this.#total += sign;
    if (verdict.state === "silent" || verdict.checkedAt === undefined) return;
    const counts = this.#byTime[verdict.state];
    const sum = (counts.get(verdict.checkedAt) ?? 0) + sign;
    if (sum === 0) counts.delete(verdict.checkedAt);
    else counts.set(verdict.checkedAt, sum);
  }

  /** @param now Milliseconds since 1970. */
  at(now: number): HealthCounts {
    const fresh = (counts: ReadonlyMap<number, number>): number =>
      Math.max(
        0,
        [...counts].reduce((sum, [time, count]) => (now - time < SILENT_AFTER_MS ? sum + count : sum), 0),
      );
    const [healthy, degraded] = [fresh(this.#byTime.healthy), fresh(this.#byTime.degraded)];
    return { healthy, degraded, silent: Math.max(0, this.#total - healthy - degraded) };
  }
}

/**
 * The sums of a registry's footprints, with which service/storage-limit.ts decides, and the counts of its clusters by
 * health.
 */

import { ANNOUNCEMENT_TTL_MS } from "#discovery-api/signed/messages.ts";
import { FORMING_MS, isCoveredBy, isFault, SILENT_AFTER_MS } from "#discovery-api/signed/reported-health.ts";
import type { TokenRecord } from "../rules/cluster.ts";
import type { Amounts } from "../rules/footprint.ts";
import { assessTokenHealth, getFoundingEnd } from "../rules/phase.ts";
import { getStoredReport, listAnnouncements } from "../rules/signed/stored-messages.ts";

const NOTHING: Readonly<Amounts> = {
  baseBytes: 0,
  extraBytes: 0,
  protectedBytes: 0,
  permanentBytes: 0,
  permanentTokens: 0,
};

/** A store's own measurement, in bytes. */
export interface Space {
  /** The size at which writes fail: etcd's quota, or the file plus the free disk. Undefined if the store does not say. */
  readonly capacity: number | undefined;
  readonly used: number;
  /** The size of SQLite's whole file system. */
  readonly diskBytes?: number;
}

/** The old versions of tokens, which etcd keeps until a compaction. */
export interface History {
  /** Set if the store does not seem to compact by itself, and says why. */
  readonly problem: string | undefined;
  /** The number of front ends that write to the store. */
  readonly frontEnds: number;
  /** Adds a write to `Space.used`, until the next measurement includes it. */
  recordWrite(bytes: number): void;
}

export interface Usage {
  readonly sums: NetworkSums;
  readonly health: HealthTally;
  /** Whether `sums`, `health` and the registry's `stats` still lack some of the stored tokens. */
  readonly isCounting: boolean;
  readonly space: Space;
  /** Says which measurements keep failing. */
  readonly blindSpots: readonly string[];
  /** Undefined for SQLite, where a change replaces the old version. */
  readonly history?: History;
}

export class NetworkSums {
  readonly total = { ...NOTHING };
  readonly networks = new Map<string, Amounts>();

  get(network: string): Readonly<Amounts> {
    return this.networks.get(network) ?? NOTHING;
  }

  add(network: string, amounts: Readonly<Amounts>, sign: 1 | -1): void {
    const sum = this.networks.get(network) ?? { ...NOTHING };
    for (const each of [sum, this.total]) {
      each.baseBytes += sign * amounts.baseBytes;
      each.extraBytes += sign * amounts.extraBytes;
      each.protectedBytes += sign * amounts.protectedBytes;
      each.permanentBytes += sign * amounts.permanentBytes;
      each.permanentTokens += sign * amounts.permanentTokens;
    }
    if (Object.values(sum).some((amount) => amount !== 0)) this.networks.set(network, sum);
    else this.networks.delete(network);
  }
}

// ---- health
// Counts the stored clusters by their health. A cluster becomes silent through the passage of time, without any write,
// so the counts are kept by the time at which they change.

/** A cluster that is forming, down or split counts as degraded, so that one alert covers them all. */
type CountedHealth = "healthy" | "degraded" | "silent";

/** `down` is a part of `degraded`. */
export type HealthCounts = Record<CountedHealth | "down", number>;

/**
 * How a cluster's health goes on if nothing changes. It is degraded until `faultsUntil`, then has its verdict until
 * `verdictUntil`, and is silent after that. The times are in milliseconds since 1970.
 */
export interface HealthCourse {
  readonly faultsUntil: number;
  readonly verdict: CountedHealth;
  readonly verdictUntil: number;
  /** Until when it is down, or 0. */
  readonly downUntil: number;
}

/** Returns undefined for a token without a health, such as an open token. */
export function predictHealth(state: TokenRecord | undefined): HealthCourse | undefined {
  if (state?.kind !== "signed") return undefined;
  const report = getStoredReport(state);
  const faults = listAnnouncements(state, 0).filter((each) => isFault(each) && !isCoveredBy(report, each));
  const faultsUntil = Math.max(0, ...faults.map(({ time }) => time + ANNOUNCEMENT_TTL_MS));
  const verdict = assessTokenHealth(state, faultsUntil);
  if (verdict === undefined) return undefined;
  const formingUntil = verdict.state === "forming" ? (getFoundingEnd(state) ?? 0) + FORMING_MS : 0;
  const verdictUntil = verdict.checkedAt === undefined ? formingUntil : verdict.checkedAt + SILENT_AFTER_MS;
  // Machines repeat their announcements, so those that are live at the newest one stand for the present.
  const isAnnouncedDown =
    faults.length > 0 && assessTokenHealth(state, faultsUntil - ANNOUNCEMENT_TTL_MS)?.state === "down";
  return {
    faultsUntil,
    verdict: verdict.state === "healthy" || verdict.state === "silent" ? verdict.state : "degraded",
    verdictUntil,
    downUntil: Math.max(isAnnouncedDown ? faultsUntil : 0, verdict.state === "down" ? verdictUntil : 0),
  };
}

export class HealthTally {
  /** For each verdict and time: the number of clusters that lose the verdict then, minus those that gain it. */
  readonly #byTime = {
    healthy: new Map<number, number>(),
    degraded: new Map<number, number>(),
    down: new Map<number, number>(),
  };
  #total = 0;

  add(course: HealthCourse | undefined, sign: 1 | -1): void {
    if (course === undefined) return;
    const { faultsUntil, verdict, verdictUntil, downUntil } = course;
    this.#total += sign;
    this.#add("down", downUntil, sign);
    this.#add("degraded", faultsUntil, sign);
    if (verdict === "silent") return;
    this.#add(verdict, faultsUntil, -sign);
    this.#add(verdict, verdictUntil, sign);
  }

  #add(verdict: "healthy" | "degraded" | "down", until: number, count: number): void {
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
    const silent = Math.max(0, this.#total - healthy - degraded);
    return { healthy, degraded, silent, down: countCurrent(this.#byTime.down) };
  }
}

/** The sums of a registry's footprints. service/storage-limit.ts decides with these numbers. */
import type { Amounts } from "../rules/footprint.ts";
import type { HealthTally } from "./health-tally.ts";

const NOTHING: Readonly<Amounts> = { baseBytes: 0, extraBytes: 0, protectedBytes: 0, permanentTokens: 0 };

/** A store's own measurement, in bytes. */
export interface Space {
  /** The size at which writes fail: etcd's quota, or the file plus the free disk. Undefined if the store does not say. */
  readonly capacity: number | undefined;
  readonly used: number;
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
      each.permanentTokens += sign * amounts.permanentTokens;
    }
    if (sum.baseBytes || sum.extraBytes || sum.protectedBytes || sum.permanentTokens)
      this.networks.set(network, sum);
    else this.networks.delete(network);
  }
}

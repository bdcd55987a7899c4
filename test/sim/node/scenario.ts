/** The parameters that a seed selects for whole nodes. The fault kinds are those of `../scenario.ts`. */

import { FAULT_KINDS, FAULTS, type FaultKind } from "../faults.ts";
import type { Random } from "../random.ts";

/** Includes founders and members that join later. */
export const NODES_MAX = 7;

export interface NodeScenario {
  /** Founders are never removed, which makes it safe to remove other members. */
  readonly founders: number;
  /** Ticks before the faults end. */
  readonly ticks: number;
  readonly electionTicks: number;
  readonly faults: Readonly<Record<FaultKind, number>>;
  readonly drift: number;
  readonly travel: number;
  /** How far a wall clock may be from the others', in nanoseconds. */
  readonly skew: number;
  /** The percentage of members that use pre-vote. */
  readonly preVotePercent: number;
  readonly snapshotCount: number;
  readonly snapshotCatchUpEntries: number;
  /** Segments and snapshots that a disk keeps. */
  readonly filesKept: number;
  /** Chances per tick, in permille. */
  readonly requests: number;
  readonly noise: number;
  readonly changes: number;
  readonly transfers: number;
  readonly hasAuth: boolean;
  /** The lease checkpoint interval. Undefined disables checkpoints. */
  readonly checkpointMs: number | undefined;
  readonly isCheckpointKept: boolean;
  /** The revisions that one slice of a compaction removes. */
  readonly compactionBatch: number;
  /** Chances per unit of time, in permille: a slice of a running compaction, and a commit of the database. */
  readonly slices: number;
  readonly commits: number;
  /** The chance of a compaction request per tick, in permille. */
  readonly compactions: number;
  /** The most writes that share one sync. */
  readonly writesPerSync: number;
}

export function drawNodeScenario(random: Random): NodeScenario {
  const drawFrequency = (most: number): number => (random.below(2) === 0 ? 0 : random.between(1, most));
  const only = random.below(6) === 0 ? random.pick(FAULT_KINDS) : undefined;
  const isCalm = random.below(12) === 0;
  const drawRate = (kind: FaultKind): number => {
    // Requests take seconds to time out, so faults are rarer and runs longer than in the core's simulator.
    const rate = drawFrequency(FAULTS[kind] >> 1);
    if (isCalm || (only !== undefined && only !== kind)) return 0;
    return only === kind ? FAULTS[kind] : rate;
  };
  const rates = FAULT_KINDS.map((kind) => [kind, drawRate(kind)]);
  return {
    founders: random.pick([1, 3, 3, 3, 4, 5]),
    ticks: random.between(100, 300),
    electionTicks: random.pick([5, 10]),
    faults: Object.fromEntries(rates) as Record<FaultKind, number>,
    drift: isCalm ? 0 : drawFrequency(5),
    travel: random.pick([1, 3, 8]),
    skew: drawFrequency(2_000_000_000),
    preVotePercent: random.pick([0, 50, 100]),
    snapshotCount: random.between(5, 60),
    snapshotCatchUpEntries: random.below(20),
    filesKept: random.between(1, 5),
    requests: random.between(100, 900),
    noise: drawFrequency(400),
    changes: drawFrequency(40),
    transfers: drawFrequency(30),
    hasAuth: random.below(2) === 0,
    checkpointMs: [undefined, 500, 1500][random.below(3)],
    isCheckpointKept: random.below(2) === 0,
    compactionBatch: random.pick([1, 1, 2, 3, 10, 1000]),
    slices: random.pick([30, 200, 1000]),
    commits: random.pick([5, 20, 200]),
    compactions: random.pick([5, 20, 60]),
    writesPerSync: random.pick([1, 4, 16]),
  };
}

/**
 * The parameters that a seed selects: the group and the rate of each fault. Some runs omit a fault and some have only
 * one (swarm testing), because calm runs reach states that faulty runs never do.
 */
import { FAULT_KINDS, FAULTS, type FaultKind } from "../faults.ts";
import type { Random } from "../random.ts";

export interface Scenario {
  readonly members: number;
  /** The number of initial voters. The other members are empty until they are added. */
  readonly voters: number;
  /** Ticks before the faults end. */
  readonly ticks: number;
  readonly electionTicks: number;
  readonly asyncStorageWrites: boolean;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  readonly stepDownOnRemoval: boolean;
  /** Enables lease-based reads, only in runs where no fault can break a lease. */
  readonly leaseReads: boolean;
  /** Small windows and pages, so that every limit is reached. */
  readonly tight: boolean;
  /** Limits uncommitted proposals. Without it, a partitioned leader builds a long uncommitted tail. */
  readonly tightProposals: boolean;
  readonly faults: Readonly<Record<FaultKind, number>>;
  /** The most by which a clock's tick is longer or shorter than it should be, in units of time. */
  readonly drift: number;
  /** The longest latency of a message that is not delayed by a fault, in units of time. */
  readonly travel: number;
  /** Chances of client operations per tick, in permille. */
  readonly proposals: number;
  readonly reads: number;
  readonly changes: number;
  readonly transfers: number;
  readonly snapshots: number;
  readonly oddities: number;
}

export function drawScenario(random: Random): Scenario {
  const members = random.between(3, 7);
  const drawFrequency = (most: number): number => (random.below(2) === 0 ? 0 : random.between(1, most));
  const only = random.below(6) === 0 ? random.pick(FAULT_KINDS) : undefined;
  const isCalm = random.below(12) === 0;
  const drawRate = (kind: FaultKind): number => {
    const rate = drawFrequency(FAULTS[kind]);
    if (isCalm || (only !== undefined && only !== kind)) return 0;
    return only === kind ? FAULTS[kind] : rate;
  };
  const faults = Object.fromEntries(FAULT_KINDS.map((kind) => [kind, drawRate(kind)])) as Record<
    FaultKind,
    number
  >;
  const leaseReads = isCalm && random.below(2) === 0;
  return {
    members,
    voters: random.below(3) === 0 ? members : random.between(random.between(1, 3), members),
    ticks: random.between(60, 200),
    electionTicks: random.pick([3, 5, 10]),
    asyncStorageWrites: random.below(2) === 0,
    preVote: random.below(2) === 0,
    checkQuorum: leaseReads || random.below(2) === 0,
    stepDownOnRemoval: random.below(2) === 0,
    leaseReads,
    tight: random.below(2) === 0,
    tightProposals: random.below(4) === 0,
    faults,
    drift: isCalm ? 0 : drawFrequency(5),
    travel: random.pick([1, 3, 8]),
    proposals: random.between(100, 900),
    reads: random.below(3) === 0 ? 0 : random.between(50, 500),
    changes: leaseReads ? 0 : drawFrequency(80),
    transfers: leaseReads ? 0 : drawFrequency(60),
    snapshots: drawFrequency(150),
    oddities: leaseReads ? 0 : drawFrequency(20),
  };
}

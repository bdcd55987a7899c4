/** Runs one seed: founds a cluster, injects the faults that the seed draws, and checks that the cluster heals. */
import { Random } from "../random.ts";
import { type SimFailure, type SimResult, toFailure } from "../result.ts";
import { checkChains } from "./checkers/chains-continue.ts";
import { checkHealing, findHealthProblem } from "./checkers/cluster-heals.ts";
import { keepCheckingSafeToStop } from "./checkers/stop-is-safe.ts";
import { keepCheckingVerdicts } from "./checkers/verdicts-are-true.ts";
import { ACCIDENTS, type AgentState, EVENTS, type Fault } from "./coverage.ts";
import { injectFaults } from "./faults.ts";
import { type Settings, World } from "./world.ts";

/** Together, these faults make one recovery follow another, on both sides of a partition. */
const STORM: readonly Fault[] = ["partition", "secondOperator", "carelessGone", "restore", "from"];
const SICKNESS: readonly Fault[] = ["hangs", "onlyVotes"];
const MILD: readonly Fault[] = [
  ...SICKNESS,
  "paused",
  "lagging",
  "memberKilled",
  "destroyed",
  "leave",
  "spare",
];
/** The faults that may join a prelude. They raise the term, and add backups. */
const PRELUDE: readonly Fault[] = ["memberKilled", "backupNow", "chainKilled", "idle"];

/**
 * Runs the simulation for one seed.
 * @param keptLines How many of the last events to keep as text.
 */
export async function runAgentSeed(seed: number, keptLines = 0): Promise<SimResult<AgentState>> {
  const random = new Random(seed);
  const hasSignatures = seed % 300 === 100;
  const isStormy = seed % 10 === 7;
  const disturbsFounding = random.chance(hasSignatures ? 700 : 100);
  const world = new World(random, drawSettings(random, hasSignatures, disturbsFounding), keptLines);
  const { time, trace } = world;
  const drawn = [...(isStormy ? STORM : []), ...drawFaults(random)];
  // Most runs lose their quorum, and nobody is replaced without one. So some runs have sick members and no other event.
  const isSickly = seed % 20 === 3;
  // For the same reason, some runs restart their machines amid milder faults.
  const isRoutine = seed % 10 === 5;
  const accidents = ACCIDENTS.filter((each) => drawn.includes(each));
  const routine: Fault[] = ["restart", ...MILD.filter(() => isRoutine && random.chance(300))];
  const enabled = isSickly || isRoutine ? [...(isSickly ? SICKNESS : routine), ...accidents] : drawn;
  if (hasSignatures || (disturbsFounding && random.chance(500))) enabled.push("serviceLies");
  else if (disturbsFounding) enabled.push("privateAddresses");
  const prelude = disturbsFounding ? undefined : drawPrelude(seed, random);
  if (prelude !== undefined) enabled.push("restore", "backupNow");
  const { stackTraceLimit } = Error;
  let failure: SimFailure | undefined;
  let restTicks = 0;
  // Most calls to a dead machine end in an error. Skip their stack traces, which only a replay needs.
  if (keptLines === 0) Error.stackTraceLimit = 0;
  try {
    world.note(JSON.stringify(world.settings));
    await world.run(async () => {
      keepCheckingSafeToStop(world);
      keepCheckingVerdicts(world);
      if (!disturbsFounding)
        world.check(
          await world.waitFor(() => findHealthProblem(world) === undefined, 60_000),
          "cluster-heals",
          "the founding fails without a fault",
        );
      if (prelude !== undefined) await injectFaults(world, prelude.faults, prelude.forMs);
      await injectFaults(world, enabled, isStormy ? 45_000 : random.pick([10_000, 15_000, 30_000]));
      const sinceMs = time.now;
      await checkHealing(world);
      restTicks = Math.round((time.now - sinceMs) / 1000);
      if (world.states.counts["end: healed"] > 0) await checkChains(world);
    });
  } catch (error) {
    failure = toFailure(error);
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
  return {
    seed,
    steps: trace.steps,
    hash: trace.text,
    failure,
    faults: world.faults.counts,
    states: world.states.counts,
    restTicks,
    lines: [...trace.lines],
  };
}

function drawSettings(random: Random, hasSignatures: boolean, disturbsFounding: boolean): Settings {
  return {
    size: random.pick([1, 2, 3, 3, 3, 3, 4, 5]),
    foundingWindowMs: disturbsFounding ? 30_000 : 3000,
    replaceAfterMs: random.pick([5000, 15_000]),
    backups: random.pick(["none", "shared", "shared", "local"]),
    timeoutMs: random.pick([1000, 1000, 5000]),
    // A chain only needs a repair if the next regular backup is far away.
    backupIntervalMs: random.pick([20_000, 20_000, 120_000, 3_600_000]),
    pieceIntervalMs: random.pick([0, 200, 1000, 1000, 3000, 10_000]),
    backupKeep: random.pick(["all", 1, 3, { last: 1, hourly: 2 }]),
    quotaBytes: random.chance(300) ? 100_000 : undefined,
    rejoin: random.chance(800),
    isSpare: random.chance(700),
    hasOwnPorts: random.chance(200),
    isStrict: random.chance(500),
    hasSignatures,
  };
}

/**
 * A rollback, a series of crashes and a hand-over take longer than most clusters survive the other faults. A swap of
 * addresses and a failing watch only have their full effect while there is a quorum. So some runs begin with one of
 * these, and the other faults and the restores follow.
 */
function drawPrelude(seed: number, random: Random): { faults: Fault[]; forMs: number } | undefined {
  const others = PRELUDE.filter(() => random.chance(400));
  if (seed % 10 === 1) return { faults: ["rolledBack", ...others], forMs: random.pick([20_000, 60_000]) };
  if (seed % 20 === 13)
    return { faults: [random.pick(["leaderStuck", "overloaded"]), ...others], forMs: 90_000 };
  if (seed % 40 === 19) return { faults: ["swappedAddresses", ...others], forMs: 30_000 };
  if (seed % 40 === 39) return { faults: ["watchFails", ...others], forMs: 30_000 };
  return seed % 20 === 9 ? { faults: ["keepsCrashing", ...others], forMs: 120_000 } : undefined;
}

/** Some runs have no fault, and some only one kind, because many faults at once hide each other. */
function drawFaults(random: Random): Fault[] {
  if (random.chance(10)) return [];
  if (random.chance(100)) return [random.pick([...EVENTS, ...ACCIDENTS])];
  const permille = random.pick([60, 150, 500]);
  const outage = random.pick([
    "partition",
    "partition",
    "powerCut",
    "disaster",
    "allNewAddresses",
    "destroyed",
  ] as const);
  return [
    outage,
    ...EVENTS.filter(() => random.chance(permille)),
    ...ACCIDENTS.filter(() => random.chance(400)),
  ];
}

/** Runs one seed of a signed token whose service lies. Then the service turns honest, and the token's cluster must heal. */
import { adoptCluster } from "#agent/token/adopt-cluster.ts";
import { resizeToken } from "#client/signed/manage-token.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { sameMembers } from "#wire/signed/messages.ts";
import { TICK_MS } from "../join/model-cluster.ts";
import { type Failure, failureOf, type Outcome } from "../run.ts";
import { Machine } from "./machine.ts";
import type { Site } from "./site.ts";
import { FAULTY_MS, type HostileState, HostileWorld, SETTLED_MS, START, WINDOW_MS } from "./world.ts";

const HEALING_MS = 600_000;

/** @param keptLines How many of the last events to keep as text. */
export async function runHostileSeed(seed: number, keptLines = 0): Promise<Outcome<HostileState>> {
  const world = new HostileWorld(seed, keptLines);
  const { time, trace, faults, states } = world;
  const { now } = Date;
  let failure: Failure | undefined;
  // The real client reads the time of day, and signs it.
  Date.now = () => START + time.now;
  try {
    await time.run(runToken(world), FAULTY_MS + HEALING_MS);
  } catch (error) {
    failure = failureOf(error);
  } finally {
    Date.now = now;
  }
  return {
    seed,
    steps: trace.steps,
    hash: trace.text,
    failure,
    faults: faults.counts,
    states: states.counts,
    restTicks: Math.max(0, Math.round((time.now - FAULTY_MS) / TICK_MS)),
    lines: [...trace.lines],
  };
}

async function runToken(world: HostileWorld): Promise<void> {
  const { random, size, key } = world;
  world.honest.answer(
    JSON.stringify(key.sign({ purpose: "descriptor", size, time: START, foundUntil: START + WINDOW_MS })),
  );
  const places = Math.max(5, random.pick([1, 2]) * size) + 1;
  const machines = Array.from({ length: places }, (_, place) => launchMachines(world, place));
  await Promise.race([runUntilHealed(world), resize(world), ...machines]);
}

async function runUntilHealed(world: HostileWorld): Promise<void> {
  const { time, sites, honest } = world;
  for (; ; await time.sleep(TICK_MS)) {
    world.injectFault();
    for (const site of sites.values()) site.tick();
    if (time.now <= FAULTY_MS) continue;
    const [{ report }, site] = [honest, world.followed];
    if (report !== undefined && site?.isViable) {
      const running = site.cluster.voters.filter(({ runs }) => runs).length;
      const isReported = sameMembers(report.members, site.members) && !world.believesDeletion(site);
      if (running >= report.size && isReported) return world.states.add("healed");
      continue;
    }
    // Only an operator can help a token whose cluster has lost its quorum, or was never founded.
    const viable = [...sites.values()].filter(({ isViable }) => isViable);
    if (viable.length === 0 || (sites.size > 1 && time.now > SETTLED_MS)) return;
    const misled = viable.find((each) => world.believesDeletion(each));
    if (misled !== undefined && honest.state === undefined && time.now > SETTLED_MS)
      await adopt(world, misled);
  }
}

/**
 * The operator runs `quorate adopt`. If the service claims that the token was deleted and then loses it, the members
 * cannot tell that from a real deletion that the service has forgotten, so they must not create the token again.
 */
async function adopt(world: HostileWorld, site: Site): Promise<void> {
  const member = must(
    site.cluster.voters.find(({ runs }) => runs),
    () => "no voter runs",
  );
  const token = world.connect("operator", () => Promise.resolve());
  world.note("operator: runs `quorate adopt`");
  await adoptCluster({ token, readCluster: () => Promise.resolve(site.read(member)) }, { supersedes: false });
}

/** One place of an auto-scaling group. The places beyond the token's size start later, inside or after the window. */
async function launchMachines(world: HostileWorld, place: number): Promise<never> {
  const { random, time } = world;
  await time.sleep(random.below(place < world.size ? 5000 : random.pick([5000, WINDOW_MS, FAULTY_MS])));
  for (let count = 1; ; count += random.pick([0, 0, 1])) {
    await new Machine(world, `m${place}-${count}`).run();
    await time.sleep(random.between(1000, random.pick([3000, 30_000])));
  }
}

/** The operator grows the cluster once, through the service that may lie. */
async function resize(world: HostileWorld): Promise<never> {
  const { random, time } = world;
  await time.sleep(random.below(random.pick([WINDOW_MS, 2 * FAULTY_MS])));
  const token = world.connect("operator", () => time.sleep(10));
  try {
    if (time.now < FAULTY_MS) await resizeToken(token, 5).then(() => world.states.add("resized"));
  } catch (error) {
    if (!(error instanceof RefusedError || error instanceof EnvironmentError)) throw error;
  }
  return new Promise(() => {});
}

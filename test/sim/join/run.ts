/** Runs one seed of the replacement simulator. Machines die and newcomers compete under faults, and then the cluster must heal. */

import type { Entry } from "#agent/membership/replacement.ts";
import type { Newcomer } from "#agent/rules/decide-join.ts";
import { hasCode } from "#lib/errors.ts";
import { check } from "../registry/ledger.ts";
import { type Failure, failureOf, type Outcome } from "../run.ts";
import { Crash, JoinProcess } from "./join-process.ts";
import { LeaveProcess } from "./leave-process.ts";
import { type ModelMember, REPLACE_AFTER_MS, TICK_MS } from "./model-cluster.ts";
import { returnDisks } from "./returning-disks.ts";
import { FAULTY_MS, type JoinState, JoinWorld } from "./world.ts";

const HEALING_MS = 300_000;
const REREAD_MS = 60_000;

/** @param keptLines How many of the last events to keep as text. */
export async function runJoinSeed(seed: number, keptLines = 0): Promise<Outcome<JoinState>> {
  const world = new JoinWorld(seed, keptLines);
  const { time, trace, faults, states } = world;
  const newcomers = ["a", "b", "c"].slice(world.random.below(2)).map((group) => launchMachines(world, group));
  if (world.strikes("crashLoop", 300)) newcomers.push(crashLoop(world));
  newcomers.push(returnDisks(world));
  let failure: Failure | undefined;
  try {
    await time.run(
      Promise.race([runUntilHealed(world), operate(world), ...newcomers]),
      FAULTY_MS + HEALING_MS,
    );
  } catch (error) {
    failure = failureOf(error);
  }
  const restTicks = Math.round((time.now - FAULTY_MS) / TICK_MS);
  return {
    seed,
    steps: trace.steps,
    hash: trace.text,
    failure,
    faults: faults.counts,
    states: states.counts,
    restTicks,
    lines: [...trace.lines],
  };
}

async function runUntilHealed(world: JoinWorld): Promise<void> {
  const { cluster, time } = world;
  for (;;) {
    world.injectFault();
    cluster.tick(time.now);
    const { members, voters } = cluster;
    const learners = members.filter(({ isLearner, name }) => isLearner && name !== "");
    check(learners.length <= 1, "one-at-a-time", `${learners.length} learners have started`);
    check(
      voters.length + learners.length <= world.wanted,
      "never-too-many",
      `there are more than ${world.wanted} members`,
    );
    if (
      time.now > FAULTY_MS &&
      !world.isOperating &&
      voters.filter(({ runs }) => runs).length === world.wanted
    )
      return;
    await time.sleep(TICK_MS);
  }
}

/** In half of the runs, an operator retires members or shrinks the cluster, and repeats a command that fails. */
async function operate(world: JoinWorld): Promise<never> {
  const { random, time, cluster, states } = world;
  const pause = (): Promise<void> => time.sleep(random.between(0, random.pick([3000, FAULTY_MS / 2])));
  const endMs = random.pick([0, FAULTY_MS]);
  for (await pause(); time.now < endMs; await pause()) {
    // A cluster that is larger than its token does not replace a member that leaves.
    const size = world.wanted === 5 && (world.size === 3 || random.chance(400)) ? 3 : 0;
    const name = random.pick(cluster.members).id.toString(16);
    world.isOperating = true;
    world.size = size || world.size;
    for (let isDone = false; !isDone; ) {
      const { departure } = new LeaveProcess(world, size);
      try {
        await (size > 0 ? departure.shrink(size) : departure.leave(name));
        isDone = true;
      } catch (error) {
        if (hasCode(error, "removal_refused")) states.add("leaveRefused");
        else if (!(error instanceof Crash)) throw error;
      }
    }
    if (size > 0) states.add("shrunk");
    world.wanted = size || world.wanted;
    world.isOperating = false;
  }
  return new Promise(() => {});
}

/** An auto-scaling group that keeps launching machines, whether or not one is needed. */
async function launchMachines(world: JoinWorld, group: string): Promise<never> {
  const { random, time, freeUrls } = world;
  for (let count = 1; ; count++) {
    await time.sleep(random.between(0, 10_000));
    await runMachine(world, (random.chance(500) ? freeUrls.pop() : undefined) ?? `${group}${count}`);
  }
}

/** A machine whose etcd fails at every start, even after the other faults have ended. */
async function crashLoop(world: JoinWorld): Promise<never> {
  const self = { name: "loop", peerUrls: ["loop"], replaceAfterMs: REPLACE_AFTER_MS };
  for (;;) {
    await enter(world, self).catch((error: unknown) => {
      if (!(error instanceof Crash)) throw error;
    });
    await world.time.sleep(5000);
  }
}

/** A waiting machine learns of a new size only after a while, and then starts again. */
async function enter(world: JoinWorld, self: Omit<Newcomer, "size">): Promise<Entry> {
  const { size, time, random } = world;
  const process = new JoinProcess(world, self.name);
  const isSpare = random.chance(300);
  const reread = (): void => {
    if (world.size === size) stop = time.after(REREAD_MS, reread);
    else process.isSuperseded = true;
  };
  let stop = time.after(REREAD_MS, reread);
  const entry = process.replacement.enter({ ...self, size, isSpare }, () => Promise.resolve(world.size));
  return entry.finally(() => stop());
}

/** After a crash, the same command runs again, or never. */
async function runMachine(world: JoinWorld, url: string): Promise<void> {
  const { random, time, cluster } = world;
  const self = { name: url, peerUrls: [url], replaceAfterMs: REPLACE_AFTER_MS };
  let started: ModelMember | undefined;
  do {
    try {
      if (started === undefined) {
        const entry = await enter(world, self);
        if (entry.type === "full") return world.states.add("full");
        await time.sleep(random.between(100, 3000));
        const member = cluster.members.find(({ id }) => id === entry.memberId);
        if (member === undefined || world.strikes("crash", 100)) continue;
        world.start(member);
        started = member;
        await time.sleep(random.between(100, 3000));
      }
      return await new JoinProcess(world, url, started).replacement.finish(self);
    } catch (error) {
      if (!(error instanceof Crash)) throw error;
    }
  } while (random.chance(600));
}

/** Runs one seed of disasters and recoveries. Then the faults end, and one more run of the command must heal the cluster. */

import { ANSWER_MS, Recovery } from "#agent/recovery/recover-cluster.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { Offer } from "#wire/signed/messages.ts";
import { Crash } from "../join/join-process.ts";
import { check } from "../registry/ledger.ts";
import { type Failure, failureOf, type Outcome } from "../run.ts";
import { Machine } from "./machine.ts";
import { type RecoveryState, RecoveryWorld, START, TOKEN } from "./world.ts";

const TICK_MS = 1000;
const HEALING_MS = 900_000;
/** With an honest service, every member of a replaced cluster has stopped after this long. */
const STOP_MS = 20_000;

/** @param keptLines How many of the last events to keep as text. */
export async function runRecoverySeed(seed: number, keptLines = 0): Promise<Outcome<RecoveryState>> {
  const world = new RecoveryWorld(seed, keptLines);
  const { time, trace, faults, states } = world;
  const { now } = Date;
  let failure: Failure | undefined;
  // The service's rules read the time of day.
  Date.now = () => START + time.now;
  try {
    await time.run(runToken(world), world.faultyMs + HEALING_MS);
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
    restTicks: Math.max(0, Math.round((time.now - world.faultyMs) / TICK_MS)),
    lines: [...trace.lines],
  };
}

async function runToken(world: RecoveryWorld): Promise<void> {
  const { machines, clusters, backups, size } = world;
  machines.push(...Array.from({ length: size }, (_, at) => new Machine(world, `m${at}`)));
  const cluster = {
    id: world.newId(),
    members: machines.map(({ url }) => ({ id: world.newId(), url })),
    revision: 1,
  };
  clusters.push(cluster);
  backups.push({ clusterId: cluster.id, revision: 1, time: START });
  for (const [at, machine] of machines.entries()) {
    machine.data = { cluster, memberId: cluster.members[at]?.id ?? "", revision: 1 };
    machine.isServing = true;
  }
  for (const machine of machines) machine.tick();
  await Promise.race([
    runUntilHealed(world),
    operate(world, "alice"),
    operate(world, "bob"),
    ...machines.map((each) => each.run()),
  ]);
}

async function runUntilHealed(world: RecoveryWorld): Promise<void> {
  const { time, random, machines, honest } = world;
  for (let [generation, sinceMs] = [1, 0]; ; await time.sleep(TICK_MS)) {
    // A disaster takes most machines at once, for a moment or for long.
    if (world.isFaulty && random.chance(world.faultyMs > 240_000 ? 3 : 25)) {
      const forMs = random.pick([5000, 60_000, 200_000]);
      const lossPermille = random.pick([0, 400, 1000]);
      for (const each of machines)
        if (random.chance(700))
          each.stop(random.between(forMs / 2, forMs), world.strikes("diskLost", lossPermille));
    }
    if (world.strikes("partition", 15)) for (const each of machines) each.group = random.below(3);
    else if (!world.isFaulty || random.chance(15)) for (const each of machines) each.group = 0;
    for (const machine of machines) machine.tick();
    const { report } = honest;
    if (report === undefined) continue;
    if (report.generation !== generation || world.isFaulty)
      [generation, sinceMs] = [report.generation, time.now];
    if (time.now < sinceMs + STOP_MS) continue;
    const serving = machines.flatMap(({ isServing, data }) => (isServing ? (data?.cluster.id ?? []) : []));
    const isOld = serving.some((id) => report.replaces?.includes(id));
    // A lying service can make two clusters, which only an operator can separate.
    if (
      !world.isFaithful &&
      world.clusters.some(({ id }) => id !== report.clusterId && report.replaces?.includes(id) !== true)
    )
      return;
    check(!isOld, "replaced-stops", "a member of a replaced cluster still serves");
    if (serving.filter((id) => id === report.clusterId).length === world.size)
      return world.states.add("healed");
  }
}

/** Runs the command again and again, whether it is needed or not. */
async function operate(world: RecoveryWorld, name: string): Promise<never> {
  const { time, random, orders } = world;
  for (;;) {
    await time.sleep(random.below(name === "alice" ? 20_000 : 100_000));
    const seen = {
      offers: [] as readonly Offer[],
      printed: "",
      accepted: "",
      generation: world.honest.report?.generation ?? 0,
    };
    const travel = async (): Promise<void> => {
      await time.sleep(random.between(1, 200));
      if (world.strikes("interrupted", 5)) throw new Crash("interrupted");
    };
    const recovery = new Recovery({
      token: {
        read: async () => {
          const state = await world.request(name, travel);
          seen.offers = state.recovery?.filter((each) => each.purpose === "offer") ?? [];
          return state;
        },
        post: (message) => {
          if (message.purpose === "order") {
            const offers = seen.offers.filter(({ call }) => call === message.call);
            const best = Math.max(...offers.map(({ source }) => source?.revision ?? 0));
            check(
              message.revision === best,
              "newest-source",
              `${name} orders revision ${message.revision}, not ${best}`,
            );
            check(
              offers.every(({ state }) => state !== "quorum" && state !== "searching"),
              "all-answers-count",
              `${name} ignores an offer`,
            );
            check(
              seen.accepted.includes(`after revision ${message.revision}`),
              "loss-announced",
              `${name} has not accepted revision ${message.revision}`,
            );
            orders.push({ ...message, token: TOKEN });
          }
          return world.request(name, travel, message);
        },
        checkClock: () => undefined,
      },
      clock: { now: () => time.now, date: () => START + time.now, sleep: (ms) => time.sleep(ms) },
      waitMs: ANSWER_MS,
      settings: undefined,
      print: (line) => {
        if (line.startsWith("Lost")) seen.printed = line;
        if (line.startsWith("Recovered") && world.isFaithful)
          check(
            (world.honest.report?.generation ?? 0) > seen.generation,
            "true-success",
            `${name} sees no new generation`,
          );
        world.note(`${name}: ${line}`);
      },
      confirm: async () => {
        await time.sleep(random.below(random.pick([1, 30_000])));
        seen.accepted = seen.printed;
      },
    });
    await recovery.run().catch((error: unknown) => {
      if (!(error instanceof Crash || error instanceof RefusedError || error instanceof EnvironmentError))
        throw error;
      if (error instanceof RefusedError) world.states.add("refused");
      world.note(`${name}: ${error.message}`);
    });
  }
}

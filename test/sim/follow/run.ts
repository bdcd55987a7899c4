/** Runs one seed of a token that follows its cluster: first with faults, and then without them until it is at rest. */
import { formatId } from "#etcd-api/proto/member-id.ts";
import { type SimFailure, type SimResult, toFailure } from "../result.ts";
import { Violation } from "../violation.ts";
import { CHECKERS, type Problem } from "./checkers.ts";
import { Resolver } from "./clients.ts";
import type { FollowState } from "./coverage.ts";
import { serves } from "./etcd.ts";
import { Evidence } from "./evidence.ts";
import { Faults } from "./faults.ts";
import { acceptLookalike, helpToken, repairCluster, updateList } from "./owner.ts";
import { World } from "./world.ts";

const STEP_MS = 10_000;
const FAULTY_STEPS = 100;
/** Long enough for every problem to be noticed. */
const CALM_STEPS = 15;
/** Unless a cluster answers, the queries of its clients only bring a look once a minute. */
const PAUSE_MS = 60_000;

/** @param keptLines How many of the last events to keep as text. */
export async function runFollowSeed(
  seed: number,
  keptLines = 0,
  checkers = CHECKERS,
): Promise<SimResult<FollowState>> {
  const world = new World(seed, keptLines);
  const faults = new Faults(world);
  const run = new Run(world, checkers);
  let failure: SimFailure | undefined;
  // The cache of names reads this clock.
  performance.now = () => world.time.now;
  try {
    await run.suffer(faults);
    await run.comeToRest(faults);
  } catch (error) {
    failure = toFailure(error);
  } finally {
    Reflect.deleteProperty(performance, "now");
  }
  const { steps, text: hash, lines } = world.trace;
  const counts = { faults: faults.counts.counts, states: world.states.counts };
  return { seed, steps, hash, failure, ...counts, restTicks: 0, lines };
}

/** Since when a problem has lasted, and since when without an excuse. */
interface Lasting {
  readonly since: number;
  readonly unexcusedSince: number;
  readonly mayPause: boolean;
}

class Run {
  readonly #world: World;
  readonly #evidence: Evidence;
  readonly #checks: readonly (readonly [string, () => Iterable<Problem>])[];
  #lasting = new Map<string, Lasting>();
  #next = new Map<string, Lasting>();
  #shown = "";

  constructor(world: World, checkers: typeof CHECKERS) {
    this.#world = world;
    this.#evidence = new Evidence(world);
    this.#checks = Object.entries(checkers).map(([name, create]) => [name, create(world, this.#evidence)]);
  }

  async suffer(faults: Faults): Promise<void> {
    const world = this.#world;
    for (let step = 0; step < FAULTY_STEPS; step++) {
      world.machines.settle();
      faults.inject();
      world.machines.settle();
      if (world.random.chance(60)) repairCluster(world);
      if (world.random.chance(100)) updateList(world);
      if (world.random.chance(80)) helpToken(world, this.#evidence);
      await this.#step();
    }
  }

  /** Once nothing is hidden any more, no excuse holds: the token is healthy, and is no longer written. */
  async comeToRest(faults: Faults): Promise<void> {
    const world = this.#world;
    const { machines, service, network } = world;
    faults.end();
    for (const process of machines.processes.values()) {
      if (process.cluster !== world.own) machines.processes.delete(process.machine);
      process.peerDemandsCertificate = false;
    }
    machines.settle();
    repairCluster(world);
    updateList(world);
    // After a day, the service asks every port and name again.
    world.idleMs += 24 * 3_600_000;
    service.isRunning = false;
    await this.#step();
    service.isRunning = true;
    network.failedAt.clear();
    for (let step = 0; step < CALM_STEPS; step++) {
      helpToken(world, this.#evidence);
      await this.#step();
    }
    const { state } = service.status;
    if (state !== "healthy")
      throw new Violation("comes-to-rest", `the token is ${state}, although all members serve`);
    const { writes } = service;
    for (let step = 0; step < 3; step++) await this.#step();
    if (service.writes > writes)
      throw new Violation("comes-to-rest", "the token was written, although nothing changed");
  }

  async #step(): Promise<void> {
    const world = this.#world;
    const { time, service } = world;
    if (world.idleMs > 0) {
      // Nobody looks during this time.
      this.#lasting.clear();
      await time.pass(world.idleMs);
    }
    world.idleMs = 0;
    const startedAt = time.now;
    const { writes, status } = service;
    acceptLookalike(world, this.#evidence);
    const hasLooked = await time.run(service.lookIfDue());
    acceptLookalike(world, this.#evidence);
    if (hasLooked) this.#evidence.noteLook();
    this.#count(status.clusterId, writes);
    for (const [name, check] of this.#checks)
      for (const problem of check()) this.#judge(name, problem, startedAt);
    this.#lasting = this.#next;
    this.#next = new Map();
    await time.pass(startedAt + STEP_MS - time.now);
  }

  #judge(checker: string, problem: Problem, now: number): void {
    const { service, states } = this.#world;
    const { text, noticeMs } = problem;
    const hasRestarted = noticeMs !== undefined && service.restartedAt === now;
    const excuse = hasRestarted ? "nobody looks" : problem.excuse;
    const last = this.#lasting.get(text);
    const { state } = service.status;
    const since = last?.since ?? now;
    const unexcusedSince = excuse === undefined ? (last?.unexcusedSince ?? now) : now + STEP_MS;
    const mayPause = last?.mayPause === true || (state !== "healthy" && state !== "degraded");
    this.#next.set(text, { since, unexcusedSince, mayPause });
    const allowedMs = noticeMs === undefined ? 0 : noticeMs + (mayPause ? PAUSE_MS : 0);
    if (now - unexcusedSince >= allowedMs)
      throw new Violation(checker, `${text}, for ${(now - unexcusedSince) / 1000} s`);
    if (excuse !== undefined && now - since >= allowedMs) states.add(`undecidable: ${excuse}`);
  }

  #count(earlierId: string | undefined, earlierWrites: number): void {
    const world = this.#world;
    const { machines, own, service, states } = world;
    const { state, clusterId, fault } = service.status;
    const listeners = machines
      .list(own)
      .filter(serves)
      .map(({ listener }) => listener);
    states.add(state as FollowState);
    if (new Set(listeners.map(({ scheme }) => scheme)).size > 1) states.add("clusters with both schemes");
    if (new Set(listeners.map(({ port }) => port)).size > 1) states.add("clusters with two ports");
    if (
      earlierId !== undefined &&
      clusterId !== earlierId &&
      clusterId === formatId(own.id) &&
      own.revision > own.raftIndex
    )
      states.add("restores followed");
    if (service.registry === "full" && service.writes > earlierWrites)
      states.add("writes to a full registry");
    const records = new Resolver(world, false)
      .listSrv()
      .map((it) => `${it.scheme}://${it.address}:${it.port}`);
    const shown = `  the token is ${state} (${fault ?? "no fault"}), follows ${clusterId}, and gives ${records.join(" ")}`;
    if (shown !== this.#shown) world.note(shown);
    this.#shown = shown;
  }
}

/**
 * `npm run sim -- --seeds 2000`: simulates the Raft core, whole nodes, a shared registry, a token that follows its cluster,
 * and machines with agents (test/sim).
 * `--minutes N` runs each simulator for a time, on new seeds. `--seed N --trace` replays one seed.
 * A failing seed prints its last events and makes the exit code 1. An excuse above its ceiling also fails the run.
 */

import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { UsageError } from "#lib/errors.ts";
import { boolean, integer, list } from "#lib/flags/flags.ts";
import { AGENT_FAULTS, AGENT_STATES } from "#test/sim/agent/coverage.ts";
import { findOverusedExcuses } from "#test/sim/agent/excuses.ts";
import { runAgentSeed } from "#test/sim/agent/run.ts";
import { FOLLOW_STATES } from "#test/sim/follow/coverage.ts";
import { FOLLOW_FAULTS } from "#test/sim/follow/faults.ts";
import { runFollowSeed } from "#test/sim/follow/run.ts";
import { NODE_STATES } from "#test/sim/node/coverage.ts";
import { runNodeSeed } from "#test/sim/node/run.ts";
import { STATES } from "#test/sim/raft/coverage.ts";
import { runSeed } from "#test/sim/raft/run.ts";
import { runRegistrySeed } from "#test/sim/registry/run.ts";
import { REGISTRY_FAULTS, REGISTRY_STATES } from "#test/sim/registry/world.ts";
import { Report } from "#test/sim/report.ts";
import type { SimResult } from "#test/sim/result.ts";
import { runScript, type ScriptValues } from "./run-main.ts";

const KINDS = ["core", "nodes", "registry", "follow", "agent"] as const;
type Kind = (typeof KINDS)[number];

interface Simulator {
  readonly run: (seed: number, keptLines?: number) => SimResult<string> | Promise<SimResult<string>>;
  readonly states: readonly string[];
  readonly faults?: readonly string[];
  /** Returns the problems that only show in the totals of many seeds. */
  readonly checkTotals?: (report: Report<string>) => readonly string[];
}

const SIMULATORS: Readonly<Record<Kind, Simulator>> = {
  core: { run: runSeed, states: STATES },
  nodes: { run: runNodeSeed, states: NODE_STATES },
  registry: { run: runRegistrySeed, states: REGISTRY_STATES, faults: REGISTRY_FAULTS },
  follow: { run: runFollowSeed, states: FOLLOW_STATES, faults: FOLLOW_FAULTS },
  agent: { run: runAgentSeed, states: AGENT_STATES, faults: AGENT_FAULTS, checkTotals: findOverusedExcuses },
};

function parseKind(name: string): Kind {
  const kind = KINDS.find((each) => each === name);
  if (kind === undefined) throw new Error(`expected ${KINDS.join(", ")}`);
  return kind;
}

const FLAGS = {
  "What to simulate": {
    of: list(
      "The Raft core alone, whole nodes, front ends that share a registry, a token that follows its cluster, or whole machines with their agents",
      {
        fallback: KINDS,
        placeholder: KINDS.join(","),
        each: parseKind,
      },
    ),
  },
  Seeds: {
    seeds: integer("How many seeds to run", 2000, 1, 100_000_000),
    minutes: integer("Run each simulator for this long, instead of for --seeds", 0, 0, 100_000),
    from: integer(
      "The first seed; -1 is 1, or a random seed with --minutes",
      -1,
      -1,
      Number.MAX_SAFE_INTEGER,
    ),
    failures: integer("Stop after this many failures", 5, 1, 1_000_000),
  },
  "One seed": {
    seed: integer("Run only this seed; -1 runs all seeds", -1, -1, Number.MAX_SAFE_INTEGER),
    trace: boolean("Print everything that happens in it"),
    lines: integer("How many of the last events a failure shows", 60, 1, 1_000_000),
  },
} as const;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

function readCommitHash(): string {
  const { stdout } = spawnSync("git", ["rev-parse", "--short", "HEAD"], { encoding: "utf8" });
  return stdout === null || stdout === "" ? "unknown" : stdout.trim();
}

/** Prints a failure and the command that reproduces it. */
function printFailure(kind: Kind, { seed, steps, failure, lines }: SimResult<string>): void {
  if (failure === undefined) return;
  const { checker, message, stack } = failure;
  print(lines.join("\n"));
  print(checker === "invariant" || checker === "crash" ? stack : message);
  print(
    `${checker} failed at step ${steps} · seed=${seed} commit=${readCommitHash()} · replay: npm run sim -- --of ${kind} --seed ${seed} --trace`,
  );
}

async function main(values: ScriptValues<typeof FLAGS>): Promise<number> {
  const { seed, of: kinds } = values;
  if (seed >= 0) {
    const [kind, other] = kinds;
    if (kind === undefined || other !== undefined)
      throw new UsageError(`--seed is of one kind: set --of to one of ${KINDS.join(", ")}`);
    return replay(kind, values);
  }
  const defaultFrom = values.minutes > 0 ? randomInt(2 ** 31) : 1;
  const from = values.from === -1 ? defaultFrom : values.from;
  const failed: boolean[] = [];
  for (const kind of kinds) failed.push(await runSeeds(kind, { ...values, from }));
  return failed.some(Boolean) ? 1 : 0;
}

interface SimOptions {
  readonly seed: number;
  readonly seeds: number;
  readonly minutes: number;
  readonly from: number;
  readonly trace: boolean;
  readonly lines: number;
  readonly failures: number;
}

async function replay(kind: Kind, { seed, trace, lines }: SimOptions): Promise<number> {
  const keptLines = trace ? Infinity : lines;
  const outcome = await SIMULATORS[kind].run(seed, keptLines);
  if (trace && outcome.failure === undefined) print(outcome.lines.join("\n"));
  printFailure(kind, outcome);
  const { steps, hash, restTicks } = outcome;
  print(`seed ${seed}: ${steps} steps, trace hash ${hash}, at rest after ${restTicks} ticks`);
  return outcome.failure === undefined ? 0 : 1;
}

/** Runs a series of seeds, and returns whether it has failed. */
async function runSeeds(kind: Kind, { seeds, minutes, from, lines, failures }: SimOptions): Promise<boolean> {
  const { run, states, faults, checkTotals } = SIMULATORS[kind];
  const report = new Report(states, faults);
  // Print the first seed now, because a run that hangs or is killed prints no summary.
  print(`${kind}: starting at seed ${from}`);
  const start = performance.now();
  const isDue = (seed: number): boolean =>
    minutes > 0 ? performance.now() - start < minutes * 60_000 : seed < from + seeds;
  for (let next = from; isDue(next) && report.failed < failures; next++) {
    const outcome = await run(next);
    report.add(outcome);
    // Runs are deterministic, so repeat this one with tracing enabled.
    if (outcome.failure !== undefined) printFailure(kind, await run(next, lines));
  }
  const seconds = (performance.now() - start) / 1000;
  print(report.format());
  print(
    `${kind}: ${report.passed} seeds passed, ${report.failed} failed, in ${seconds.toFixed(1)} s from seed ${from} on`,
  );
  const problems = checkTotals?.(report) ?? [];
  for (const problem of problems) print(`${kind} failed: ${problem}`);
  return report.failed > 0 || problems.length > 0;
}

await runScript({ name: "sim", flags: FLAGS }, main);

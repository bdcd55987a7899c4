/**
 * `npm run sim -- --seeds 2000`: simulates the Raft core and whole nodes (test/sim) and reports the states reached.
 * `--seed N --trace` replays one seed. A failing seed prints its last events and makes the exit code 1.
 */
import { spawnSync } from "node:child_process";
import { UsageError } from "../src/lib/errors.ts";
import { boolean, describeFlags, integer, list } from "../src/lib/flags/flags.ts";
import { parseFlags } from "../src/lib/flags/parse.ts";
import { STATES } from "../test/sim/coverage.ts";
import { NODE_STATES } from "../test/sim/node/coverage.ts";
import { runNodeSeed } from "../test/sim/node/run.ts";
import { Report } from "../test/sim/report.ts";
import { type Outcome, runSeed } from "../test/sim/run.ts";
import { runMain } from "./run-main.ts";

type Kind = "core" | "nodes";

function kindOf(name: string): Kind {
  if (name !== "core" && name !== "nodes") throw new Error("expected core, nodes");
  return name;
}

const FLAGS = {
  "What to simulate": {
    of: list("The Raft core alone, or whole nodes", {
      fallback: ["core", "nodes"],
      placeholder: "core,nodes",
      each: kindOf,
    }),
  },
  Seeds: {
    seeds: integer("How many seeds to run", 2000, 1, 100_000_000),
    from: integer("The first of them", 1, 0, Number.MAX_SAFE_INTEGER),
    failures: integer("Stop after this many failures", 5, 1, 1_000_000),
  },
  "One seed": {
    seed: integer("Run only this seed; -1 runs all seeds", -1, -1, Number.MAX_SAFE_INTEGER),
    trace: boolean("Print everything that happens in it"),
    lines: integer("How many of the last events a failure shows", 60, 1, 1_000_000),
  },
} as const;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

function commit(): string {
  const { stdout } = spawnSync("git", ["rev-parse", "--short", "HEAD"], { encoding: "utf8" });
  return stdout === null || stdout === "" ? "unknown" : stdout.trim();
}

/** Prints a failure and the command that reproduces it. */
function printFailure(kind: Kind, { seed, steps, failure, lines }: Outcome<string>): void {
  if (failure === undefined) return;
  const { checker, message, stack } = failure;
  print(lines.join("\n"));
  print(checker === "invariant" || checker === "crash" ? stack : message);
  print(
    `${checker} failed at step ${steps} · seed=${seed} commit=${commit()} · replay: npm run sim -- --of ${kind} --seed ${seed} --trace`,
  );
}

function main(argv: readonly string[]): number {
  const { values, rest, help } = parseFlags(FLAGS, argv, process.env, "QUORATE_SIM_");
  if (help) {
    print(`npm run sim -- [FLAGS]\n\n${describeFlags(FLAGS, "QUORATE_SIM_")}`);
    return 0;
  }
  if (rest.length > 0) throw new UsageError(`unexpected argument ${JSON.stringify(rest[0])}`);
  const { seed, of: kinds } = values;
  if (seed >= 0) {
    const [kind, other] = kinds;
    if (kind === undefined || other !== undefined)
      throw new UsageError("--seed is of one kind: say --of core or --of nodes");
    return replay(kind, values);
  }
  const failed = kinds.map((kind) =>
    kind === "core"
      ? runSeeds(kind, STATES, runSeed, values)
      : runSeeds(kind, NODE_STATES, runNodeSeed, values),
  );
  return failed.some(Boolean) ? 1 : 0;
}

interface SimOptions {
  readonly seed: number;
  readonly seeds: number;
  readonly from: number;
  readonly trace: boolean;
  readonly lines: number;
  readonly failures: number;
}

function replay(kind: Kind, { seed, trace, lines }: SimOptions): number {
  const keptLines = trace ? Infinity : lines;
  const outcome = kind === "core" ? runSeed(seed, keptLines) : runNodeSeed(seed, keptLines);
  if (trace && outcome.failure === undefined) print(outcome.lines.join("\n"));
  printFailure(kind, outcome);
  const { steps, hash, restTicks } = outcome;
  print(`seed ${seed}: ${steps} steps, trace hash ${hash}, at rest after ${restTicks} ticks`);
  return outcome.failure === undefined ? 0 : 1;
}

/** @returns whether any seed failed. */
function runSeeds<S extends string>(
  kind: Kind,
  states: readonly S[],
  run: (seed: number, keptLines?: number) => Outcome<S>,
  { seeds, from, lines, failures }: SimOptions,
): boolean {
  const report = new Report(states);
  const start = performance.now();
  for (let next = from; next < from + seeds && report.failed < failures; next++) {
    const outcome = run(next);
    report.add(outcome);
    // Runs are deterministic, so repeat this one with tracing enabled.
    if (outcome.failure !== undefined) printFailure(kind, run(next, lines));
  }
  const seconds = (performance.now() - start) / 1000;
  print(report.text());
  print(
    `${kind}: ${report.passed} seeds passed, ${report.failed} failed, in ${seconds.toFixed(1)} s from seed ${from} on`,
  );
  return report.failed > 0;
}

await runMain("sim", main);

/**
 * `node scripts/fuzz.ts --minutes N`: runs the fuzzers of test/unit/fuzz in turn, with a new seed for each round. The first finding
 * ends the run with exit code 1 and the command that repeats it.
 */
import { randomInt } from "node:crypto";
import { choice, integer } from "#lib/flags/flags.ts";
import { FUZZERS } from "#test/unit/fuzz/fuzzers.ts";
import { runScript, type ScriptValues } from "./run-main.ts";

const FLAGS = {
  Fuzzing: {
    minutes: integer("How long to run; 0 runs one round of each fuzzer", 0, 0, 100_000),
    only: choice("The fuzzer to run", ["all", ...Object.keys(FUZZERS)], "all"),
    seed: integer("The seed of the first round; -1 picks one at random", -1, -1, 2 ** 31 - 1),
  },
} as const;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

async function main(values: ScriptValues<typeof FLAGS>): Promise<number> {
  const chosen = Object.entries(FUZZERS).filter(([name]) => [name, "all"].includes(values.only));
  const firstSeed = values.seed === -1 ? randomInt(2 ** 30) : values.seed;
  const endAt = performance.now() + values.minutes * 60_000;
  const operations = new Map<string, number>();
  let replay = "";
  // A finding can also be an exception in a callback, or a promise that never settles. Both end the process.
  process.on("exit", (code) => {
    if (code !== 0) print(`repeat this finding with: node scripts/fuzz.ts ${replay}`);
  });
  let seed = firstSeed;
  do {
    for (const [name, fuzz] of chosen) {
      replay = `--only ${name} --seed ${seed}`;
      operations.set(name, (operations.get(name) ?? 0) + (await fuzz(seed)));
    }
    seed += 1;
  } while (performance.now() < endAt);
  for (const [name, count] of operations)
    print(`${name}: no finding in ${count} operations, seeds ${firstSeed} to ${seed - 1}`);
  return 0;
}

await runScript({ name: "fuzz", flags: FLAGS }, main);

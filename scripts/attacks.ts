/** `npm run attacks`: runs the attacks of test/system/attacks and prints their effect on an ordinary client. */
import { UsageError } from "#lib/errors.ts";
import { describeFlags, integer, text } from "#lib/flags/flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { ATTACKS } from "#test/system/attacks/attacks.ts";
import { measureAttack } from "#test/system/attacks/measure-attack.ts";
import { runMain } from "./run-main.ts";

const MEDIAN_RATIO_MAX = 3;
const MEGABYTES_MAX = 400;

const FLAGS = {
  Options: {
    seconds: integer("duration of each attack", 60, 1, 3600),
    nodes: integer("size of the attacked cluster", 3, 1, 7),
    checkout: text("another built checkout to attack, as an absolute path", "", "DIR"),
  },
} as const;

const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function main(argv: readonly string[]): Promise<number> {
  const { values, rest, help } = parseFlags(FLAGS, argv, process.env, "QUORATE_ATTACKS_");
  const names = Object.keys(ATTACKS);
  if (help) {
    print(`npm run attacks -- [FLAGS] [ATTACK…]\n\n${describeFlags(FLAGS, "QUORATE_ATTACKS_")}`);
    print(`Attacks: ${names.join(", ")}`);
    return 0;
  }
  const unknown = rest.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new UsageError(`unknown attack ${unknown}; use one of ${names.join(", ")}`);

  print(
    "| attack | median ms, quiet / attacked | ratio | worst ms, quiet / attacked | failed | peak MB | result |",
  );
  print(`|${" --- |".repeat(7)}`);
  let exitCode = 0;
  for (const name of rest.length > 0 ? rest : names) {
    const options = { ...values, checkout: values.checkout || undefined };
    const { quiet, attacked, peakMegabytes } = await measureAttack(name, options);
    const ratio = attacked.medianMs / quiet.medianMs;
    const isOk = ratio < MEDIAN_RATIO_MAX && peakMegabytes < MEGABYTES_MAX && attacked.failures.length === 0;
    if (!isOk) exitCode = 1;
    const cells = [
      name,
      `${quiet.medianMs.toFixed(2)} / ${attacked.medianMs.toFixed(2)}`,
      ratio.toFixed(2),
      `${quiet.worstMs.toFixed(0)} / ${attacked.worstMs.toFixed(0)}`,
      attacked.failures.length,
      Number.isNaN(peakMegabytes) ? "process ended" : peakMegabytes.toFixed(0),
      isOk ? "ok" : "FAILED",
    ];
    print(`| ${cells.join(" | ")} |`);
  }
  return exitCode;
}

await runMain("attacks", main);

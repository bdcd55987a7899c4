/** `npm run attacks`: runs the attacks of test/system/attacks and prints their effect on an ordinary client. */
import { UsageError } from "#lib/errors.ts";
import { boolean, describeFlags, integer, text } from "#lib/flags/flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import type { Attack, Limits } from "#test/system/attacks/attack.ts";
import { ATTACK_NAMES, AttackRunner, type Measurement } from "#test/system/attacks/attack-runner.ts";
import { ATTACKS } from "#test/system/attacks/attacks.ts";
import type { Tally } from "#test/system/attacks/floods/send-flood.ts";
import { runMain } from "./run-main.ts";

const LIMITS: Limits = { medianRatio: 3, extraWorstMs: 250, megabytes: 500 };
/**
 * How long each run lasts. An attack gets longer, because one of its bursts can take more than a second. A flood is a
 * steady load, and there are hundreds of them.
 */
const SECONDS = { attack: 8, flood: 1 };
/**
 * If more than this share of a flood's responses is unexpected, the flood did not measure the handler that it was aimed
 * at.
 */
const UNEXPECTED_SHARE_MAX = 0.5;

const FLAGS = {
  Options: {
    seconds: integer(
      `duration of each row; 0 is ${SECONDS.attack} for an attack and ${SECONDS.flood} for a flood`,
      0,
      0,
      3600,
    ),
    nodes: integer("size of the attacked cluster", 3, 1, 7),
    checkout: text("another built checkout to attack, as an absolute path", "", "DIR"),
    list: boolean("print the names of the selected attacks, and run none"),
  },
} as const;

const COLUMNS = [
  "attack",
  "median ms, quiet / attacked",
  "ratio",
  "worst ms, quiet / attacked",
  "peak MB",
  "attacker's responses",
  "attacker's CPU",
  "result",
];

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const printRow = (cells: readonly string[]): void => print(`| ${cells.join(" | ")} |`);
const formatPercent = (share: number): string => `${Math.round(share * 100)} %`;
const countRequests = ({ accepted, shed, others }: Tally): number =>
  Object.values(others).reduce((sum, count) => sum + count, accepted + shed);

async function main(argv: readonly string[]): Promise<number> {
  const { values, rest, help } = parseFlags(FLAGS, argv, process.env, "QUORATE_ATTACKS_");
  if (help) {
    print(`npm run attacks -- [FLAGS] [PATTERN…]\n\n${describeFlags(FLAGS, "QUORATE_ATTACKS_")}`);
    print(
      'A pattern is a regular expression that selects attacks by name, such as "^node grpc KV" or metrics.',
    );
    return 0;
  }
  const selected = new Set(rest.length === 0 ? ATTACK_NAMES : rest.flatMap(findAttackNames));
  const names = ATTACK_NAMES.filter((name) => selected.has(name));
  if (values.list) {
    print(names.join("\n"));
    return 0;
  }

  printRow(COLUMNS);
  printRow(COLUMNS.map(() => "---"));
  const runner = new AttackRunner({ nodes: values.nodes, checkout: values.checkout || undefined });
  for (const signal of ["SIGINT", "SIGTERM"])
    process.once(signal, () => void runner.close().then(() => process.exit(130)));
  let failed = 0;
  try {
    for (const name of names) {
      const attack = ATTACKS[name];
      const run = await runner.measure(
        name,
        values.seconds || SECONDS[attack === undefined ? "flood" : "attack"],
      );
      const faults = listFaults(run, { ...LIMITS, ...attack?.ownLimits });
      if (faults.length > 0) failed++;
      const result = faults.length === 0 ? "ok" : `FAILED: ${faults.join(", ")}`;
      printRow([name, ...formatCells(run), result + describeOwnLimits(attack?.ownLimits)]);
    }
  } finally {
    await runner.close();
  }
  print(`\n${names.length - failed} of ${names.length} rows are ok.`);
  return failed === 0 ? 0 : 1;
}

function findAttackNames(pattern: string): string[] {
  if (ATTACK_NAMES.includes(pattern)) return [pattern];
  const names = ATTACK_NAMES.filter((name) => new RegExp(pattern).test(name));
  if (names.length === 0) throw new UsageError(`no attack matches ${pattern}; --list prints their names`);
  return names;
}

function formatCells({ quiet, attacked, peakMegabytes, tally, cpuShare }: Measurement): string[] {
  return [
    `${quiet.medianMs.toFixed(2)} / ${attacked.medianMs.toFixed(2)}`,
    (attacked.medianMs / quiet.medianMs).toFixed(2),
    `${quiet.worstMs.toFixed(0)} / ${attacked.worstMs.toFixed(0)}`,
    peakMegabytes.toFixed(0),
    tally === undefined ? "" : describeTally(tally),
    formatPercent(cpuShare),
  ];
}

function describeTally(tally: Tally): string {
  const total = countRequests(tally);
  const shares = Object.entries({ accepted: tally.accepted, shed: tally.shed, ...tally.others })
    .filter(([, count]) => count > 0)
    .map(([kind, count]) => `${formatPercent(count / total)} ${/^\d/.test(kind) ? `status ${kind}` : kind}`);
  return total === 0 ? "none in time" : [total, ...shares].join(", ");
}

function describeOwnLimits(ownLimits: Attack["ownLimits"]): string {
  if (ownLimits === undefined) return "";
  const { reason, ...limits } = ownLimits;
  const stated = Object.entries(limits).map(([name, limit]) => `${name} ${limit}`);
  return ` (own limits: ${stated.join(", ")}; ${reason})`;
}

function listFaults(
  { quiet, attacked, hadElection, peakMegabytes, tally }: Measurement,
  limits: Limits,
): string[] {
  const faults = {
    median: attacked.medianMs > limits.medianRatio * quiet.medianMs,
    worst: attacked.worstMs > quiet.worstMs + limits.extraWorstMs,
    [`${attacked.failures.length} failures (${attacked.failures[0]?.trim().slice(0, 80)})`]:
      attacked.failures.length > 0,
    election: hadElection,
    memory: peakMegabytes >= limits.megabytes,
    "a process ended": Number.isNaN(peakMegabytes),
    "the flood missed its handler":
      tally !== undefined && tally.accepted + tally.shed < (1 - UNEXPECTED_SHARE_MAX) * countRequests(tally),
  };
  return Object.keys(faults).filter((fault) => faults[fault]);
}

await runMain("attacks", main);

/** `npm run attacks`: runs the attacks of test/rigs/attacks and prints their effect on an ordinary client. */
import { UsageError } from "#lib/errors.ts";
import { boolean, integer, text } from "#lib/flags/flags.ts";
import { AMPLIFICATION_NAMES, findAmplification } from "#test/rigs/attacks/amplification/run.ts";
import { ATTACKS } from "#test/rigs/attacks/catalog.ts";
import { judgeRow, type Verdict } from "#test/rigs/attacks/judge-row.ts";
import { ATTACK_NAMES, type Row, Rows } from "#test/rigs/attacks/rows.ts";
import { sumTally, type Tally } from "#test/support/lab/rig/measure.ts";
import { runInLab } from "#test/support/lab/rig/run.ts";
import { runScript } from "./run-main.ts";

/**
 * How long each run lasts. An attack gets longer, because one of its bursts can take more than a second. A flood is a
 * steady load, and there are hundreds of them.
 */
const SECONDS = { attack: 8, flood: 1 };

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

const printRow = (cells: readonly string[]): void => console.log(`| ${cells.join(" | ")} |`);
const formatPercent = (share: number): string => `${Math.round(share * 100)} %`;

const SCRIPT = {
  name: "attacks",
  flags: FLAGS,
  args: "[PATTERN…]",
  note: 'A pattern is a regular expression that selects attacks by name, such as "^node grpc KV" or metrics.',
};

const ALL_NAMES = [...ATTACK_NAMES, ...AMPLIFICATION_NAMES];

await runScript(SCRIPT, async ({ seconds, nodes, checkout, list }, patterns) => {
  const selected = new Set(patterns.length === 0 ? ALL_NAMES : patterns.flatMap(findAttackNames));
  if (list) {
    console.log(ALL_NAMES.filter((name) => selected.has(name)).join("\n"));
    return 0;
  }
  const names = ATTACK_NAMES.filter((name) => selected.has(name));
  const areRowsOk = names.length === 0 || (await runRows(names, seconds, nodes, checkout));
  return (await findAmplification(selected, checkout || undefined)) && areRowsOk ? 0 : 1;
});

/** Returns whether all rows are ok. */
async function runRows(
  names: readonly string[],
  seconds: number,
  nodes: number,
  checkout: string,
): Promise<boolean> {
  printRow(COLUMNS);
  printRow(COLUMNS.map(() => "---"));
  const passed: Verdict[] = [];
  await runInLab({}, async (lab) => {
    const rows = new Rows(lab, { nodes, checkout: checkout || undefined });
    for (const name of names) {
      const attack = ATTACKS[name];
      const duration = seconds || SECONDS[attack === undefined ? "flood" : "attack"];
      const verdict = await judgeRow(() => rows.measure(name, duration), attack?.megabytesMax);
      if (verdict.faults.length === 0) passed.push(verdict);
      printRow([name, ...formatCells(verdict.row), describeVerdict(verdict)]);
    }
  });
  const delayed = passed.filter(({ delays }) => delays.length > 0);
  console.log(`\n${passed.length} of ${names.length} rows are ok, ${delayed.length} of them with a delay.`);
  return passed.length === names.length;
}

function findAttackNames(pattern: string): string[] {
  if (ALL_NAMES.includes(pattern)) return [pattern];
  const names = ALL_NAMES.filter((name) => new RegExp(pattern).test(name));
  if (names.length === 0) throw new UsageError(`no attack matches ${pattern}; --list prints their names`);
  return names;
}

function formatCells({ quiet, attacked, peakBytes, tally, cpuShare }: Row): string[] {
  return [
    `${quiet.medianMs.toFixed(2)} / ${attacked.medianMs.toFixed(2)}`,
    (attacked.medianMs / quiet.medianMs).toFixed(2),
    `${quiet.worstMs.toFixed(0)} / ${attacked.worstMs.toFixed(0)}`,
    (peakBytes / 1e6).toFixed(0),
    tally === undefined ? "" : describeTally(tally),
    formatPercent(cpuShare),
  ];
}

function describeTally(tally: Tally): string {
  const total = sumTally(tally);
  const shares = [...tally]
    .filter(([, count]) => count > 0)
    .map(
      ([kind, count]) =>
        `${formatPercent(count / total)} ${typeof kind === "number" ? `status ${kind}` : kind}`,
    );
  return total === 0 ? "none in time" : [total, ...shares].join(", ");
}

function describeVerdict({ faults, delays }: Verdict): string {
  if (faults.length > 0) return `FAILED: ${faults.join(", ")}`;
  return delays.length === 0 ? "ok" : `ok, but delayed: ${delays.join(", ")}`;
}

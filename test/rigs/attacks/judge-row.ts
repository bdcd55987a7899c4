/** Decides whether a row of `npm run attacks` fails. Harm counts at once, but a delay may come from a busy machine. */
import { sumTally, type Tally } from "#test/support/lab/rig/measure.ts";
import type { DelayLimits } from "./attack.ts";
import type { Row } from "./rows.ts";
import { listDelays } from "./runner.ts";

const MEGABYTES_MAX = 500;
/** A delay beyond these targets is reported. */
const DELAY_TARGETS: DelayLimits = { medianRatio: 3, extraMedianMs: 0, extraWorstMs: 250 };
/** A delay beyond these limits fails its row, if it occurs in each of GROSS_DELAY_RUNS runs. */
const GROSS_DELAY: DelayLimits = { medianRatio: 10, extraMedianMs: 100, extraWorstMs: 2000 };
const GROSS_DELAY_RUNS = 3;
/** If more than this share of a flood's responses is unexpected, the flood did not measure the handler that it was aimed at. */
const UNEXPECTED_SHARE_MAX = 0.5;

export interface Verdict {
  /** The last run. */
  readonly row: Row;
  /** The reasons why the row fails. */
  readonly faults: readonly string[];
  /** Delays that are worth a look, but fail nothing. */
  readonly delays: readonly string[];
}

/** Measures a row, and repeats it only if a gross delay is its sole fault. */
export async function judgeRow(measure: () => Promise<Row>, megabytesMax = MEGABYTES_MAX): Promise<Verdict> {
  for (let run = 1; ; run++) {
    const row = await measure();
    const faults = listHarm(row, megabytesMax);
    const isGross = listDelays(row.quiet, row.attacked, GROSS_DELAY).length > 0;
    if (isGross && run === GROSS_DELAY_RUNS) faults.push(`a gross delay in all ${run} runs`);
    if (isGross && faults.length === 0) continue;

    const delays: string[] = listDelays(row.quiet, row.attacked, DELAY_TARGETS);
    if (run > 1 && !isGross) delays.push(`gross in ${run - 1} of ${run} runs`);
    return { row, faults, delays };
  }
}

function listHarm(
  { attacked, hadElection, hasEnded, peakBytes, tally }: Row,
  megabytesMax: number,
): string[] {
  const { failures } = attacked;
  const harm: string[] = [];
  if (failures.length > 0) harm.push(`${failures.length} lost (${failures[0]?.trim().slice(0, 80)})`);
  if (hasEnded) harm.push("a process ended");
  if (hadElection) harm.push("election");
  if (peakBytes / 1e6 >= megabytesMax) harm.push("memory");
  if (tally !== undefined && hasMissedHandler(tally)) harm.push("the flood missed its handler");
  return harm;
}

function hasMissedHandler(tally: Tally): boolean {
  const expected = (tally.get("accepted") ?? 0) + (tally.get("shed") ?? 0);
  return expected < (1 - UNEXPECTED_SHARE_MAX) * sumTally(tally);
}

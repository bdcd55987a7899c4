/** Each attack runs briefly beside an ordinary client. `npm run attacks` runs them longer, with stricter limits. */
import { afterAll, expect, test } from "vitest";
import { ATTACK_NAMES, AttackRunner, type Measurement } from "./attack-runner.ts";
import { ATTACKS } from "./attacks.ts";
import { HIDDEN_COSTS } from "./hidden-costs.ts";

/** These limits are generous, because the machine may be busy. */
const MEDIAN_RATIO_MAX = 10;
const WORST_RATIO_MAX = 200;
const MEGABYTES_MAX = 400;
/** The onset of an attack or another program can dominate a short measurement, while a real stall also shows in the longer ones. */
const SECONDS = [1, 4, 8, 16];

const isFast = ({ quiet, attacked }: Measurement): boolean =>
  attacked.medianMs < MEDIAN_RATIO_MAX * quiet.medianMs && attacked.worstMs < WORST_RATIO_MAX * quiet.worstMs;

/**
 * Attacks on many connections make the ordinary client time out on an overloaded machine. Hidden costs are slow to
 * prepare, and have quick tests. `npm run attacks` runs both kinds.
 */
const NAMES = ATTACK_NAMES.filter(
  (name) => name in ATTACKS && !(name in HIDDEN_COSTS) && !name.endsWith("-on-many-connections"),
);

const runner = new AttackRunner({ nodes: 1 });
afterAll(() => runner.close());

test.for(NAMES)("the attack %s does not harm an ordinary client", async (name, context) => {
  if (process.platform !== "linux") context.skip("the attacks need Linux");
  const runs: Measurement[] = [];
  for (const seconds of SECONDS) {
    const run = await runner.measure(name, seconds);
    expect(run.attacked.failures).toEqual([]);
    expect(run.peakMegabytes).toBeLessThan(MEGABYTES_MAX);
    runs.push(run);
    if (isFast(run)) break;
    await runner.dropVictim();
  }
  expect(runs.at(-1)).toSatisfy(isFast);
});

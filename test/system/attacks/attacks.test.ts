/** Each attack runs briefly beside an ordinary client. `npm run attacks` also checks the client's latency. */
import { expect, test } from "vitest";
import { ATTACK_NAMES, AttackRunner } from "./attack-runner.ts";
import { ATTACKS } from "./attacks.ts";

const MEGABYTES_MAX = 400;

/** floods.test.ts covers the other names. */
const NAMES = ATTACK_NAMES.filter((name) => name in ATTACKS);

test.for(NAMES)("the attack %s fails no ordinary request, and uses bounded memory", async (name, context) => {
  if (process.platform !== "linux") context.skip("the attacks need Linux");
  // A shared victim keeps up to 350 MB from earlier attacks, which would count against this one.
  const runner = new AttackRunner({ nodes: 1 });
  context.onTestFinished(() => runner.close());
  const { attacked, peakMegabytes } = await runner.measure(name, 1);
  expect(attacked.failures).toEqual([]);
  expect(peakMegabytes).toBeLessThan(MEGABYTES_MAX);
});

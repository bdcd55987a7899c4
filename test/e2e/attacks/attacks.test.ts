/** Each attack runs briefly beside an ordinary client. `npm run attacks` also checks the client's latency. */
import { expect, test } from "vitest";
import { ATTACKS } from "#test/rigs/attacks/catalog.ts";
import { Rows } from "#test/rigs/attacks/rows.ts";
import { nothing } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

const MEGABYTES_MAX = 400;

const NAMES = Object.keys(ATTACKS);

test.for(NAMES)("the attack %s fails no ordinary request, and uses bounded memory", async (name, context) => {
  if (process.platform !== "linux") context.skip("the attacks need Linux");
  // A shared victim keeps up to 350 MB from earlier attacks, which would count against this one.
  const [lab] = openLab(context, nothing);
  const { attacked, hasEnded, peakBytes } = await new Rows(lab, { nodes: 1 }).measure(name, 1);
  expect(attacked.failures).toEqual([]);
  expect(hasEnded, "a process of the victim has ended").toBe(false);
  expect(peakBytes / 1e6).toBeLessThan(MEGABYTES_MAX);
});

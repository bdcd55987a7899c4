/** Sends one request of each flood, to show that `npm run attacks` measures handlers and not rejections. */

import { expect, test } from "vitest";
import { FLOODS } from "#test/rigs/attacks/catalog.ts";
import { sendFlood } from "#test/rigs/attacks/floods/send-flood.ts";
import { stopTraffic } from "#test/rigs/attacks/traffic.ts";
import { startVictim } from "#test/rigs/attacks/victims.ts";
import { nothing } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { sumTally } from "#test/support/lab/rig/measure.ts";

test.for(["filled-service", "filled-public", "filled-node"] as const)(
  "every flood of a %s reaches its handler",
  async (kind, context) => {
    if (process.platform !== "linux") context.skip("the attacks need Linux");
    const [lab] = openLab(context, nothing);
    context.onTestFinished(stopTraffic);
    const { victim, probe, programs } = await startVictim(lab, kind, { nodes: 1 });
    const floods = Object.entries(FLOODS)
      .filter(([, { target }]) => target === kind)
      .toSorted(([, a], [, b]) => Number(a.needsOwnVictim ?? false) - Number(b.needsOwnVictim ?? false));
    const rejected: Record<string, unknown> = {};
    for (const [name, flood] of floods) {
      const tally = sendFlood(flood, victim, { connections: 1, depth: 1, requests: 1 });
      await expect.poll(() => sumTally(tally), { interval: 2, message: name }).toBeGreaterThan(0);
      if (tally.get("accepted") !== sumTally(tally)) rejected[name] = structuredClone(tally);
      stopTraffic();
    }
    expect(rejected).toEqual({});
    await probe(context.signal);
    expect(programs.filter(({ running }) => !running)).toEqual([]);
  },
);

import { join } from "node:path";
import { expect, test } from "vitest";
import { launchRegistryFaults, registryFaultsNeed } from "#test/rigs/registry-faults/launch.ts";
import { openLab } from "#test/support/lab/lab.ts";

const LOGS = join(import.meta.dirname, "../../../../.cache/soak/registry-faults");

test("clusters form behind HAProxy and nginx while front ends and the store fail", async (context) => {
  const [lab] = openLab(context, registryFaultsNeed);
  const run = await launchRegistryFaults(lab, { length: "short", seed: 1, minutes: 0, logs: LOGS });
  expect(await run.exited).toMatchObject({ code: 0 });
  for (const kind of ["simulated v2", "simulated v3", "real v[23]"])
    expect(run.output).toMatch(new RegExp(`^${kind}: .* joined`, "m"));
  expect(run.output).toContain("with status 409");
});

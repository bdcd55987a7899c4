/** Measures how long an operator waits for `quorate restart` and `quorate restore`. */
import { deepStrictEqual } from "node:assert/strict";
import type { Lab } from "#test/support/lab/lab.ts";
import { awaitStored, openBusyCluster, type Programs, printRow, runToEnd } from "./busy-cluster.ts";

export async function measureDurations(lab: Lab, programs: Programs): Promise<void> {
  const cluster = await openBusyCluster(lab, programs);
  const { fleet, hosts, writer } = cluster;
  const measureSeconds = async (...args: readonly string[]): Promise<number> => {
    const startMs = performance.now();
    await runToEnd(fleet, ...args);
    return (performance.now() - startMs) / 1000;
  };

  printRow(
    "quorate restart, for each machine",
    (await measureSeconds("restart", "--yes")) / hosts.length,
    "s",
  );
  deepStrictEqual(await writer.findMissingWrites(hosts), []);

  await awaitStored(cluster);
  printRow(
    "quorate restore, until three voters",
    await measureSeconds("restore", "--yes", "--time=latest"),
    "s",
  );
  await fleet.awaitReport(hosts);
}

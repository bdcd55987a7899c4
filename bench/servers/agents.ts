/** Starts three agents with their members, by running `quorate up --signed`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { assert } from "#lib/assert.ts";
import { ClusterFolder } from "#local-cluster/folder.ts";
import { probeToken } from "#local-cluster/probe.ts";
import type { Run } from "../run.ts";
import type { Checkout } from "./checkout.ts";

/** Resolves to the agents' process IDs, once their cluster has reported to its service. */
export async function startAgents(run: Run, { program, key }: Checkout): Promise<readonly number[]> {
  const folder = new ClusterFolder(join(run.folder, `agents-${key}`));
  const hasReported = async (): Promise<boolean> =>
    Boolean((await probeToken(folder.read()?.discoveryUrl ?? ""))?.signed?.reported_at);
  const args = ["up", "--signed", "--json", "--size=3", "--port=0", `--data-dir=${folder.path}`];
  const { pid } = await run.processes.start("server", program, args, hasReported);
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
  const agents = children.filter((child) =>
    readFileSync(`/proc/${child}/cmdline`, "utf8").includes("\0join\0"),
  );
  assert(agents.length === 3, () => `${program} up runs ${agents.length} agents instead of 3`);
  return agents.map(Number);
}

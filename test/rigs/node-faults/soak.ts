/** `npm run soak -- --of nodes`: runs one cluster after another under load and faults, each with the next seed. */
import { UsageError } from "#lib/errors.ts";
import { type EtcdBinaries, etcd34, etcd35, type Found, quorateNode } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import type { Fault } from "#test/support/lab/rig/faults.ts";
import { runInLab } from "#test/support/lab/rig/run.ts";
import { disturbCluster } from "./faults.ts";
import { runV2Faults } from "./v2/run.ts";
import { createSeededFlags } from "./v3/flags.ts";
import { replace, runMixedScenario } from "./v3/mixed-scenario.ts";
import { runV3Faults } from "./v3/run.ts";

const KINDS: Readonly<Record<string, Found<EtcdBinaries>>> = {
  quorate: quorateNode,
  "3.4": etcd34,
  "3.5": etcd35,
};

interface SoakOptions {
  /** The keys of `KINDS`. */
  readonly members: readonly string[];
  readonly api: "v2" | "v3";
  readonly story: "faults" | "life";
  readonly minutes: number;
  readonly seconds: number;
  readonly seed: number;
  readonly clients: number;
  readonly keys: number;
}

/** Returns whether all runs have passed. The first failure ends the soak. */
export async function soakNodes(options: SoakOptions): Promise<boolean> {
  const { members, api, story, minutes, seconds } = options;
  const kinds = members.map(parseKind);
  if (story === "life" && (api === "v2" || new Set(kinds).size === 1))
    throw new UsageError("--story life needs --api v3, and --members of two kinds");
  const end = performance.now() + minutes * 60_000;
  for (let { seed } = options; performance.now() < end; seed++) {
    const again = `npm run soak -- --api ${api} --story ${story} --members ${members.join(",")} --seed ${seed} --seconds ${seconds}`;
    if (!(await runInLab({ again }, (lab) => runCluster(lab, kinds, { ...options, seed })))) return false;
  }
  return true;
}

function parseKind(name: string): EtcdBinaries {
  const found = KINDS[name];
  if (found === undefined)
    throw new UsageError(`--members ${name} is not one of ${Object.keys(KINDS).join(", ")}`);
  if (found.type === "missing") throw new UsageError(found.reason);
  return found.value;
}

async function runCluster(lab: Lab, kinds: readonly EtcdBinaries[], options: SoakOptions): Promise<void> {
  const { api, story, seconds, seed } = options;
  const cluster = await Cluster.found(lab, kinds, { flags: createSeededFlags(seed) });
  let faults: readonly Fault[] = [];
  const disturb = async (signal = AbortSignal.timeout(seconds * 1000)): Promise<void> => {
    faults = await disturbCluster(cluster, seed, signal);
  };
  const runLifecycle = async (): Promise<void> => {
    for (const leaving of cluster.members) await replace(cluster, leaving, leaving.kind);
    await runMixedScenario(cluster, [...new Set(kinds)]);
  };
  const { operations, unheard } = await (api === "v2"
    ? runV2Faults(cluster, options, disturb)
    : runV3Faults(cluster, options, story === "life" ? runLifecycle : disturb));
  const met = Array.from(
    Map.groupBy(faults, ({ name }) => name),
    ([name, all]) => `${all.length} ${name}`,
  );
  const result = `${operations} operations, ${unheard} of them unheard, are linearizable`;
  console.log(`seed ${seed}: ${result} (${met.join(", ") || "no random faults"})`);
}

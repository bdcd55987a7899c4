/**
 * Runs one cluster of each kind. `npm run soak -- --of replacement` takes it through its whole lifecycle, `--of agent`
 * takes measurements, and `--of upkeep` leaves it without an operator.
 */
import { join } from "node:path";
import { inspect } from "node:util";
import {
  type EtcdBinaries,
  etcd34,
  etcd35,
  etcd36,
  etcd37,
  type Found,
  quorateNode,
} from "#test/support/lab/binaries.ts";
import { fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { Lab } from "#test/support/lab/lab.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";
import { describeLifecycle, type LifecycleOptions, runLifecycle } from "./lifecycle.ts";
import { measureAgent } from "./measure-agent.ts";
import { UpkeepSoak } from "./upkeep/upkeep-soak.ts";

const WRITE_PAUSE_MS = 100;
/** etcd 3.4 is only a founder, because it cannot join after the cluster version has risen to 3.5. */
const MIXED = [etcd34, etcd35, quorateNode, quorateNode, etcd35, quorateNode, quorateNode, etcd35];

const MATRIX: readonly (readonly [name: string, needs: readonly Found<EtcdBinaries>[], isSecure?: true])[] = [
  ["etcd 3.4", [etcd34]],
  ["etcd 3.5", [etcd35]],
  ["etcd 3.6", [etcd36]],
  ["etcd 3.7", [etcd37]],
  ["quorate", [quorateNode]],
  ["mixed", MIXED],
  ["mixed with TLS and auth", MIXED, true],
  ["etcd 3.7 with TLS and auth", [etcd37], true],
];

const UPKEEP_RUNS = ["etcd 3.5", "etcd 3.7", "quorate"];

interface SoakOptions {
  /** The name of one run, or empty for all. */
  readonly only: string;
  /** Only upkeep uses the time and the seed. */
  readonly minutes: number;
  readonly seed: number;
}

/** Runs the soak, and returns the exit code. It is also 1 if nothing could run. */
export async function soakReplacement(
  subject: "replacement" | "agent" | "upkeep",
  options: SoakOptions,
  logs: string,
  print: (line: string) => void,
): Promise<number> {
  const { only, minutes, seed } = options;
  const passed: boolean[] = [];
  const runs = MATRIX.filter(([name, needs]) =>
    subject === "upkeep" ? UPKEEP_RUNS.includes(name) : subject === "replacement" || needs !== MIXED,
  );
  const tools = { replacement: [seaweedfs], agent: [], upkeep: [seaweedfs, etcd34] }[subject];
  const more = subject === "upkeep" ? ` --minutes ${minutes} --seed ${seed}` : "";
  for (const [name, needs, isSecure = false] of runs.filter(([each]) => only === "" || each === only)) {
    const missing = [fleetsNeed, ...tools, ...needs].find((need) => need.type === "missing");
    if (missing !== undefined) {
      print(`${name}: skipped, because ${missing.reason}`);
      continue;
    }
    const kinds = needs.flatMap((need) => (need.type === "found" ? need.value : []));
    const lab = new Lab();
    print(`\n${name}`);
    try {
      if (subject === "replacement") await checkLifecycle(lab, { kinds, isSecure, print });
      else if (subject === "upkeep") for (const kind of kinds) await checkUpkeep(lab, kind, options, print);
      else for (const kind of kinds) await measureAgent(lab, { kind, isSecure, print });
      passed.push(true);
    } catch (error) {
      lab.saveOutputs(join(logs, name));
      print(
        `${name}: ${inspect(error)}\nwhole logs: ${join(logs, name)}\nagain: npm run soak -- --of ${subject} --only '${name}'${more}`,
      );
      passed.push(false);
    } finally {
      await lab.close();
    }
  }
  if (passed.length === 0) print(`nothing ran; the runs are: ${runs.map(([name]) => name).join(", ")}`);
  return passed.length > 0 && passed.every(Boolean) ? 0 : 1;
}

async function checkLifecycle(
  lab: Lab,
  options: Pick<LifecycleOptions, "kinds" | "isSecure" | "print">,
): Promise<void> {
  const weed = seaweedfs.type === "found" ? seaweedfs.value : "";
  const lifecycle = await runLifecycle(lab, {
    ...options,
    needsSnapshots: true,
    writePauseMs: WRITE_PAUSE_MS,
    weed,
  });
  options.print(describeLifecycle(lifecycle));
  if (lifecycle.lost.length > 0) throw new Error("acknowledged writes are lost", { cause: lifecycle.lost });
}

async function checkUpkeep(
  lab: Lab,
  kind: EtcdBinaries,
  { minutes, seed }: SoakOptions,
  print: (line: string) => void,
): Promise<void> {
  // etcd 3.7 is too new for a cluster of 3.5, and etcd 3.4 is too old for all three kinds.
  const wrong = kind.version.startsWith("3.5.") && etcd37.type === "found" ? etcd37 : etcd34;
  if (wrong.type === "missing" || seaweedfs.type === "missing") throw new Error("a program is missing");
  const options = { kind, wrongVersion: wrong.value, weed: seaweedfs.value, minutes, seed, print };
  const soak = await UpkeepSoak.open(lab, options);
  await soak.run();
}

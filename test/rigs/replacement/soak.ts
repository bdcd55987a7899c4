/**
 * Runs one cluster of each kind. `npm run soak -- --of replacement` takes it through its whole lifecycle, `--of agent`
 * and `--of backup` take measurements, and `--of upkeep` leaves it without an operator.
 */

import { join, resolve } from "node:path";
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
import type { Lab } from "#test/support/lab/lab.ts";
import { LOGS, type RunOptions, runInLab } from "#test/support/lab/rig/run.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";
import { measureDurations } from "./backup/measure-durations.ts";
import {
  measureLossHoles,
  measurePartitionHoles,
  measureRestartHoles,
  measureShutdown,
} from "./backup/measure-holes.ts";
import { measurePieces } from "./backup/measure-pieces.ts";
import { measureSize } from "./backup/measure-size.ts";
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

const MAIN_RUNS = ["etcd 3.5", "etcd 3.7", "quorate"];

const BACKUP_MEASUREMENTS = {
  restart: measureRestartHoles,
  partition: measurePartitionHoles,
  loss: measureLossHoles,
  shutdown: measureShutdown,
  size: measureSize,
  durations: measureDurations,
  pieces: measurePieces,
};
export const MEASUREMENTS = Object.keys(BACKUP_MEASUREMENTS);

interface SoakOptions {
  /** The name of one run, or empty for all. */
  readonly only: string;
  /** Only upkeep uses the time and the seed. */
  readonly minutes: number;
  readonly seed: number;
  /** Only backup uses the names of its measurements, and another version's bin/quorate. */
  readonly measure: readonly string[];
  readonly quorate: string;
}

/** Returns whether all runs have passed, and false if nothing could run. */
export async function soakFleets(
  subject: "replacement" | "agent" | "backup" | "upkeep",
  options: SoakOptions,
): Promise<boolean> {
  const { only, minutes, seed } = options;
  const passed: boolean[] = [];
  const runs = MATRIX.filter(([name, needs]) =>
    subject === "upkeep" || subject === "backup"
      ? MAIN_RUNS.includes(name)
      : subject === "replacement" || needs !== MIXED,
  );
  const tools = { replacement: [seaweedfs], agent: [], backup: [seaweedfs], upkeep: [seaweedfs, etcd34] }[
    subject
  ];
  const more = subject === "upkeep" ? ` --minutes ${minutes} --seed ${seed}` : "";
  for (const [name, needs, isSecure = false] of runs.filter(([each]) => only === "" || each === only)) {
    const missing = [fleetsNeed, ...tools, ...needs].find((need) => need.type === "missing");
    if (missing !== undefined) {
      console.log(`${name}: skipped, because ${missing.reason}`);
      continue;
    }
    const kinds = needs.flatMap((need) => (need.type === "found" ? need.value : []));
    const work = async (lab: Lab): Promise<void> => {
      if (subject === "replacement") await checkLifecycle(lab, { kinds, isSecure });
      else if (subject === "upkeep") for (const kind of kinds) await checkUpkeep(lab, kind, options);
      else for (const kind of kinds) await measureAgent(lab, kind, isSecure);
    };
    console.log(`\n${name}`);
    const again = `npm run soak -- --of ${subject} --only '${name}'${more}`;
    const run = { logs: join(LOGS, name), again };
    if (subject === "backup")
      for (const kind of kinds) passed.push(...(await measureBackups(kind, run, options)));
    else passed.push(await runInLab(run, work));
  }
  if (passed.length === 0) console.log(`nothing ran; the runs are: ${runs.map(([name]) => name).join(", ")}`);
  return passed.length > 0 && passed.every(Boolean);
}

/** Gives each measurement a lab of its own, and returns whether each has passed. */
async function measureBackups(
  kind: EtcdBinaries,
  { logs, again }: Required<RunOptions>,
  options: SoakOptions,
): Promise<readonly boolean[]> {
  const quorate = resolve(options.quorate);
  const passed: boolean[] = [];
  for (const [name, measure] of Object.entries(BACKUP_MEASUREMENTS)) {
    if (!options.measure.includes(name)) continue;
    const run = { logs: join(logs, name), again: `${again} --measure ${name} --quorate ${quorate}` };
    passed.push(await runInLab(run, (lab) => measure(lab, { kind, quorate })));
  }
  return passed;
}

async function checkLifecycle(
  lab: Lab,
  options: Pick<LifecycleOptions, "kinds" | "isSecure">,
): Promise<void> {
  const weed = seaweedfs.type === "found" ? seaweedfs.value : "";
  const lifecycle = await runLifecycle(lab, {
    ...options,
    needsSnapshots: true,
    writePauseMs: WRITE_PAUSE_MS,
    weed,
    print: console.log,
  });
  console.log(describeLifecycle(lifecycle));
  if (lifecycle.lost.length > 0) throw new Error("acknowledged writes are lost", { cause: lifecycle.lost });
}

async function checkUpkeep(lab: Lab, kind: EtcdBinaries, { minutes, seed }: SoakOptions): Promise<void> {
  // etcd 3.7 is too new for a cluster of 3.5, and etcd 3.4 is too old for all three kinds.
  const wrong = kind.version.startsWith("3.5.") && etcd37.type === "found" ? etcd37 : etcd34;
  if (wrong.type === "missing" || seaweedfs.type === "missing") throw new Error("a program is missing");
  const options = { kind, wrongVersion: wrong.value, weed: seaweedfs.value, minutes, seed };
  const soak = await UpkeepSoak.open(lab, options);
  await soak.run();
}

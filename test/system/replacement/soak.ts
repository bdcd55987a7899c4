/** Runs one cluster of each kind: `npm run soak -- --of replacement` through its whole life, and `--of agent` for its numbers. */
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
import { Lab } from "#test/support/lab/lab.ts";
import { seaweedfs } from "#test/support/lab/s3.ts";
import { fleetsNeed } from "./fleet.ts";
import { measureAgent } from "./measure-agent.ts";
import { describeLife, type LifeOptions, liveWholeLife } from "./whole-life.ts";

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

/** @param only The name of one run, or empty for all. @returns the exit code, which is 1 if nothing could run. */
export async function soakReplacement(
  subject: "replacement" | "agent",
  only: string,
  logs: string,
  print: (line: string) => void,
): Promise<number> {
  const passed: boolean[] = [];
  const runs = MATRIX.filter(([, needs]) => subject === "replacement" || needs !== MIXED);
  const tools = subject === "replacement" ? [fleetsNeed, seaweedfs] : [fleetsNeed];
  for (const [name, needs, isSecure = false] of runs.filter(([each]) => only === "" || each === only)) {
    const missing = [...tools, ...needs].find((need) => need.type === "missing");
    if (missing !== undefined) {
      print(`${name}: skipped, because ${missing.reason}`);
      continue;
    }
    const kinds = needs.flatMap((need) => (need.type === "found" ? need.value : []));
    const lab = new Lab();
    print(`\n${name}`);
    try {
      if (subject === "replacement") await checkWholeLife(lab, { kinds, isSecure, print });
      else for (const kind of kinds) await measureAgent(lab, { kind, isSecure, print });
      passed.push(true);
    } catch (error) {
      lab.saveOutputs(join(logs, name));
      print(
        `${name}: ${inspect(error)}\nwhole logs: ${join(logs, name)}\nagain: npm run soak -- --of ${subject} --only '${name}'`,
      );
      passed.push(false);
    } finally {
      await lab.close();
    }
  }
  if (passed.length === 0) print(`nothing ran; the runs are: ${runs.map(([name]) => name).join(", ")}`);
  return passed.length > 0 && passed.every(Boolean) ? 0 : 1;
}

async function checkWholeLife(
  lab: Lab,
  options: Pick<LifeOptions, "kinds" | "isSecure" | "print">,
): Promise<void> {
  const weed = seaweedfs.type === "found" ? seaweedfs.value : "";
  const life = await liveWholeLife(lab, {
    ...options,
    needsSnapshots: true,
    writePauseMs: WRITE_PAUSE_MS,
    weed,
  });
  options.print(describeLife(life));
  if (life.lost.length > 0) throw new Error("acknowledged writes are lost", { cause: life.lost });
}

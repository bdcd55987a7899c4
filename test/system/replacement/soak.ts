/** `npm run soak -- --of replacement`: takes one cluster of each kind through its whole life. */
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
import { describeLife, liveWholeLife } from "./whole-life.ts";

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
  only: string,
  logs: string,
  print: (line: string) => void,
): Promise<number> {
  const passed: boolean[] = [];
  for (const [name, needs, isSecure = false] of MATRIX.filter(([each]) => only === "" || each === only)) {
    const missing = [fleetsNeed, seaweedfs, ...needs].find((need) => need.type === "missing");
    if (missing !== undefined) {
      print(`${name}: skipped, because ${missing.reason}`);
      continue;
    }
    const kinds = needs.flatMap((need) => (need.type === "found" ? need.value : []));
    const lab = new Lab();
    print(`\n${name}`);
    try {
      const life = await liveWholeLife(lab, {
        kinds,
        isSecure,
        needsSnapshots: true,
        writePauseMs: WRITE_PAUSE_MS,
        weed: seaweedfs.type === "found" ? seaweedfs.value : "",
        print,
      });
      print(`${name}: ${describeLife(life)}`);
      if (life.lost.length > 0) throw new Error("acknowledged writes are lost", { cause: life.lost });
      passed.push(true);
    } catch (error) {
      lab.saveOutputs(join(logs, name));
      print(
        `${name}: ${inspect(error)}\nwhole logs: ${join(logs, name)}\nagain: npm run soak -- --of replacement --only '${name}'`,
      );
      passed.push(false);
    } finally {
      await lab.close();
    }
  }
  if (passed.length === 0) print(`nothing ran; the runs are: ${MATRIX.map(([name]) => name).join(", ")}`);
  return passed.length > 0 && passed.every(Boolean) ? 0 : 1;
}

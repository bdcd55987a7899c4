/** Compares the worst delay of a watch event while ten clients read 5 MB in a loop. */
import { must } from "#lib/assert.ts";
import { compare } from "../compare.ts";
import { runLoad } from "../load/run-load.ts";
import type { Comparison, Report } from "../report.ts";
import { alternate } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { listV3Kinds, type Node, post, startCluster } from "../servers/nodes.ts";

const READERS = 10;
const BYTES = 5_000_000;
/** etcd's own test has 100 keys. Small values cost a server more for the same size. */
const KEY_COUNTS = [100, 10_000];
const PUTS_PER_TXN = 20;
const PROTOCOLS = [
  ["gRPC", "watchBesideGrpc"],
  ["JSON", "watchBesideJson"],
] as const;

export async function measureWatchDelay(run: Run): Promise<Report> {
  const { kinds, missing } = listV3Kinds(run, "watch delay");
  const comparisons: Comparison[] = [];
  for (const keys of KEY_COUNTS) {
    const contenders: { readonly name: string; readonly node: Node }[] = [];
    for (const [at, kind] of kinds.entries()) {
      const [started] = await startCluster(run, kind, `watch-${at}-${keys}`, 1);
      const node = must(started, () => "a cluster of one has a node");
      await fill(node, keys);
      contenders.push({ name: kind.name, node });
    }
    for (const [protocol, work] of PROTOCOLS) {
      const reads = `${READERS} clients that read 5 MB in ${keys.toLocaleString("en-US")} keys as ${protocol}`;
      const rounds = await alternate(contenders, run.rounds, async ({ name, node: { url } }) => {
        const result = await runLoad(run, work, { url, clients: READERS, seconds: run.seconds });
        printProgress(
          `  ${reads}: ${name} ${result.max.toFixed(0)} ms, ${result.perSecond.toFixed(1)} reads/s`,
        );
        return result;
      });
      const delays = rounds.map((each) =>
        each.map(({ max, p50, p99 }) => ({ value: max, p50Ms: p50, p99Ms: p99 })),
      );
      const rates = rounds.map((each) => each.map(({ perSecond }) => ({ value: perSecond })));
      comparisons.push(
        compare(`worst watch delay beside ${reads}`, "ms", "less", kinds, delays),
        compare("the reads of those clients", "/s", "more", kinds, rates),
      );
    }
    await run.processes.stopAll();
  }
  return { comparisons, missing };
}

async function fill({ url }: Node, keys: number): Promise<void> {
  const value = btoa("v".repeat(BYTES / keys));
  for (let from = 0; from < keys; from += PUTS_PER_TXN) {
    const success = Array.from({ length: PUTS_PER_TXN }, (_, at) => ({
      request_put: { key: btoa(`bench/${from + at}`), value },
    }));
    await post(url, "/v3/kv/txn", { success });
  }
}

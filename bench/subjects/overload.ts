/** Compares three members with peer TLS on a machine whose cores are all taken by busy loops. */
import { compare } from "../compare.ts";
import { readCpuSeconds } from "../processes.ts";
import type { Comparison, Report, Row } from "../report.ts";
import { alternate } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { fetchStatus, findLeader, listV3Kinds, type Node, startCluster } from "../servers/nodes.ts";
import { applyLoad, warmUp } from "./v3.ts";

const BUSY_LOOPS = [8, 32];
const PEER_TLS = ["--peer-auto-tls"];

export async function measureOverload(run: Run): Promise<Report> {
  const { kinds, missing } = listV3Kinds(run, "overload");
  const clusters: (readonly Node[])[] = [];
  for (const [at, kind] of kinds.entries()) {
    const nodes = await startCluster(run, kind, `overload-${at}`, 3, PEER_TLS);
    await warmUp(run, await findLeader(nodes));
    clusters.push(nodes);
  }
  const comparisons: Comparison[] = [];
  const rows: Row[] = [];
  let running = 0;
  for (const loops of BUSY_LOOPS) {
    // Linux shares a core between sessions first (autogroups), so the loops must stay in the session of the servers.
    for (; running < loops; running++)
      await run.processes.start("any", "sh", ["-c", "while :; do :; done"], () => Promise.resolve(true));
    const title = `v3 put, 3 nodes with peer TLS, 1 client, beside ${loops} busy loops`;
    const termsBefore = await Promise.all(clusters.map(fetchTerm));
    const rounds = await alternate(clusters, run.rounds, async (nodes) => {
      const pids = nodes.map(({ pid }) => pid);
      const before = readCpuSeconds(pids);
      const { perSecond, answers, p50, p99 } = await applyLoad(run, await findLeader(nodes), { work: "put" });
      printProgress(`  ${title}: ${Math.round(perSecond)}/s, p99 ${p99.toFixed(1)} ms`);
      return {
        value: perSecond,
        cpuMicros: ((readCpuSeconds(pids) - before) / answers) * 1e6,
        p50Ms: p50,
        p99Ms: p99,
      };
    });
    comparisons.push(compare(title, "/s", "more", kinds, rounds));
    const terms = await Promise.all(clusters.map(fetchTerm));
    for (const [at, kind] of kinds.entries()) {
      const startedAt = performance.now();
      const fresh = await startCluster(run, kind, `overload-${at}-beside-${loops}`, 3, PEER_TLS);
      rows.push({
        server: kind.name,
        "busy loops": String(loops),
        "elections during the puts": String((terms[at] ?? 0) - (termsBefore[at] ?? 0)),
        "start to healthy, s": (performance.now() - startedAt) / 1000,
      });
      await Promise.all(fresh.map((node) => node.stop()));
    }
  }
  const tables = [{ title: "3 nodes with peer TLS beside busy loops", rows }];
  return { comparisons, tables, missing };
}

/** Returns the highest Raft term. Every election advances the term, so its growth counts the elections. */
async function fetchTerm(nodes: readonly Node[]): Promise<number> {
  const statuses = await Promise.all(nodes.map(fetchStatus));
  return Math.max(...statuses.map(({ raftTerm }) => Number(raftTerm)));
}

/** Compares nodes with etcd: v2 reads and writes. */
import { plural } from "#lib/plural.ts";
import { compare } from "../compare.ts";
import type { Comparison, Report } from "../report.ts";
import { alternate, type Measured } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { findBaseline } from "../servers/checkout.ts";
import {
  findLeader,
  findNewestEtcd,
  listKinds,
  type Node,
  type NodeKind,
  startCluster,
} from "../servers/nodes.ts";
import { runWrk } from "../wrk.ts";

const CONNECTIONS = [1, 10, 100] as const;

interface Contender {
  readonly kind: NodeKind;
  readonly nodes: readonly Node[];
  readonly leader: Node;
}

export async function measureNode(run: Run): Promise<Report> {
  const etcd = findNewestEtcd("v2");
  const kinds = listKinds(etcd, findBaseline(run));
  const comparisons: Comparison[] = [];
  for (const size of [1, 3]) {
    const contenders: Contender[] = [];
    for (const [at, kind] of kinds.entries()) {
      const nodes = await startCluster(run, kind, `node-${at}-of-${size}`, size);
      contenders.push({ kind, nodes, leader: await findLeader(nodes) });
    }
    for (const connections of CONNECTIONS) {
      comparisons.push(await measureLoad(run, contenders, connections, "PUT"));
      comparisons.push(await measureLoad(run, contenders, connections, "GET"));
    }
    for (const { nodes } of contenders) await Promise.all(nodes.map((node) => node.stop()));
  }
  const reason = "nodes against etcd: etcd is not installed (Debian package etcd-server)";
  return { comparisons, missing: etcd === undefined ? [reason] : [] };
}

async function measureLoad(
  run: Run,
  contenders: readonly Contender[],
  connections: number,
  method: "PUT" | "GET",
): Promise<Comparison> {
  const size = contenders[0]?.nodes.length ?? 0;
  const title = `v2 ${method} of one key, ${plural(size, "node")}, ${plural(connections, "connection")}`;
  const measure = async ({ kind, nodes, leader }: Contender, seconds: number): Promise<Measured> => {
    const script = method === "PUT" ? { script: "put.lua" } : {};
    const load = { url: `${leader.url}/v2/keys/bench`, connections, seconds, ...script };
    const measured = await runWrk(
      run.processes,
      load,
      nodes.map(({ pid }) => pid),
    );
    printProgress(`  ${title}: ${kind.name} ${Math.round(measured.value)}/s`);
    return measured;
  };
  for (const contender of contenders) await measure(contender, 1);
  const rounds = await alternate(contenders, run.rounds, (contender) => measure(contender, run.seconds));
  return compare(
    title,
    "/s",
    "more",
    contenders.map(({ kind }) => kind),
    rounds,
    1,
  );
}

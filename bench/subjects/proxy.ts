/** Measures writes through the proxy to one real etcd. The CPU time is the proxy's alone. */
import { plural } from "#lib/plural.ts";
import { compare } from "../compare.ts";
import type { ProxyLoad } from "../load/proxy-writes.ts";
import { runLoad } from "../load/run-load.ts";
import { readCpuSeconds } from "../processes.ts";
import type { Comparison, Report } from "../report.ts";
import { alternate } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { findBaseline } from "../servers/checkout.ts";
import {
  findLeader,
  findNewestEtcd,
  listKinds,
  type Node,
  type NodeKind,
  startCluster,
  startProxy,
} from "../servers/nodes.ts";

type Row = Pick<ProxyLoad, "api" | "connections" | "clients">;

/** One client pays for the whole check of a new connection, while many clients share their checks. */
const ROWS: readonly Row[] = (["v2", "gRPC"] as const).flatMap((api) =>
  (["kept", "new"] as const).flatMap((connections) =>
    [1, 50].map((clients) => ({ api, connections, clients })),
  ),
);

interface Contender {
  readonly kind: NodeKind;
  readonly proxy: Node;
}

export async function measureProxy(run: Run): Promise<Report> {
  const etcd = findNewestEtcd("v2");
  if (etcd === undefined)
    return { comparisons: [], missing: ["proxy: etcd is not installed (Debian package etcd-server)"] };
  const member = await findLeader(await startCluster(run, etcd, "proxied", 1));
  const contenders: Contender[] = [];
  for (const [at, kind] of listKinds(undefined, findBaseline(run)).entries())
    contenders.push({ kind, proxy: await startProxy(run, kind, `proxy-${at}`, member) });
  const comparisons: Comparison[] = [];
  for (const row of ROWS) comparisons.push(await measureRow(run, contenders, row));
  return { comparisons, missing: [] };
}

async function measureRow(run: Run, contenders: readonly Contender[], row: Row): Promise<Comparison> {
  const title = `${row.api} writes through the proxy, ${row.connections} connections, ${plural(row.clients, "client")}`;
  const rounds = await alternate(contenders, run.rounds, async ({ kind, proxy }) => {
    const before = readCpuSeconds([proxy.pid]);
    const load = { ...row, url: proxy.url, seconds: run.seconds, warmUpSeconds: 1 };
    const { perSecond, answers, p50, p99 } = await runLoad(run, "proxyWrites", load);
    const cpuMicros = ((readCpuSeconds([proxy.pid]) - before) / answers) * 1e6;
    printProgress(`  ${title}: ${kind.name} ${Math.round(perSecond)}/s`);
    return { value: perSecond, cpuMicros, p50Ms: p50, p99Ms: p99 };
  });
  const kinds = contenders.map(({ kind }) => kind);
  return compare(title, "/s", "more", kinds, rounds);
}

/** Compares nodes with etcd: v2 reads and writes, idle memory, startup time and bootstrap time. */
import { setTimeout as pause } from "node:timers/promises";
import { plural } from "../../src/lib/plural.ts";
import { compare } from "../compare.ts";
import type { Comparison, Report } from "../report.ts";
import { alternate, type Measured } from "../rounds.ts";
import { progress, type Run } from "../run.ts";
import {
  etcdKind,
  leaderOf,
  type Node,
  type NodeKind,
  QUORATE_NODE,
  residentMebibytes,
  startByToken,
  startCluster,
} from "../servers/nodes.ts";
import { startQuorate } from "../servers/quorate.ts";
import { wrk } from "../wrk.ts";

const CONNECTIONS = [1, 10, 100] as const;
/** Starts are short and vary with the random election timeouts, so each round has several. */
const STARTS_PER_ROUND = 3;
/** The idle time before memory is measured. */
const REST_MS = 3000;

interface Contender {
  readonly kind: NodeKind;
  readonly nodes: readonly Node[];
  readonly leader: Node;
}

export async function measureNode(run: Run): Promise<Report> {
  const etcd = etcdKind();
  const kinds = [QUORATE_NODE, ...(etcd === undefined ? [] : [etcd])];
  const comparisons: Comparison[] = [];
  comparisons.push(await measureStart(run, kinds), await measureToken(run, kinds));
  for (const size of [1, 3]) {
    const contenders: Contender[] = [];
    for (const [at, kind] of kinds.entries()) {
      const nodes = await startCluster(run, kind, `node-${at}-of-${size}`, size);
      contenders.push({ kind, nodes, leader: await leaderOf(nodes) });
    }
    if (size === 1) comparisons.push(await measureMemory(run, contenders));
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
    const measured = await wrk(
      run.processes,
      load,
      nodes.map(({ pid }) => pid),
    );
    progress(`  ${title}: ${kind.name} ${Math.round(measured.value)}/s`);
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
  );
}

async function measureMemory(run: Run, contenders: readonly Contender[]): Promise<Comparison> {
  await pause(REST_MS);
  const title = "memory of one node at rest";
  const rounds = await alternate(contenders, run.rounds, ({ leader }) =>
    Promise.resolve({ value: residentMebibytes(leader.pid) }),
  );
  return compare(
    title,
    "MiB",
    "less",
    contenders.map(({ kind }) => kind),
    rounds,
  );
}

async function measureStart(run: Run, kinds: readonly NodeKind[]): Promise<Comparison> {
  let starts = 0;
  const rounds = await alternate(kinds, run.rounds * STARTS_PER_ROUND, async (kind) => {
    const start = performance.now();
    const [node] = await startCluster(run, kind, `start-${starts++}`, 1);
    const value = (performance.now() - start) / 1000;
    await node?.stop();
    progress(`  start: ${kind.name} ${value.toFixed(2)} s`);
    return { value };
  });
  return compare("one new node, from its start to healthy", "s", "less", kinds, rounds);
}

async function measureToken(run: Run, kinds: readonly NodeKind[]): Promise<Comparison> {
  const { url } = await startQuorate(run, "node-service");
  let boots = 0;
  const rounds = await alternate(kinds, run.rounds * STARTS_PER_ROUND, async (kind) => {
    const boot = boots++;
    const start = performance.now();
    const discoveryUrl = await (await fetch(`${url}/new?size=3`)).text();
    const nodes = await Promise.all(
      [1, 2, 3].map((at) => startByToken(run, kind, `token-${boot}-${at}`, discoveryUrl)),
    );
    const value = (performance.now() - start) / 1000;
    await Promise.all(nodes.map((node) => node.stop()));
    progress(`  token: ${kind.name} ${value.toFixed(2)} s`);
    return { value };
  });
  return compare("three nodes from /new to healthy", "s", "less", kinds, rounds);
}

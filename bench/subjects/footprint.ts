/** Compares nodes with etcd when they start and when they are idle, and measures idle agents. */
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { compare } from "../compare.ts";
import { type Running, readCpuSeconds } from "../processes.ts";
import { type Comparison, isBaseline, type Report } from "../report.ts";
import { alternate, type Measured } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { startAgents } from "../servers/agents.ts";
import { findBaseline, importApi, listCheckouts } from "../servers/checkout.ts";
import {
  findNewestEtcd,
  listKinds,
  type NodeKind,
  post,
  QUORATE_NODE,
  readResidentMebibytes,
  startByToken,
  startCluster,
} from "../servers/nodes.ts";
import { startQuorate } from "../servers/quorate.ts";

/** Starts are short and vary with the random election timeouts, so each round has several. */
const STARTS_PER_ROUND = 3;
/** The idle time before the first measurement. V8 releases unused memory about 8 s after a start. */
const REST_MS = 12_000;
/** The kernel counts CPU time in steps of 10 ms, and an idle node needs about one step a second. */
const IDLE_SECONDS = 10;
/** `up` needs several ports after this one, so it is below the range that the kernel hands out. */
const UP_PORT = 23_790;
/** An agent has more to do after its start than a node, such as its first reports. */
const AGENT_REST_MS = 30_000;
const KEY = { key: btoa("bench") };
const PUT = { method: "POST", body: JSON.stringify(KEY) };

export async function measureFootprint(run: Run): Promise<Report> {
  const newest = findNewestEtcd("v3");
  // Discovery URLs belong to the v2 API.
  const withV2 = findNewestEtcd("v2");
  const baseline = findBaseline(run);
  return {
    comparisons: [
      await measureStart(run, listKinds(newest, baseline)),
      await measureToken(run, listKinds(withV2, baseline)),
      await measureThrowAway(run, listKinds(withV2, baseline)),
      await measureUp(run, listKinds(withV2)),
      ...(await measureRest(run, listKinds(newest, baseline))),
      ...(await measureAgents(run)),
    ],
    missing: withV2
      ? []
      : ["starts against etcd: etcd 3.4 or 3.5 is not installed (Debian package etcd-server)"],
  };
}

function measureStart(run: Run, kinds: readonly NodeKind[]): Promise<Comparison> {
  const start = (kind: NodeKind, count: number) => startCluster(run, kind, `start-${count}`, 1);
  return timeStarts(run, "one new node, from its start to healthy", kinds, start);
}

async function measureToken(run: Run, kinds: readonly NodeKind[]): Promise<Comparison> {
  const service = await startQuorate(run, "node-service");
  const comparison = await timeStarts(run, "three nodes from /new to a write", kinds, async (kind, count) => {
    const discoveryUrl = await (await fetch(`${service.url}/new?size=3`)).text();
    const nodes = await Promise.all(
      [1, 2, 3].map((at) => startByToken(run, kind, `token-${count}-${at}`, discoveryUrl)),
    );
    await post(nodes[0]?.url ?? "", "/v3/kv/put", KEY);
    return nodes;
  });
  await service.stop();
  return comparison;
}

/** Uses each checkout's own API, and runs etcd through this one's. Like `npm run up`, it is never pinned. */
function measureThrowAway(run: Run, kinds: readonly NodeKind[]): Promise<Comparison> {
  return timeStarts(run, "from `startCluster()` to the first put", kinds, async (kind) => {
    const isEtcd = kind !== QUORATE_NODE && !isBaseline(kind.name);
    const api = await importApi(isEtcd ? QUORATE_NODE : kind);
    const cluster = await api.startCluster(isEtcd ? { etcd: kind.program } : {});
    await post(cluster.endpoints[0] ?? "", "/v3/kv/put", KEY);
    return [cluster];
  });
}

/** `npm run up` is never pinned, because developers run it on all their cores. */
function measureUp(run: Run, kinds: readonly NodeKind[]): Promise<Comparison> {
  return timeStarts(run, "from `npm run up` to the first answer", kinds, async (kind, count) => {
    // npm may exit before the previous cluster has released its ports.
    const port = UP_PORT + 30 * count;
    const npm = ["--prefix", join(import.meta.dirname, "../.."), "run", "up", "--"];
    const flags = ["--extra", "0", "--port", String(port), "--data-dir", join(run.folder, `up-${count}`)];
    const members = kind === QUORATE_NODE ? [] : ["--etcd", kind.program];
    const isAnswered = async (): Promise<boolean> =>
      (await fetch(`http://127.0.0.1:${port}/v3/kv/put`, PUT)).ok;
    return [await run.processes.start("any", "npm", [...npm, ...flags, ...members], isAnswered)];
  });
}

/** @param start Resolves when the processes are ready. `count` is different in each call. */
async function timeStarts(
  run: Run,
  title: string,
  kinds: readonly NodeKind[],
  start: (kind: NodeKind, count: number) => Promise<readonly Pick<Running, "stop">[]>,
): Promise<Comparison> {
  let count = 0;
  const rounds = await alternate(kinds, run.rounds * STARTS_PER_ROUND, async (kind) => {
    const startedAt = performance.now();
    const processes = await start(kind, count++);
    const value = (performance.now() - startedAt) / 1000;
    // A leader that stops together with its followers would wait for one of them to take over.
    for (const each of processes) await each.stop();
    printProgress(`  ${title}: ${kind.name} ${value.toFixed(2)} s`);
    return { value };
  });
  return compare(title, "s", "less", kinds, rounds);
}

/** All clusters rest at the same time. The figures are means over the three nodes. */
async function measureRest(run: Run, kinds: readonly NodeKind[]): Promise<readonly Comparison[]> {
  const clusters: (readonly number[])[] = [];
  for (const [at, kind] of kinds.entries())
    clusters.push((await startCluster(run, kind, `rest-${at}`, 3)).map(({ pid }) => pid));
  await pause(REST_MS);
  const cpu = await Promise.all(
    clusters.map(async (pids) => {
      const before = readCpuSeconds(pids);
      await pause(IDLE_SECONDS * 1000);
      return [{ value: ((readCpuSeconds(pids) - before) * 1000) / IDLE_SECONDS / pids.length }];
    }),
  );
  return [
    compare("CPU time of one of three idle nodes", "ms/s", "less", kinds, cpu),
    compare("memory of one of three idle nodes", "MiB", "less", kinds, readMemory(clusters, "VmRSS")),
    compare(
      "that memory without pages mapped from files",
      "MiB",
      "less",
      kinds,
      readMemory(clusters, "RssAnon"),
    ),
  ];
}

/** The figures are means over three agents without backups, and leave out their members. */
async function measureAgents(run: Run): Promise<readonly Comparison[]> {
  await run.processes.stopAll();
  const checkouts = listCheckouts(run);
  const clusters: (readonly number[])[] = [];
  for (const checkout of checkouts) clusters.push(await startAgents(run, checkout));
  await pause(AGENT_REST_MS);
  return [
    compare("memory of one of three idle agents", "MiB", "less", checkouts, readMemory(clusters, "VmRSS")),
    compare(
      "an agent's memory without pages mapped from files",
      "MiB",
      "less",
      checkouts,
      readMemory(clusters, "RssAnon"),
    ),
  ];
}

/** Returns the mean of each cluster's processes. */
function readMemory(clusters: readonly (readonly number[])[], field: "VmRSS" | "RssAnon"): Measured[][] {
  return clusters.map((pids) => [
    { value: pids.reduce((sum, pid) => sum + readResidentMebibytes(pid, field), 0) / pids.length },
  ]);
}

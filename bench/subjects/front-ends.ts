/**
 * Measures one, two and three front ends with `--store etcd`, and etcd-discovery, all over the same etcd. The CPU time
 * of front ends and etcd is reported separately, so that a machine with few cores still shows which one is the limit.
 */
import { must } from "#lib/assert.ts";
import { plural } from "#lib/plural.ts";
import { runInParallel } from "../keep-alive-client.ts";
import { readCpuSeconds } from "../processes.ts";
import { isBaseline, type Report, type Table } from "../report.ts";
import { alternate, computeMedian, computeQuantile, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { findBaseline } from "../servers/checkout.ts";
import { startEtcd } from "../servers/etcd.ts";
import {
  explainMissingEtcdDiscovery,
  getEtcdDiscoveryName,
  startEtcdDiscoveryOver,
} from "../servers/etcd-discovery.ts";
import { startFilledQuorate, startQuorate } from "../servers/quorate.ts";
import { makeTokenCreator, timeRegistrations } from "../time-registrations.ts";
import { runWrk } from "../wrk.ts";
import { MEMBERS } from "../zone.ts";
import { CLUSTERS_PER_SECOND } from "./wake.ts";

/** The target ratios over etcd-discovery. */
const AIMS = { "/new": 2, registrations: 1 } as const;
const CONNECTIONS = 100;
/** Clusters to fill concurrently per second of `--seconds`. This is about the rate of the slowest contender. */
const CONCURRENT_CLUSTERS_PER_SECOND = 400;

interface Contender {
  readonly name: string;
  readonly urls: readonly string[];
  readonly pids: readonly number[];
  readonly etcdPid: number;
}

interface Throughput {
  /** Requests per second. */
  readonly value: number;
  readonly p99Ms: number;
  /** The CPU time per request of all front ends together. */
  readonly frontMicros: number;
  readonly etcdMicros: number;
}

type Results = Required<Omit<Report, "missing">>;

type Load = (run: Run, contender: Contender) => Promise<Throughput>;

export function measureNewOverEtcd(run: Run): Promise<Report> {
  return withContenders(run, "new", (contenders) => compareThroughput(run, "/new", contenders, createTokens));
}

export function measureWakeOverEtcd(run: Run): Promise<Report> {
  return withContenders(run, "wake", async (contenders) => {
    const { comparisons, tables } = await compareThroughput(run, "registrations", contenders, fillClusters);
    return { comparisons, tables: [...tables, await compareLatency(run, contenders)] };
  });
}

/** @param measure Gets etcd-discovery as the first contender. */
async function withContenders(
  run: Run,
  subject: string,
  measure: (contenders: readonly Contender[]) => Promise<Results>,
): Promise<Report> {
  const reason = explainMissingEtcdDiscovery();
  if (reason !== undefined) return { comparisons: [], missing: [`${subject}/etcd against ${reason}`] };
  const etcd = await startEtcd(run, `${subject}-store`);
  const peer = await startEtcdDiscoveryOver(run, etcd);
  const contenders: Contender[] = [
    { name: getEtcdDiscoveryName(), urls: [peer.url], pids: peer.pids, etcdPid: etcd.pid },
  ];
  for (const count of [1, 2, 3]) {
    // Each group has its own prefix. Otherwise the idle front ends would receive every change.
    const group = await Promise.all(
      Array.from({ length: count }, () =>
        (count === 1 ? startFilledQuorate : startQuorate)(run, `group${count}`, etcd),
      ),
    );
    contenders.push({
      name: `quorate, ${plural(count, "front end")}`,
      urls: group.map(({ url }) => url),
      pids: group.flatMap(({ pids }) => pids),
      etcdPid: etcd.pid,
    });
  }
  const baseline = findBaseline(run);
  if (baseline !== undefined) {
    const { url, pids } = await startFilledQuorate(run, baseline.key, etcd, baseline);
    contenders.push({ name: baseline.name, urls: [url], pids, etcdPid: etcd.pid });
  }
  return { ...(await measure(contenders)), missing: [] };
}

async function compareThroughput(
  run: Run,
  what: keyof typeof AIMS,
  contenders: readonly Contender[],
  load: Load,
): Promise<Results> {
  // Every front end must compile its own hot code, so a larger group needs a longer warm-up.
  for (const contender of contenders)
    await load({ ...run, seconds: run.seconds * contender.urls.length }, contender);
  const rounds = await alternate(contenders, run.rounds, async (contender) => {
    const measured = await load(run, contender);
    printProgress(`  ${what}: ${contender.name} ${JSON.stringify(measured)}`);
    return measured;
  });
  const [peer, ...others] = contenders.map(({ name }, at) => ({
    server: name,
    sample: summarizeRounds(rounds[at] ?? []),
  }));
  const groups = others.filter(({ server }) => !isBaseline(server));
  // The baseline has one front end, like the first group.
  const baseline = others.filter(({ server }) => isBaseline(server));
  const comparisons = groups.map(({ server, sample }, at) => ({
    title: `${what}, ${CONNECTIONS} connections, ${server.replace("quorate, ", "")}`,
    unit: "/s",
    better: "more" as const,
    lines: [
      { server, sample },
      { ...must(peer, () => "etcd-discovery is the first contender"), aim: AIMS[what] },
      ...(at === 0 ? baseline : []),
    ],
  }));
  const rows = contenders.map(({ name }, at) => ({
    server: name,
    "front ends, µs": computeMedian((rounds[at] ?? []).map(({ frontMicros }) => frontMicros)),
    "etcd, µs": computeMedian((rounds[at] ?? []).map(({ etcdMicros }) => etcdMicros)),
  }));
  return { comparisons, tables: [{ title: `${what} over the same etcd: CPU time per request`, rows }] };
}

/** Starts counting CPU time. The returned function divides it by the requests since then. */
function startMeter({ pids, etcdPid }: Contender): (requests: number) => Omit<Throughput, "value" | "p99Ms"> {
  const front = readCpuSeconds(pids);
  const etcd = readCpuSeconds([etcdPid]);
  return (requests) => ({
    frontMicros: ((readCpuSeconds(pids) - front) / requests) * 1e6,
    etcdMicros: ((readCpuSeconds([etcdPid]) - etcd) / requests) * 1e6,
  });
}

async function createTokens({ processes, seconds }: Run, contender: Contender): Promise<Throughput> {
  const readMeter = startMeter(contender);
  const shares = await Promise.all(
    contender.urls.map((url, at, { length }) => {
      const connections = Math.floor((CONNECTIONS + at) / length);
      return runWrk(processes, { url: `${url}/new?size=${MEMBERS}`, connections, seconds }, []);
    }),
  );
  const perSecond = shares.reduce((sum, { value }) => sum + value, 0);
  const p99Ms = Math.max(...shares.map((share) => share.p99Ms ?? Number.NaN));
  return { value: perSecond, p99Ms, ...readMeter(perSecond * seconds) };
}

/** The members of a cluster register at different front ends, as they do behind a load balancer. */
async function fillClusters({ seconds }: Run, contender: Contender): Promise<Throughput> {
  const clusters = seconds * CONCURRENT_CLUSTERS_PER_SECOND;
  const tokens = await runInParallel(clusters, (client, at) =>
    client.createToken(pickInTurn(contender.urls, at)),
  );
  const readMeter = startMeter(contender);
  const start = performance.now();
  const times = [] as number[];
  await runInParallel(clusters, async (client, at) => {
    for (let member = 0; member < MEMBERS; member++) {
      const sentAt = performance.now();
      await client.register(pickInTurn(tokens, at), member, pickInTurn(contender.urls, at + member));
      times.push(performance.now() - sentAt);
    }
  });
  const value = (times.length / (performance.now() - start)) * 1000;
  return { value, p99Ms: computeQuantile(times, 0.99), ...readMeter(times.length) };
}

async function compareLatency(run: Run, contenders: readonly Contender[]): Promise<Table> {
  const rounds = await alternate(contenders, run.rounds, ({ urls }) =>
    timeRegistrations(run.seconds * CLUSTERS_PER_SECOND, makeTokenCreator(pickInTurn(urls, 0)), urls.at(-1)),
  );
  const rows = contenders.map(({ name }, at) => ({
    server: name,
    "answered, ms": computeMedian((rounds[at] ?? []).map(({ put }) => put)),
    "member woken, ms": computeMedian((rounds[at] ?? []).map(({ woken }) => woken)),
  }));
  return { title: "one registration at the first front end, while a member waits at the last", rows };
}

export function pickInTurn(urls: readonly string[], turn: number): string {
  return must(urls[turn % urls.length], () => "there are no URLs");
}

/**
 * Measures `/new` on one, two and three front ends with `--store etcd`, and on etcd-discovery, all over the same etcd. The
 * CPU time of front ends and etcd is reported separately, so that a machine with few cores still shows which one is the limit.
 */
import { must } from "#lib/assert.ts";
import { plural } from "#lib/plural.ts";
import { readCpuSeconds } from "../processes.ts";
import { isBaseline, type Report } from "../report.ts";
import { alternate, computeMedian, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { findBaseline } from "../servers/checkout.ts";
import { startEtcd } from "../servers/etcd.ts";
import {
  explainMissingEtcdDiscovery,
  getEtcdDiscoveryName,
  startEtcdDiscoveryOver,
} from "../servers/etcd-discovery.ts";
import { startFilledQuorate, startQuorate } from "../servers/quorate.ts";
import { runWrk } from "../wrk.ts";
import { MEMBERS } from "../zone.ts";

const CONNECTIONS = 100;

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

export async function measureNewOverEtcd(run: Run): Promise<Report> {
  const reason = explainMissingEtcdDiscovery();
  if (reason !== undefined) return { comparisons: [], missing: [`new/etcd against ${reason}`] };
  return compareThroughput(run, await startContenders(run));
}

/** Returns etcd-discovery as the first contender. */
async function startContenders(run: Run): Promise<readonly Contender[]> {
  const etcd = await startEtcd(run, "new-store");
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
  return contenders;
}

async function compareThroughput(run: Run, contenders: readonly Contender[]): Promise<Report> {
  // Every front end must compile its own hot code, so a larger group needs a longer warm-up.
  for (const contender of contenders)
    await createTokens({ ...run, seconds: run.seconds * contender.urls.length }, contender);
  const rounds = await alternate(contenders, run.rounds, async (contender) => {
    const measured = await createTokens(run, contender);
    printProgress(`  /new: ${contender.name} ${JSON.stringify(measured)}`);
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
    title: `/new, ${CONNECTIONS} connections, ${server.replace("quorate, ", "")}`,
    unit: "/s",
    better: "more" as const,
    lines: [
      { server, sample },
      must(peer, () => "etcd-discovery is the first contender"),
      ...(at === 0 ? baseline : []),
    ],
  }));
  const rows = contenders.map(({ name }, at) => ({
    server: name,
    "front ends, µs": computeMedian((rounds[at] ?? []).map(({ frontMicros }) => frontMicros)),
    "etcd, µs": computeMedian((rounds[at] ?? []).map(({ etcdMicros }) => etcdMicros)),
  }));
  return {
    comparisons,
    tables: [{ title: "/new over the same etcd: CPU time per request", rows }],
    missing: [],
  };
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

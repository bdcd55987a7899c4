/**
 * Measures `/new` on one, two and three front ends with `--store etcd`, and on the rivals, all over the same etcd. The
 * CPU time of front ends and etcd is reported separately, so that a machine with few cores still shows which one is the limit.
 */
import { plural } from "#lib/plural.ts";
import { readCpuSeconds } from "../processes.ts";
import { isBaseline, type Report } from "../report.ts";
import { alternate, computeMedian, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { findBaseline } from "../servers/checkout.ts";
import { startEtcd } from "../servers/etcd.ts";
import { startFilledQuorate, startQuorate } from "../servers/quorate.ts";
import { findRivals, type Rival, startRival } from "../servers/rivals.ts";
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
  const { rivals, missing } = findRivals("new/etcd");
  if (rivals.length === 0) return { comparisons: [], missing };
  const report = await compareThroughput(run, await startContenders(run, rivals), rivals.length);
  return { ...report, missing };
}

/** Returns the rivals first. */
async function startContenders(run: Run, rivals: readonly Rival[]): Promise<readonly Contender[]> {
  const etcd = await startEtcd(run, "new-store");
  const contenders: Contender[] = [];
  for (const rival of rivals) {
    const { url, pids } = await startRival(run, rival, etcd);
    contenders.push({ name: rival.name, urls: [url], pids, etcdPid: etcd.pid });
  }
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

async function compareThroughput(
  run: Run,
  contenders: readonly Contender[],
  rivalCount: number,
): Promise<Omit<Report, "missing">> {
  // Every front end must compile its own hot code, so a larger group needs a longer warm-up.
  for (const contender of contenders)
    await createTokens({ ...run, seconds: run.seconds * contender.urls.length }, contender);
  const rounds = await alternate(contenders, run.rounds, async (contender) => {
    const measured = await createTokens(run, contender);
    printProgress(`  /new: ${contender.name} ${JSON.stringify(measured)}`);
    return measured;
  });
  const lines = contenders.map(({ name }, at) => ({
    server: name,
    sample: summarizeRounds(rounds[at] ?? []),
  }));
  const others = lines.slice(rivalCount);
  const groups = others.filter(({ server }) => !isBaseline(server));
  // The baseline has one front end, like the first group.
  const baseline = others.filter(({ server }) => isBaseline(server));
  const comparisons = groups.map(({ server, sample }, at) => ({
    title: `/new, ${CONNECTIONS} connections, ${server.replace("quorate, ", "")}`,
    unit: "/s",
    better: "more" as const,
    lines: [{ server, sample }, ...lines.slice(0, rivalCount), ...(at === 0 ? baseline : [])],
  }));
  const rows = contenders.map(({ name }, at) => ({
    server: name,
    "front ends, µs": computeMedian((rounds[at] ?? []).map(({ frontMicros }) => frontMicros)),
    "etcd, µs": computeMedian((rounds[at] ?? []).map(({ etcdMicros }) => etcdMicros)),
  }));
  return {
    comparisons,
    tables: [{ title: "/new over the same etcd: CPU time per request", rows }],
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

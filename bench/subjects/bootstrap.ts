/** Measures whole bootstraps a second, with the simulated members of load/bootstraps.ts. */
import { runLoad } from "../load/run-load.ts";
import { readCpuSeconds } from "../processes.ts";
import type { Report } from "../report.ts";
import { alternate, computeMedian, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { type Checkout, findBaseline, THIS_CHECKOUT } from "../servers/checkout.ts";
import { startEtcd } from "../servers/etcd.ts";
import { startFilledQuorate } from "../servers/quorate.ts";
import { findRivals, type Rival, startRival } from "../servers/rivals.ts";

/** Each bootstrap has up to three connections, so this is about the 100 connections of the other subjects. */
const CONCURRENCY = 32;
/** If the load generator uses more than this share of its core, it may be the bottleneck. */
const LOAD_SHARE_MAX = 0.9;

type Store = "sqlite" | "etcd";

interface Contender {
  readonly name: string;
  readonly url: string;
  readonly pids: readonly number[];
  readonly etcdPids: readonly number[];
}

export async function measureBootstraps(run: Run, store: Store): Promise<Report> {
  const { rivals, missing } = findRivals("whole bootstraps");
  if (rivals.length === 0) return { comparisons: [], missing };
  const contenders = await startContenders(run, store, rivals);
  for (const contender of contenders) await measure(run, contender, CONCURRENCY);
  const many = await compare(run, contenders, store, CONCURRENCY);
  // Most services are idle, so their users notice the time of one bootstrap rather than the rate of many.
  const one = await compare(run, contenders, store, 1);
  return { comparisons: [many.comparison, one.comparison], tables: [many.table], missing };
}

async function compare(run: Run, contenders: readonly Contender[], store: Store, concurrency: number) {
  const rounds = await alternate(contenders, run.rounds, (contender) => measure(run, contender, concurrency));
  const title = `whole bootstraps, ${concurrency} at once, --store ${store}`;
  const lines = contenders.map(({ name }, at) => ({
    server: name,
    sample: summarizeRounds(rounds[at] ?? []),
  }));
  const rows = contenders.map(({ name }, at) => {
    const own = rounds[at] ?? [];
    const loadShare = Math.max(...own.map((round) => round.loadShare));
    return {
      server: name,
      "service, µs": computeMedian(own.map((round) => round.cpuMicros - round.etcdMicros)),
      "etcd, µs": computeMedian(own.map((round) => round.etcdMicros)),
      "load generator, % of a core": loadShare * 100,
      "limited by the load generator": loadShare > LOAD_SHARE_MAX ? "yes, so the rate is too low" : "no",
    };
  });
  return {
    comparison: { title, unit: "/s", better: "more", lines } as const,
    table: { title: `${title}: CPU time per bootstrap`, rows },
  };
}

/** Each service has an etcd of its own, so that it does not pay for the other's watches and history. */
async function startContenders(
  run: Run,
  store: Store,
  rivals: readonly Rival[],
): Promise<readonly Contender[]> {
  const startCheckout = async (checkout: Checkout): Promise<Contender> => {
    const name = `bootstrap-${store}-${checkout.key}`;
    const etcd = store === "etcd" ? await startEtcd(run, name) : undefined;
    const { url, pids } = await startFilledQuorate(run, name, etcd, checkout);
    return { name: checkout.name, url, pids, etcdPids: etcd === undefined ? [] : [etcd.pid] };
  };
  const contenders = [await startCheckout(THIS_CHECKOUT)];
  for (const rival of rivals) {
    const etcd = await startEtcd(run, `bootstrap-${store}-${rival.key}`);
    contenders.push({ name: rival.name, ...(await startRival(run, rival, etcd)), etcdPids: [etcd.pid] });
  }
  const baseline = findBaseline(run);
  if (baseline !== undefined) contenders.push(await startCheckout(baseline));
  return contenders;
}

async function measure(run: Run, { name, url, pids, etcdPids }: Contender, concurrency: number) {
  const serviceBefore = readCpuSeconds(pids);
  const etcdBefore = readCpuSeconds(etcdPids);
  const load = { urls: [url], concurrency, seconds: run.seconds };
  const { bootstraps, perSecond, p50, p99, cpuShare } = await runLoad(run, "bootstraps", load);
  const serviceMicros = ((readCpuSeconds(pids) - serviceBefore) / bootstraps) * 1e6;
  const etcdMicros = ((readCpuSeconds(etcdPids) - etcdBefore) / bootstraps) * 1e6;
  printProgress(`  whole bootstraps: ${name} ${Math.round(perSecond)}/s`);
  return {
    value: perSecond,
    cpuMicros: serviceMicros + etcdMicros,
    p50Ms: p50,
    p99Ms: p99,
    etcdMicros,
    loadShare: cpuShare,
  };
}

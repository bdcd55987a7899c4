/**
 * Measures what another front end costs, and estimates from that how the service scales. Every
 * front end gets the same fixed rate, so that the result does not depend on the number of cores.
 */
import { Layout } from "#discovery/registry/etcd/layout.ts";
import { scanTokens } from "#discovery/registry/etcd/scan.ts";
import { isComplete, type OpenCluster } from "#discovery/rules/cluster.ts";
import { EtcdClient } from "#etcd-api/client/etcd-client.ts";
import { EtcdKeyspace } from "#etcd-api/client/etcd-keyspace.ts";
import { assert, must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { KeepAliveClient, runInParallel } from "../keep-alive-client.ts";
import { runAtRate } from "../load/at-rate.ts";
import { bootstrap } from "../load/bootstraps.ts";
import { runLoad } from "../load/run-load.ts";
import { readCpuSeconds } from "../processes.ts";
import type { Report, Row, Table } from "../report.ts";
import { alternate, computeMedian } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { type Etcd, startEtcd } from "../servers/etcd.ts";
import { findNewestEtcd } from "../servers/nodes.ts";
import { type Quorate, startQuorate } from "../servers/quorate.ts";
import { MEMBERS } from "../zone.ts";
import { type LeaderCosts, measureStoreLimit } from "./store-limit.ts";

/** The rates for each front end. Three front ends and etcd must be able to serve them on one core. */
const REGISTRATIONS_PER_SECOND = 90;
const BOOTSTRAPS_PER_SECOND = 8;
/** The bootstraps in progress for each front end at full load. */
const CONCURRENT_BOOTSTRAPS = 32;
/**
 * The number of warm-up bootstraps per front end, for each second of `--seconds`. Only a few run at once, so that the
 * front end makes many calls to etcd.
 */
const WARM_UP_BOOTSTRAPS_PER_SECOND = 200;
const WARM_UP_CONCURRENCY = 8;
const MODEL_FRONT_ENDS = [1, 2, 3, 5, 10, 20];
const TIMEOUT_MS = 30_000;

/** Does the work, and returns the number of registrations or bootstraps. */
type Work = () => Promise<number>;

interface Setup {
  readonly name: string;
  readonly frontEnds: readonly Quorate[];
  /** The number of front ends that get requests. The others only follow the changes. */
  readonly busy: number;
  /** Does the part that is not measured. */
  readonly prepare: (run: Run, urls: readonly string[]) => Work | Promise<Work>;
}

/** The running totals of a setup, or their growth per registration or bootstrap. */
type Totals = Readonly<Record<"busyMicros" | "idleMicros" | "etcdMicros" | "calls" | "conflicts", number>>;

interface Cost extends Totals {
  readonly perSecond: number;
}

export async function measureScaleOut(run: Run): Promise<Report> {
  const newest = findNewestEtcd("v3");
  if (newest === undefined || findNewestEtcd("v2") === undefined)
    return { comparisons: [], missing: ["scale-out: etcd is not installed (Debian package etcd-server)"] };
  const etcd = await startEtcd(run, "scale-out-store");
  const one = [await startQuorate(run, "one", etcd)];
  const three = await Promise.all([1, 2, 3].map(() => startQuorate(run, "three", etcd)));
  for (const frontEnd of [...one, ...three]) await warmUp(run, frontEnd);

  const single = { name: "1", frontEnds: one, busy: 1 };
  const beside = { name: "1 busy and 2 idle", frontEnds: three, busy: 1 };
  const spread = { name: "3", frontEnds: three, busy: 3 };
  const registrations = await compareCosts(run, etcd, `registration, at ${REGISTRATIONS_PER_SECOND}/s each`, [
    { ...single, prepare: paceRegistrations(1, true) },
    { ...beside, prepare: paceRegistrations(1, true) },
    { ...spread, prepare: paceRegistrations(1, true) },
    { ...spread, name: "3, each cluster at one of them", prepare: paceRegistrations(1, false) },
    { ...single, name: "1, at three times the rate", prepare: paceRegistrations(3, true) },
  ]);
  const bootstraps = await compareCosts(run, etcd, `bootstrap, at ${BOOTSTRAPS_PER_SECOND}/s each`, [
    { ...single, prepare: paceBootstraps },
    { ...beside, prepare: paceBootstraps },
    { ...spread, prepare: paceBootstraps },
  ]);
  const fullLoad = [
    { ...beside, prepare: saturate },
    { ...spread, prepare: saturate },
  ];
  const fullCosts = await measureCosts(run, etcd, fullLoad);

  const sample = await readSample(etcd, "/one/");
  await run.processes.stopAll();
  const store = await measureStoreLimit(run, newest, sample);
  const tables = [
    ...registrations,
    ...bootstraps,
    toTable("bootstrap, at full load", fullLoad, fullCosts),
    store.table,
    ...calculateCapacity(fullCosts, store.leader),
  ];
  return { comparisons: [], tables, missing: [] };
}

/** Returns the inputs and the results of the model. @param costs One busy front end of three, and three busy ones. */
function calculateCapacity([beside, spread]: readonly Cost[], leader: LeaderCosts): Table[] {
  assert(beside !== undefined && spread !== undefined, () => "a setup is missing");
  const followMicros = beside.idleMicros;
  const serveMicros = spread.busyMicros - 2 * followMicros;
  const inputs = {
    "serve, µs": serveMicros,
    "follow, µs": followMicros,
    "store, µs": leader.bootstrapMicros,
    "watch, µs": leader.watchMicros,
    "transaction, µs": leader.transactionMicros,
    transactions: spread.calls,
  };
  const rows = MODEL_FRONT_ENDS.map((count) => {
    const perSecond = (count * 1e6) / (serveMicros + (count - 1) * followMicros);
    const leaderMicros =
      leader.bootstrapMicros + count * leader.watchMicros + spread.calls * leader.transactionMicros;
    return {
      "front ends": String(count),
      "bootstraps/s": perSecond,
      "cores of etcd's leader": (perSecond * leaderMicros) / 1e6,
    };
  });
  return [
    { title: "the inputs of the model, per bootstrap", rows: [inputs] },
    { title: "calculated capacity, with one core for each front end and three members of etcd", rows },
  ];
}

/**
 * Sends a fixed number of bootstraps. V8 compiles a function after a number of calls, not after a time, and compiling
 * during the measurement would cost more CPU than the low request rates do.
 */
async function warmUp(run: Run, { url }: Quorate): Promise<void> {
  let turn = 0;
  const repeat = async (): Promise<void> => {
    while (turn < WARM_UP_BOOTSTRAPS_PER_SECOND * run.seconds) await bootstrap([new URL(url)], turn++);
  };
  await Promise.all(Array.from({ length: WARM_UP_CONCURRENCY }, repeat));
}

/** @param isSpread Whether the members of a cluster register at different front ends, as behind a load balancer. */
function paceRegistrations(factor: number, isSpread: boolean): Setup["prepare"] {
  return async ({ seconds }, urls) => {
    const clustersPerSecond = (factor * urls.length * REGISTRATIONS_PER_SECOND) / MEMBERS;
    const tokens = await runInParallel(clustersPerSecond * seconds, (client, at) =>
      client.createToken(pickInTurn(urls, at)),
    );
    const idleClients = new Map(urls.map((url) => [url, [] as KeepAliveClient[]]));
    const fill = async (_dueAt: number, at: number): Promise<void> => {
      for (let member = 0; member < MEMBERS; member++) {
        const url = pickInTurn(urls, isSpread ? at + member : at);
        const client = idleClients.get(url)?.pop() ?? new KeepAliveClient();
        await client.register(pickInTurn(tokens, at), member, url);
        idleClients.get(url)?.push(client);
      }
    };
    return async () => {
      await runAtRate(clustersPerSecond, seconds, fill);
      for (const client of [...idleClients.values()].flat()) client.close();
      return tokens.length * MEMBERS;
    };
  };
}

function pickInTurn(urls: readonly string[], turn: number): string {
  return must(urls[turn % urls.length], () => "there are no URLs");
}

function paceBootstraps({ seconds }: Run, urls: readonly string[]): Work {
  const frontEnds = urls.map((url) => new URL(url));
  const perSecond = BOOTSTRAPS_PER_SECOND * urls.length;
  return async () => {
    await runAtRate(perSecond, seconds, (_dueAt, turn) => bootstrap(frontEnds, turn));
    return perSecond * seconds;
  };
}

function saturate(run: Run, urls: readonly string[]): Work {
  const load = { urls, concurrency: CONCURRENT_BOOTSTRAPS * urls.length, seconds: run.seconds };
  return async () => (await runLoad(run, "bootstraps", load)).bootstraps;
}

/** @param setups The first three are one front end, one beside two idle ones, and three busy ones. */
async function compareCosts(run: Run, etcd: Etcd, unit: string, setups: readonly Setup[]): Promise<Table[]> {
  const costs = await measureCosts(run, etcd, setups);
  const [single, beside, spread] = costs;
  assert(single !== undefined && beside !== undefined && spread !== undefined, () => "a setup is missing");
  const toRow = (how: string, frontEndMicros: number, etcdMicros: number): Row => ({
    how,
    "front ends": frontEndMicros / single.busyMicros,
    etcd: etcdMicros / single.etcdMicros,
  });
  // Front ends that share a core delay each other, so their batches grow and each request gets cheaper. The second row
  // estimates the cost without that effect.
  const rows = [
    toRow("three busy ones", spread.busyMicros, spread.etcdMicros),
    toRow("one busy and two idle ones", beside.busyMicros + 2 * beside.idleMicros, beside.etcdMicros),
  ];
  return [
    toTable(unit, setups, costs),
    { title: `three front ends against one: CPU time per ${unit}`, rows },
  ];
}

async function measureCosts(run: Run, etcd: Etcd, setups: readonly Setup[]): Promise<Cost[]> {
  const rounds = await alternate(setups, run.rounds, async (setup) => {
    const urls = setup.frontEnds.slice(0, setup.busy).map(({ url }) => url);
    const work = await setup.prepare(run, urls);
    const callsBefore = await readCalls(setup);
    const before = { ...callsBefore, ...readCpu(setup, etcd) };
    const startedAt = performance.now();
    const count = await work();
    const perSecond = (count / (performance.now() - startedAt)) * 1000;
    const after = { ...readCpu(setup, etcd), ...(await readCalls(setup)) };
    const cost = { perSecond, ...mapTotals((name) => (after[name] - before[name]) / count) };
    printProgress(`  ${setup.name}: ${JSON.stringify(cost)}`);
    return cost;
  });
  return rounds.map((costs) => ({
    perSecond: computeMedian(costs.map(({ perSecond }) => perSecond)),
    ...mapTotals((name) => computeMedian(costs.map((cost) => cost[name]))),
  }));
}

function mapTotals(compute: (name: keyof Totals) => number): Totals {
  return {
    busyMicros: compute("busyMicros"),
    idleMicros: compute("idleMicros"),
    etcdMicros: compute("etcdMicros"),
    calls: compute("calls"),
    conflicts: compute("conflicts"),
  };
}

function readCpu({ frontEnds, busy }: Setup, etcd: Etcd): Omit<Totals, "calls" | "conflicts"> {
  const pids = frontEnds.flatMap((each) => each.pids);
  const idlePids = pids.slice(busy);
  return {
    busyMicros: readCpuSeconds(pids.slice(0, busy)) * 1e6,
    idleMicros: (readCpuSeconds(idlePids) * 1e6) / Math.max(1, idlePids.length),
    etcdMicros: readCpuSeconds([etcd.pid]) * 1e6,
  };
}

async function readCalls({ frontEnds }: Setup): Promise<Pick<Totals, "calls" | "conflicts">> {
  const pages = await Promise.all(frontEnds.map(async ({ url }) => (await fetch(`${url}/metrics`)).text()));
  const sum = (pattern: RegExp): number =>
    [...pages.join("\n").matchAll(pattern)].reduce((total, [, value]) => total + Number(value), 0);
  return {
    calls: sum(/^quorate_store_request_duration_seconds_count\{kind="(?:read|write)"\} (\d+)$/gm),
    conflicts: sum(/^quorate_store_conflicts_total (\d+)$/gm),
  };
}

function toTable(unit: string, setups: readonly Setup[], costs: readonly Cost[]): Table {
  const rows = costs.map((cost, at) => ({
    "front ends": setups[at]?.name ?? "",
    "/s": cost.perSecond,
    "busy front ends, µs": cost.busyMicros,
    "each idle one, µs": cost.idleMicros,
    "etcd, µs": cost.etcdMicros,
    transactions: cost.calls,
    conflicts: cost.conflicts,
  }));
  return { title: `the cost of one ${unit}`, rows };
}

/** Returns any complete cluster of a registry. */
async function readSample({ url }: Etcd, prefix: string): Promise<OpenCluster> {
  const keyspace = new EtcdKeyspace(new EtcdClient({ endpoints: [url], probeKey: prefix }));
  try {
    for await (const { entry } of scanTokens(
      (query) => keyspace.range(query, TIMEOUT_MS),
      new Layout(prefix),
    )) {
      const cluster = entry?.state;
      if (cluster?.kind === "open" && isComplete(cluster)) return cluster;
    }
    throw new EnvironmentError("benchmark_failed", `no cluster below ${prefix} is complete`);
  } finally {
    keyspace.close();
  }
}

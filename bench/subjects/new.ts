/** Measures durable token creation with `GET /new`. */
import { must } from "#lib/assert.ts";
import { plural } from "#lib/plural.ts";
import type { Comparison, Line, Report } from "../report.ts";
import { alternate, type Measured, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { type Checkout, findBaseline, THIS_CHECKOUT } from "../servers/checkout.ts";
import { findEtcdVersion, startEtcd } from "../servers/etcd.ts";
import {
  explainMissingEtcdDiscovery,
  getEtcdDiscoveryName,
  startEtcdDiscovery,
} from "../servers/etcd-discovery.ts";
import { startFilledQuorate } from "../servers/quorate.ts";
import { type HttpLoad, runWrk } from "../wrk.ts";

/** The target ratio over etcd-discovery, with 100 connections. */
const AIM = 1.5;

interface Contender {
  readonly name: string;
  readonly pids: readonly number[];
  readonly load: Pick<HttpLoad, "url" | "script">;
  /** Whether the aims apply. They do not for a server that does different work and only serves as a reference. */
  readonly isRival: boolean;
}

export async function measureNew(run: Run): Promise<Report> {
  const { contenders, missing } = await startServices(run, "new");
  const version = findEtcdVersion();
  if (version === undefined) {
    missing.push("/new against a plain POST to etcd: etcd is not installed (Debian package etcd-server)");
  } else {
    const etcd = await startEtcd(run, "new-etcd");
    const load = { url: `${etcd.url}/v2/keys/queue`, script: "post.lua" };
    contenders.push({
      name: `etcd ${version}, one POST of a v2 key`,
      pids: [etcd.pid],
      load,
      isRival: false,
    });
  }
  const comparisons: Comparison[] = [];
  for (const connections of [100, 1]) {
    const title = `/new, ${plural(connections, "connection")}`;
    const rounds = await measureRounds(run, title, contenders, connections);
    const lines = toLines(contenders, rounds, connections === 1 ? undefined : AIM);
    comparisons.push({ title, unit: "tokens/s", better: "more", lines });
  }
  return { comparisons, missing };
}

/** etcd-discovery and its etcd spread over all cores, whereas quorate does most of its work on one thread. */
export async function measureNewOnAllCores(run: Run): Promise<Report> {
  const { contenders, missing } = await startServices(run, "new-all-cores");
  const title = "/new, 100 connections, all cores";
  const rounds = await measureRounds(run, title, contenders, 100);
  const p99s = rounds.map((own) => own.map(({ p99Ms = Number.NaN }) => ({ value: p99Ms })));
  return {
    comparisons: [
      { title, unit: "tokens/s", better: "more", lines: toLines(contenders, rounds, AIM) },
      { title: `${title}: p99`, unit: "ms", better: "less", lines: toLines(contenders, p99s, 1) },
    ],
    missing,
  };
}

async function startServices(
  run: Run,
  name: string,
): Promise<{ contenders: Contender[]; missing: string[] }> {
  const startCheckout = async (checkout: Checkout): Promise<Contender> => {
    const { url, pids } = await startFilledQuorate(run, `${name}-${checkout.key}`, undefined, checkout);
    return { name: checkout.name, pids, load: { url: `${url}/new?size=3` }, isRival: false };
  };
  const contenders = [await startCheckout(THIS_CHECKOUT)];
  const reason = explainMissingEtcdDiscovery();
  if (reason === undefined) {
    const peer = await startEtcdDiscovery(run, `${name}-etcd-discovery`);
    const load = { url: `${peer.url}/new?size=3` };
    contenders.push({ name: getEtcdDiscoveryName(), pids: peer.pids, load, isRival: true });
  }
  const baseline = findBaseline(run);
  if (baseline !== undefined) contenders.push(await startCheckout(baseline));
  return { contenders, missing: reason === undefined ? [] : [`/new against ${reason}`] };
}

async function measureRounds(
  run: Run,
  title: string,
  contenders: readonly Contender[],
  connections: number,
): Promise<Measured[][]> {
  const measure = async ({ name, load, pids }: Contender, seconds: number): Promise<Measured> => {
    const measured = await runWrk(run.processes, { ...load, connections, seconds }, pids);
    printProgress(`  ${title}: ${name} ${Math.round(measured.value)}/s`);
    return measured;
  };
  for (const contender of contenders) await measure(contender, 1);
  return alternate(contenders, run.rounds, (contender) => measure(contender, run.seconds));
}

function toLines(contenders: readonly Contender[], rounds: readonly Measured[][], aim?: number): Line[] {
  return contenders.map(({ name, isRival }, at) => ({
    server: name,
    sample: summarizeRounds(must(rounds[at], () => `no rounds of ${name}`)),
    ...(isRival && aim !== undefined && { aim }),
  }));
}

/** Measures durable token creation with `GET /new`. */
import { must } from "#lib/assert.ts";
import { plural } from "#lib/plural.ts";
import type { Comparison, Line, Report } from "../report.ts";
import { alternate, type Measured, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { type Checkout, findBaseline, THIS_CHECKOUT } from "../servers/checkout.ts";
import { findEtcdVersion, startEtcd } from "../servers/etcd.ts";
import { startFilledQuorate } from "../servers/quorate.ts";
import { findRivals, startRival } from "../servers/rivals.ts";
import { type HttpLoad, runWrk } from "../wrk.ts";

interface Contender {
  readonly name: string;
  readonly pids: readonly number[];
  readonly load: Pick<HttpLoad, "url" | "script">;
}

export async function measureNew(run: Run): Promise<Report> {
  const { contenders, missing } = await startServices(run);
  const version = findEtcdVersion();
  if (version === undefined) {
    missing.push("/new against a plain POST to etcd: etcd is not installed (Debian package etcd-server)");
  } else {
    const etcd = await startEtcd(run, "new-etcd");
    const load = { url: `${etcd.url}/v2/keys/queue`, script: "post.lua" };
    contenders.push({ name: `etcd ${version}, one POST of a v2 key`, pids: [etcd.pid], load });
  }
  const comparisons: Comparison[] = [];
  for (const connections of [100, 1]) {
    const title = `/new, ${plural(connections, "connection")}`;
    const rounds = await measureRounds(run, title, contenders, connections);
    const lines = toLines(contenders, rounds);
    comparisons.push({ title, unit: "tokens/s", better: "more", lines });
  }
  return { comparisons, missing };
}

async function startServices(run: Run): Promise<{ contenders: Contender[]; missing: string[] }> {
  const startCheckout = async (checkout: Checkout): Promise<Contender> => {
    const { url, pids } = await startFilledQuorate(run, `new-${checkout.key}`, undefined, checkout);
    return { name: checkout.name, pids, load: { url: `${url}/new?size=3` } };
  };
  const contenders = [await startCheckout(THIS_CHECKOUT)];
  const { rivals, missing } = findRivals("/new");
  for (const rival of rivals) {
    const etcd = await startEtcd(run, `new-${rival.key}`);
    const { url, pids } = await startRival(run, rival, etcd);
    contenders.push({ name: rival.name, pids: [...pids, etcd.pid], load: { url: `${url}/new?size=3` } });
  }
  const baseline = findBaseline(run);
  if (baseline !== undefined) contenders.push(await startCheckout(baseline));
  return { contenders, missing: [...missing] };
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

function toLines(contenders: readonly Contender[], rounds: readonly Measured[][]): Line[] {
  return contenders.map(({ name }, at) => ({
    server: name,
    sample: summarizeRounds(must(rounds[at], () => `no rounds of ${name}`)),
  }));
}

/** Measures what one change costs a service with many tokens, when a secondary name server asks for it with IXFR. */
import { Resolver } from "node:dns/promises";
import { getRepeatedly } from "../h2load.ts";
import { requestTransfer } from "../load/zone-transfer.ts";
import type { Report, Row } from "../report.ts";
import { computeMedian } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { THIS_CHECKOUT } from "../servers/checkout.ts";
import { findEtcdVersion, startEtcd } from "../servers/etcd.ts";
import { type Quorate, startQuorate } from "../servers/quorate.ts";
import { MEMBERS, register } from "../zone.ts";

/** A busy public service has about this many tokens. */
const TOKENS_MAX = 300_000;
const CLUSTERS = 20;

interface Transfer {
  readonly change: string;
  readonly bytes: number;
  readonly ms: number;
}

export async function measureTransfer(run: Run): Promise<Report> {
  const hasEtcd = findEtcdVersion() !== undefined;
  const tokens = Math.min(run.tokens, TOKENS_MAX);
  const rows: Row[] = [];
  for (const store of hasEtcd ? ["sqlite", "etcd"] : ["sqlite"]) {
    const name = `transfer-${store}`;
    const etcd = store === "etcd" ? await startEtcd(run, name) : undefined;
    const quorate = await startQuorate(run, name, etcd, THIS_CHECKOUT, {
      "--dns-allow-transfer": "127.0.0.1",
    });
    await getRepeatedly(run.processes, `${quorate.url}/new?size=${MEMBERS}`, tokens);
    const transfers: Transfer[] = [];
    for (let cluster = 0; cluster < CLUSTERS; cluster++) transfers.push(...(await followCluster(quorate)));
    for (const [change, all] of Map.groupBy(transfers, (transfer) => transfer.change)) {
      const times = all.map(({ ms }) => ms);
      const bytes = Math.max(...all.map((transfer) => transfer.bytes));
      rows.push({
        store,
        change,
        bytes,
        "median, ms": computeMedian(times),
        "worst, ms": Math.max(...times),
      });
      printProgress(`  transfer: ${JSON.stringify(rows.at(-1))}`);
    }
    await run.processes.stopAll();
  }
  return {
    comparisons: [],
    tables: [
      { title: `one change, sent to a secondary, with ${tokens.toLocaleString("en-US")} tokens`, rows },
    ],
    missing: hasEtcd
      ? []
      : ["transfer with --store etcd: etcd is not installed (Debian package etcd-server)"],
  };
}

/** Takes a cluster through its life, with a transfer after each change. */
async function followCluster(quorate: Quorate): Promise<Transfer[]> {
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${quorate.dnsPort}`]);
  const transfers: Transfer[] = [];
  const measure = async <T>(change: string, apply: () => Promise<T>): Promise<T> => {
    const { serial } = await resolver.resolveSoa(quorate.zone);
    const result = await apply();
    const startedAt = performance.now();
    const { length: bytes } = await requestTransfer(quorate.dnsPort, quorate.zone, serial);
    transfers.push({ change, bytes, ms: performance.now() - startedAt });
    return result;
  };
  const url = await measure("new token", async () =>
    (await fetch(`${quorate.url}/new?size=${MEMBERS}`)).text(),
  );
  for (let n = 1; n <= MEMBERS; n++)
    await measure(`member ${n} of ${MEMBERS}`, () => register(url, `infra${n}`, `10.0.1.${n}`));
  await measure("deletion", async () => (await fetch(url, { method: "DELETE" })).text());
  return transfers;
}

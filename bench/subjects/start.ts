/** Restarts a service that has many tokens, and measures what it does before any client asks. */
import { setTimeout as delay } from "node:timers/promises";
import { getRepeatedly } from "../h2load.ts";
import { readCpuSeconds } from "../processes.ts";
import type { Report, Row } from "../report.ts";
import { printProgress, type Run } from "../run.ts";
import { type Checkout, listCheckouts } from "../servers/checkout.ts";
import { findEtcdVersion, startEtcd } from "../servers/etcd.ts";
import { readResidentMebibytes } from "../servers/nodes.ts";
import { startQuorate } from "../servers/quorate.ts";
import { MEMBERS } from "../zone.ts";

/** A busy public service has about this many tokens. */
const TOKENS_MAX = 300_000;
const OBSERVED_MS = 60_000;

export async function measureStart(run: Run): Promise<Report> {
  const hasEtcd = findEtcdVersion() !== undefined;
  const checkouts = listCheckouts(run);
  const tokens = Math.min(run.tokens, TOKENS_MAX);
  const rows: Row[] = [];
  for (const store of hasEtcd ? ["sqlite", "etcd"] : ["sqlite"]) {
    for (const checkout of checkouts) {
      const row = { server: checkout.name, store, ...(await restart(run, checkout, store, tokens)) };
      printProgress(`  start: ${JSON.stringify(row)}`);
      rows.push(row);
      await run.processes.stopAll();
    }
  }
  return {
    comparisons: [],
    tables: [{ title: `the minute after a start with ${tokens.toLocaleString("en-US")} tokens`, rows }],
    missing: hasEtcd ? [] : ["start with --store etcd: etcd is not installed (Debian package etcd-server)"],
  };
}

async function restart(run: Run, checkout: Checkout, store: string, tokens: number): Promise<Row> {
  const name = `start-${store}-${checkout.key}`;
  const etcd = store === "etcd" ? await startEtcd(run, name) : undefined;
  const filled = await startQuorate(run, name, etcd, checkout);
  await getRepeatedly(run.processes, `${filled.url}/new?size=${MEMBERS}`, tokens);
  await filled.stop();

  const startedAt = performance.now();
  const { pids } = await startQuorate(run, name, etcd, checkout);
  const readyMs = performance.now() - startedAt;
  await delay(OBSERVED_MS - readyMs);
  return {
    "ready after, ms": readyMs,
    "CPU, s": readCpuSeconds(pids),
    "memory, MiB": Math.max(...pids.map((pid) => readResidentMebibytes(pid))),
  };
}

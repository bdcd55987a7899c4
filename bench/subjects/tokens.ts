/** Grows one registry tenfold at a time, and measures it at each size. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { withBothStores } from "../both-stores.ts";
import { getRepeatedly } from "../h2load.ts";
import { runInParallel, toFrontEndUrl } from "../keep-alive-client.ts";
import type { Report, Row } from "../report.ts";
import { createServerFolder, type Run } from "../run.ts";
import type { Checkout } from "../servers/checkout.ts";
import type { Etcd } from "../servers/etcd.ts";
import { readResidentMebibytes } from "../servers/nodes.ts";
import { startQuorate } from "../servers/quorate.ts";
import { timeRegistrations } from "../time-registrations.ts";
import { MEMBERS } from "../zone.ts";

/** The number of tokens that get members at each size. All others stay empty. */
const SAMPLES = 50;

export function measureTokens(run: Run): Promise<Report> {
  return withBothStores(run, "tokens", grow);
}

async function* grow(run: Run, name: string, checkout: Checkout, etcd?: Etcd): AsyncIterable<Row> {
  const database = join(createServerFolder(run, name), etcd === undefined ? "registry.db" : "member/snap/db");
  let service = await startQuorate(run, name, etcd, checkout);
  for (let stored = 0, tokens = 1000; tokens <= run.tokens; stored = tokens, tokens *= 10) {
    const { url, pids } = service;
    const samples = await runInParallel(SAMPLES, (client) => client.createToken(url));
    const rate = await getRepeatedly(run.processes, `${url}/new?size=${MEMBERS}`, tokens - stored - SAMPLES);
    const memory = Math.max(...pids.map((pid) => readResidentMebibytes(pid)));

    // The restart also empties the caches, so the samples must come from the store.
    await service.stop();
    const start = performance.now();
    service = await startQuorate(run, name, etcd, checkout);
    const startMs = performance.now() - start;
    const moved = samples.map((sample) => toFrontEndUrl(service.url, sample));
    const { put } = await timeRegistrations(SAMPLES, () => Promise.resolve(moved.pop() ?? ""));
    yield {
      tokens,
      "/new per second": rate,
      "registration, ms": put,
      "start, ms": startMs,
      "memory, MiB": memory,
      "database, MiB": statSync(database).size / 2 ** 20,
      ...(etcd === undefined ? {} : { "etcd's memory, MiB": readResidentMebibytes(etcd.pid) }),
    };
  }
}

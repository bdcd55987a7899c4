/** Measures how quickly changes of live clusters reach DNS, and what looking costs, as more and more is in the way. */
import { setTimeout as delay } from "node:timers/promises";
import { EnvironmentError } from "#lib/errors.ts";
import { runInParallel } from "../keep-alive-client.ts";
import { readCpuSeconds, readWrittenBytes } from "../processes.ts";
import type { Report, Row } from "../report.ts";
import { createResolver } from "../resolver.ts";
import { printProgress, type Run } from "../run.ts";
import { THIS_CHECKOUT } from "../servers/checkout.ts";
import { FakeMembers, MISBEHAVIOURS, type PublishedCluster } from "../servers/fake-members.ts";
import { readResidentMebibytes } from "../servers/nodes.ts";
import { type Quorate, startQuorate } from "../servers/quorate.ts";
import { MEMBERS } from "../zone.ts";

const LIVE_CLUSTERS = 1000;
const DEAD_TOKENS_MAX = 100_000;
const MISBEHAVING_CLUSTERS = 1000;
/** One in this many live clusters gets each kind of change. */
const CHANGE_STEP = 10;
const REST_MS = 60_000;
const POLL_MS = 500;
const WAIT_MS_MAX = 180_000;

export async function measureFollowing(run: Run): Promise<Report> {
  // Otherwise, its caches would grow with the machine's memory.
  const service = await startQuorate(run, "follow", undefined, THIS_CHECKOUT, {
    "--follow": "private",
    "--memory-limit": "512",
  });
  const fakes = await FakeMembers.open();
  const scale = (count: number): number => Math.ceil(count * run.scale);
  try {
    const live = await runInParallel(scale(LIVE_CLUSTERS), (client) => fakes.boot(client, service.url));
    const rows = [await measure(service, live, `${live.length} live clusters`)];

    const deadTokens = Math.min(run.tokens, DEAD_TOKENS_MAX);
    await runInParallel(deadTokens, async (client) => {
      const url = await client.createToken(service.url);
      for (let at = 0; at < MEMBERS; at++)
        await client.registerAt(url, at, `http://127.2.0.${1 + at}:${fakes.peerPort}`);
    });
    rows.push(await measure(service, live, `and ${deadTokens} dead tokens`));

    // In half of these clusters one member misbehaves, and in the others all do.
    const kinds = Object.values(MISBEHAVIOURS);
    const misbehaving = scale(MISBEHAVING_CLUSTERS);
    await runInParallel(misbehaving, async (client, n) => {
      const { misbehaviours } = await fakes.boot(client, service.url);
      const count = n < misbehaving / 2 ? 1 : MEMBERS;
      for (let at = 0; at < count; at++) misbehaviours.set(at, kinds[n % kinds.length] ?? MISBEHAVIOURS.hang);
    });
    rows.push(await measure(service, live, `and ${misbehaving} that misbehave`));
    return { comparisons: [], tables: [{ title: "Following, --store sqlite", rows }], missing: [] };
  } finally {
    fakes.close();
  }
}

async function measure(service: Quorate, live: readonly PublishedCluster[], load: string): Promise<Row> {
  const resolver = createResolver(service.dnsPort);
  /** Returns the seconds until all these clusters have client records with their own ports, and with none for a hanging member. */
  const timeRecords = async (clusters: readonly PublishedCluster[]): Promise<number> => {
    const start = performance.now();
    for (const { domain, members, misbehaviours } of clusters) {
      const ports = members.flatMap(({ clientUrls }, at) =>
        misbehaviours.has(at) ? [] : new URL(clientUrls.join()).port,
      );
      for (;;) {
        const records = await resolver.resolveSrv(`_etcd-client._tcp.${domain}`).catch(() => []);
        if (records.map(({ port }) => port).join() === ports.join()) break;
        if (performance.now() - start > WAIT_MS_MAX)
          throw new EnvironmentError(
            "benchmark_failed",
            `the client records of ${domain} do not follow their cluster`,
          );
        await delay(POLL_MS);
      }
    }
    return (performance.now() - start) / 1000;
  };
  const readWritten = (): number => service.pids.reduce((sum, pid) => sum + readWrittenBytes(pid) / 1024, 0);

  await timeRecords(live);
  // New tokens get most looks in their first minute.
  await delay(REST_MS);
  const writtenBefore = readWritten();
  const cpuBefore = readCpuSeconds(service.pids);
  for (const cluster of live) cluster.statusCalls = 0;
  await delay(REST_MS);
  const statusCalls = live.reduce((sum, cluster) => sum + cluster.statusCalls, 0);
  const cpuSeconds = readCpuSeconds(service.pids) - cpuBefore;
  const writtenAfter = readWritten();

  const moved = live.filter((_, at) => at % CHANGE_STEP === 0);
  const halted = live.filter((_, at) => at % CHANGE_STEP === 1);
  await Promise.all(moved.map((cluster) => cluster.moveClientPorts()));
  for (const { misbehaviours } of halted) misbehaviours.set(0, MISBEHAVIOURS.hang);
  const [movedSeconds, haltedSeconds] = await Promise.all([timeRecords(moved), timeRecords(halted)]);
  for (const { misbehaviours } of halted) misbehaviours.clear();
  const row = {
    load,
    "new list in DNS, s": movedSeconds,
    "silent member out, s": haltedSeconds,
    "Status calls/s": statusCalls / (REST_MS / 1000),
    "% of a core": (cpuSeconds / (REST_MS / 1000)) * 100,
    // The service stores the time twice a minute.
    "KiB written at rest": writtenAfter - writtenBefore,
    "KiB written for the changes": readWritten() - writtenAfter,
    "peak memory, MiB": Math.max(...service.pids.map((pid) => readResidentMebibytes(pid, "VmHWM"))),
  };
  printProgress(`  following: ${JSON.stringify(row)}`);
  return row;
}

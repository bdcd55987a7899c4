/** Measures the latency of a registration and of the long poll that it wakes, serially over keep-alive connections. */
import { KeepAliveClient } from "../keep-alive-client.ts";
import type { Report } from "../report.ts";
import { alternate, summarizeRounds } from "../rounds.ts";
import { printProgress, type Run } from "../run.ts";
import { findBaseline } from "../servers/checkout.ts";
import { findEtcdVersion, startEtcd } from "../servers/etcd.ts";
import {
  explainMissingEtcdDiscovery,
  getEtcdDiscoveryName,
  startEtcdDiscovery,
} from "../servers/etcd-discovery.ts";
import { startQuorate } from "../servers/quorate.ts";
import { makeTokenCreator, type Times, timeRegistrations } from "../time-registrations.ts";
import { MEMBERS } from "../zone.ts";

/** Clusters to register per second of `--seconds`. This is about the rate of the slowest contender. */
export const CLUSTERS_PER_SECOND = 40;

interface Contender {
  readonly name: string;
  /** Creates a token of size 3 and returns its discovery URL. */
  readonly create: () => Promise<string>;
}

export async function measureWake(run: Run): Promise<Report> {
  const missing: string[] = [];
  const quorate = await startQuorate(run, "wake-quorate");
  const contenders: Contender[] = [{ name: "quorate", create: makeTokenCreator(quorate.url) }];

  const version = findEtcdVersion();
  if (version === undefined) {
    missing.push("registration against etcd: etcd is not installed (Debian package etcd-server)");
  } else {
    const etcd = await startEtcd(run, "wake-etcd");
    const admin = new KeepAliveClient();
    let count = 0;
    const create = async (): Promise<string> => {
      const url = `${etcd.url}/v2/keys/discovery/bench-${count++}`;
      await admin.send("PUT", `${url}/_config/size`, `value=${MEMBERS}`);
      return url;
    };
    contenders.push({ name: `etcd ${version}, v2 keys`, create });
  }
  const reason = explainMissingEtcdDiscovery();
  if (reason === undefined) {
    const peer = await startEtcdDiscovery(run, "wake-etcd-discovery");
    contenders.push({ name: getEtcdDiscoveryName(), create: makeTokenCreator(peer.url) });
  } else {
    missing.push(`registration against ${reason}`);
  }
  const baseline = findBaseline(run);
  if (baseline !== undefined) {
    const { url } = await startQuorate(run, `wake-${baseline.key}`, undefined, baseline);
    contenders.push({ name: baseline.name, create: makeTokenCreator(url) });
  }

  const measure = async ({ name, create }: Contender, seconds: number): Promise<Times> => {
    const result = await timeRegistrations(seconds * CLUSTERS_PER_SECOND, create);
    printProgress(
      `  registration: ${name} ${result.put.toFixed(2)} ms, waiter ${result.woken.toFixed(2)} ms`,
    );
    return result;
  };
  for (const contender of contenders) await measure(contender, 1);
  const rounds = await alternate(contenders, run.rounds, (contender) => measure(contender, run.seconds));
  const comparison = (title: string, pick: (times: Times) => number) => ({
    title,
    unit: "ms, median",
    better: "less" as const,
    lines: contenders.map(({ name }, at) => ({
      server: name,
      sample: summarizeRounds((rounds[at] ?? []).map((times) => ({ value: pick(times) }))),
    })),
  });
  return {
    comparisons: [
      comparison("registration, PUT to its answer", ({ put }) => put),
      comparison("registration, PUT to the waiting member's answer", ({ woken }) => woken),
    ],
    missing,
  };
}

/** Measures the cost of following running clusters, beside an HAProxy that checks each member as often. */
import { setTimeout as delay } from "node:timers/promises";
import { runInParallel } from "#bench/keep-alive-client.ts";
import { checkAtLeast, checkEqual } from "#bench/load/check.ts";
import { createResolver } from "#bench/resolver.ts";
import type { Checkout } from "#bench/servers/checkout.ts";
import { type FakeCluster, FakeMembers } from "#bench/servers/fake-members.ts";
import { startHaproxy } from "#bench/servers/haproxy.ts";
import { startQuorate } from "#bench/servers/quorate.ts";
import { MEMBERS } from "#bench/zone.ts";
import { plural } from "#lib/plural.ts";
import { createPeer, listOurs } from "../contenders.ts";
import type { Group } from "../group.ts";
import { compareAtRest, type Resting } from "../measures.ts";

const CLUSTERS = 200;
/** The service promises that the records follow a change within this time. */
const INTERVAL_MS = 10_000;
const POLL_MS = 250;
const POLLS_MAX = 160;

export async function compareFollowing(group: Group): Promise<void> {
  const fakes = await FakeMembers.open();
  const rows = [...new Set([1, group.scale(CLUSTERS)])].map((clusters) => ({
    title: `following ${plural(clusters, "cluster")}`,
    contenders: [
      ...listOurs(group, (checkout) => startFollower(group, checkout, fakes, clusters)),
      createPeer("HAProxy", () => startChecker(group, fakes, clusters)),
    ],
  }));
  try {
    // The measurement is a little longer than the interval, so that every cluster gets its turn.
    await compareAtRest(group, rows, { settleMs: 2000, measureMs: INTERVAL_MS * 1.2 });
  } finally {
    fakes.close();
  }
}

/** Resolves when the client records of all clusters are published. The service cannot guess their port, so it has looked. */
async function startFollower(
  group: Group,
  checkout: Checkout,
  fakes: FakeMembers,
  count: number,
): Promise<Resting> {
  // This service may look, because its members listen on loopback.
  const service = await startQuorate(group.run, group.createName(), undefined, checkout, {
    "--follow": "private",
  });
  const clusters = await runInParallel(count, (client) => fakes.boot(client, service.url));
  const resolver = createResolver(service.dnsPort);
  let polls = 0;
  for (const { domain } of clusters) {
    const countRecords = async (): Promise<number> =>
      (await resolver.resolveSrv(`_etcd-client._tcp.${domain}`).catch(() => [])).length;
    while ((await countRecords()) < MEMBERS && polls++ < POLLS_MAX) await delay(POLL_MS);
    checkEqual(`client records of ${domain}`, await countRecords(), MEMBERS);
  }
  return { pids: service.pids, observe: () => observeRequests(clusters) };
}

async function startChecker(group: Group, fakes: FakeMembers, count: number): Promise<Resting> {
  const clusters = await Array.fromAsync({ length: count }, () => fakes.startCluster(group.createName()));
  const { pid } = await startHaproxy(group.run, group.createName(), clusters, INTERVAL_MS);
  return { pids: [pid], observe: () => observeRequests(clusters) };
}

function observeRequests(clusters: readonly FakeCluster[]): () => void {
  for (const cluster of clusters) cluster.requests = 0;
  return () => {
    for (const { requests } of clusters) checkAtLeast("requests to a cluster", requests, 1);
  };
}

/** How a proxy keeps track of its cluster over time. The peers are fake, and so is the clock. */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { type Cluster } from "#etcd-api/peers/choose-cluster.ts";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import { must } from "#lib/assert.ts";
import { createLogger } from "#lib/log/logger.ts";
import type { DialTarget } from "#net/client/dial-target.ts";
import type { ClusterSource } from "#node/bootstrap/cluster-source.ts";
import { ClusterFile, type KnownCluster } from "#node/proxy/cluster-file.ts";
import { type Endpoint, Endpoints } from "#node/proxy/endpoints.ts";
import { HealthChecks } from "#node/proxy/health.ts";
import { OwnCluster } from "#node/proxy/own-cluster.ts";
import { Peers } from "#node/proxy/peers.ts";

vi.mock("#etcd-api/peers/peer-requests.ts", () => ({ getMembers: vi.fn<typeof getMembers>() }));

const toPeerUrl = (host: number): string => `http://10.0.0.${host}:2380`;
const toClientUrl = (host: number): string => `http://10.0.0.${host}:2379`;

/** The answer of each peer URL. A URL that is missing here refuses the connection. */
const network = new Map<string, () => Promise<Cluster>>();

/** The client URLs whose health check fails at once, and those where it runs into its timeout. */
const unhealthy = new Set<string>();
const hanging = new Set<string>();

function askHealth({ url: { text } }: Endpoint): Promise<string | undefined> {
  if (hanging.has(text)) return new Promise((resolve) => setTimeout(resolve, 2000, "timeout"));
  return Promise.resolve(unhealthy.has(text) ? "no leader" : undefined);
}

function run(clusterId: bigint, hosts: readonly number[], learner?: number): void {
  const members = hosts.map((host) => ({
    id: BigInt(host),
    name: `m${host}`,
    peerUrls: [toPeerUrl(host)],
    clientUrls: [toClientUrl(host)],
    isLearner: host === learner,
  }));
  for (const host of hosts) network.set(toPeerUrl(host), () => Promise.resolve({ clusterId, members }));
}

function freeze(host: number): void {
  hanging.add(toClientUrl(host));
  closePeerPort(host);
}

function closePeerPort(host: number): void {
  network.set(
    toPeerUrl(host),
    () => new Promise((_resolve, reject) => setTimeout(reject, 3000, new Error("timeout"))),
  );
}

beforeEach(() => {
  vi.useFakeTimers();
  for (const each of [network, unhealthy, hanging]) each.clear();
  vi.mocked(getMembers).mockReset();
  vi.mocked(getMembers).mockImplementation(
    (url) => network.get(url)?.() ?? Promise.reject(new Error("refused")),
  );
});
afterEach(() => {
  vi.useRealTimers();
});

async function open(source: Partial<ClusterSource> = {}, refreshIntervalMs = 5000) {
  const lines: string[] = [];
  const logger = createLogger("info", (line) => lines.push(line));
  const file = new ClusterFile("/data/proxy");
  const saved: KnownCluster[] = [];
  vi.spyOn(file, "write").mockImplementation((known) => Promise.resolve(void saved.push(known)));
  vi.spyOn(file, "exists", "get").mockImplementation(() => saved.length > 0);
  const disconnected: string[] = [];
  const disconnect = (_reason: string, url?: DialTarget): void => void disconnected.push(url?.text ?? "all");
  const endpoints = new Endpoints({ failureWaitMs: 5000, logger, random: () => 0.999 });
  const cluster = new OwnCluster({
    known: { peerUrls: [1, 2, 3].map(toPeerUrl) },
    source: { findPeers: () => Promise.resolve({ peerUrls: [] }), ...source },
    file,
    peers: new Peers({ timeoutMs: 3000 }),
    endpoints,
    health: new HealthChecks({ endpoints, ask: askHealth, disconnect, logger }),
    disconnect,
    listeners: [],
    refreshIntervalMs,
    logger,
  });
  onTestFinished(() => cluster.close());
  await cluster.start();
  const find = (host: number) => cluster.endpoints.all.find(({ url }) => url.text === toClientUrl(host));
  return {
    cluster,
    saved,
    disconnected,
    countLines: (text: string) => lines.filter((line) => line.includes(text)).length,
    listConfirmed: () => cluster.endpoints.confirmed().map(({ url }) => Number(url.host.split(".")[3])),
    verify: (host: number) => cluster.verify(must(find(host), () => `${host} is no endpoint`)),
  };
}

test("a proxy rejects a stray member at once, and uses it again when it has rejoined", async () => {
  run(7n, [1, 2, 3]);
  const { verify, listConfirmed, saved, countLines } = await open();
  await verify(1);
  run(9n, [1]);
  await expect(verify(1)).rejects.toThrow("http://10.0.0.1:2380 is the only member of cluster 9");
  await vi.advanceTimersByTimeAsync(20_000);
  expect(listConfirmed()).toEqual([2, 3]);
  expect(saved.at(-1)).toEqual({
    clusterId: 7n,
    peerUrls: [1, 2, 3].map(toPeerUrl),
    names: new Map([1, 2, 3].map((host) => [toPeerUrl(host), `m${host}`])),
    voters: 3,
  });
  expect(countLines("not part of this proxy's cluster")).toBe(1);
  run(7n, [1, 2, 3]);
  await verify(1);
  expect(listConfirmed()).toEqual([1, 2, 3]);
});

test("checks share a request, but never one that began before them", async () => {
  run(7n, [1, 2, 3]);
  const { verify } = await open();
  await vi.advanceTimersByTimeAsync(0);
  const real = must(network.get(toPeerUrl(1)), () => "no member");
  network.set(toPeerUrl(1), () => new Promise((resolve) => setTimeout(() => resolve(real()), 100)));
  vi.mocked(getMembers).mockClear();
  const early = verify(1);
  run(9n, [1]);
  const results = Promise.allSettled([early, verify(1), verify(1), verify(1)]);
  await vi.advanceTimersByTimeAsync(100);
  expect((await results).map(({ status }) => status)).toEqual([
    "fulfilled",
    "rejected",
    "rejected",
    "rejected",
  ]);
  expect(getMembers).toHaveBeenCalledTimes(2);
});

test("a silent member delays neither the start nor the checks of the others, and loses its connections", async () => {
  run(7n, [1, 2, 3]);
  freeze(1);
  const { verify, listConfirmed, disconnected } = await open();
  await verify(2);
  expect(disconnected).toEqual([]);
  await vi.advanceTimersByTimeAsync(5000);
  expect([listConfirmed(), disconnected]).toEqual([[2, 3], [toClientUrl(1)]]);
});

test.each([[[1]], [[1, 2, 3]]])(
  "established connections stay if the peer ports of %j close",
  async (hosts) => {
    run(7n, [1, 2, 3]);
    const { disconnected, verify } = await open();
    for (const host of hosts) closePeerPort(host);
    await vi.advanceTimersByTimeAsync(60_000);
    expect(disconnected).toEqual([]);
    const result = verify(1).catch(String);
    await vi.advanceTimersByTimeAsync(6000);
    expect(await result).toContain("does not answer");
  },
);

test.each([
  ["hangs", hanging, 10_000],
  ["fails", unhealthy, 6000],
])("a proxy leaves a member whose health check %s, and says why once", async (_how, failing, afterMs) => {
  run(7n, [1, 2, 3]);
  const { listConfirmed, disconnected, countLines } = await open();
  failing.add(toClientUrl(1));
  await vi.advanceTimersByTimeAsync(afterMs);
  expect([listConfirmed(), disconnected]).toEqual([[2, 3], [toClientUrl(1)]]);
  await vi.advanceTimersByTimeAsync(60_000);
  expect([new Set(disconnected).size, countLines("unhealthy member")]).toEqual([1, 1]);
  failing.clear();
  await vi.advanceTimersByTimeAsync(10_000);
  expect(listConfirmed()).toContain(1);
});

test("a proxy stays with its member through an election, even if that member is the last to recover", async () => {
  run(7n, [1, 2, 3]);
  const { listConfirmed, disconnected } = await open();
  for (const host of [1, 2, 3]) unhealthy.add(toClientUrl(host));
  await vi.advanceTimersByTimeAsync(29_900);
  for (const host of [2, 3]) unhealthy.delete(toClientUrl(host));
  await vi.advanceTimersByTimeAsync(500);
  unhealthy.clear();
  await vi.advanceTimersByTimeAsync(30_000);
  expect([listConfirmed(), disconnected]).toEqual([[1, 2, 3], []]);
});

test.each([0, 1000, 2000, 3000, 4000, 4900])(
  "a proxy leaves a leader that hangs %i ms after a check within 8 s of a long election",
  async (afterMs) => {
    run(7n, [1, 2, 3]);
    const { disconnected } = await open();
    await vi.advanceTimersByTimeAsync(afterMs);
    hanging.add(toClientUrl(1));
    for (const host of [2, 3]) unhealthy.add(toClientUrl(host));
    await vi.advanceTimersByTimeAsync(5500);
    expect(disconnected).toEqual([]);
    unhealthy.clear();
    await vi.advanceTimersByTimeAsync(8000);
    expect([...new Set(disconnected)]).toEqual([toClientUrl(1)]);
  },
);

test("a proxy returns to one check per refresh if no member recovers", async () => {
  run(7n, [1, 2, 3]);
  await open();
  for (const host of [1, 2, 3]) unhealthy.add(toClientUrl(host));
  await vi.advanceTimersByTimeAsync(20_000);
  const ask = vi.spyOn(unhealthy, "has");
  onTestFinished(() => ask.mockRestore());
  await vi.advanceTimersByTimeAsync(50_000);
  expect(ask).toHaveBeenCalledTimes(3 * 10);
});

test("a proxy does not leave its member for a healthy one that it cannot verify", async () => {
  run(7n, [1, 2, 3]);
  const { disconnected } = await open();
  run(9n, [3]);
  for (const host of [1, 2]) unhealthy.add(toClientUrl(host));
  await vi.advanceTimersByTimeAsync(60_000);
  expect(disconnected).toEqual([]);
});

test("a proxy leaves a silent member even if no member has a working health check", async () => {
  run(7n, [1, 2, 3]);
  for (const host of [1, 2, 3]) unhealthy.add(toClientUrl(host));
  const { disconnected } = await open();
  freeze(1);
  await vi.advanceTimersByTimeAsync(15_000);
  expect([...new Set(disconnected)]).toEqual([toClientUrl(1)]);
});

test("a stray member with the proxy's ID does not win because it answers before a real one", async () => {
  run(7n, [1, 2, 3]);
  const { listConfirmed, saved } = await open();
  run(7n, [1, 7, 8]);
  const real = must(network.get(toPeerUrl(3)), () => "no member");
  network.set(toPeerUrl(3), () => new Promise((resolve) => setTimeout(() => resolve(real()), 30)));
  await vi.advanceTimersByTimeAsync(20_000);
  expect([listConfirmed(), saved.at(-1)?.peerUrls]).toEqual([[2, 3], [1, 2, 3].map(toPeerUrl)]);
});

test("a proxy follows a restore on the same addresses, and logs it", async () => {
  run(7n, [1, 2, 3]);
  const { verify, saved, disconnected, countLines } = await open();
  run(9n, [1, 2, 3]);
  await vi.advanceTimersByTimeAsync(5000);
  await verify(1);
  expect([saved.at(-1)?.clusterId, disconnected, countLines("moved to another cluster")]).toEqual([
    9n,
    ["all"],
    1,
  ]);
});

test("a proxy follows the replacement of all members, and leaves out a learner", async () => {
  run(7n, [1, 2, 3]);
  const { listConfirmed, saved, disconnected } = await open();
  run(7n, [1, 2, 3, 4], 4);
  await vi.advanceTimersByTimeAsync(5000);
  expect(listConfirmed()).toEqual([1, 2, 3]);
  network.clear();
  run(7n, [4, 5, 6]);
  await vi.advanceTimersByTimeAsync(5000);
  expect(listConfirmed()).toEqual([4, 5, 6]);
  expect(saved.at(-1)?.peerUrls).toEqual([4, 5, 6].map(toPeerUrl));
  disconnected.length = 0;
  run(7n, [5, 6]);
  freeze(4);
  await vi.advanceTimersByTimeAsync(5000);
  expect(disconnected).toEqual([toClientUrl(4)]);
});

test("a proxy without its cluster says why once, keeps its members, and asks every second", async () => {
  run(7n, [1, 2, 3]);
  const { cluster, listConfirmed, countLines } = await open({}, 30_000);
  network.clear();
  run(9n, [1]);
  await vi.advanceTimersByTimeAsync(40_000);
  expect(listConfirmed()).toEqual([]);
  expect(cluster.endpoints.available()).toHaveLength(3);
  expect(cluster.explain()).toEqual({
    problem: expect.stringMatching(/cluster 7 answers: .*only member of cluster 9/),
    advice: expect.stringContaining(
      "delete /data/proxy/cluster, and start it again as `quorate node --proxy=on",
    ),
  });
  expect(countLines("proxy is not forwarding requests")).toBe(1);
  run(7n, [1, 2, 3]);
  await vi.advanceTimersByTimeAsync(1000);
  expect([listConfirmed(), countLines("endpoints found")]).toEqual([[1, 2, 3], 2]);
});

test("a proxy asks DNS only when it has lost its cluster, and closes all connections when it moves", async () => {
  run(7n, [1, 2, 3]);
  const lookUpSrv = vi.fn<() => Promise<string[]>>().mockRejectedValueOnce(new Error("no such host"));
  lookUpSrv.mockResolvedValue([4, 5].map(toPeerUrl));
  const { cluster, listConfirmed, saved, disconnected } = await open({ lookUpSrv });
  run(9n, [4, 5]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(lookUpSrv).not.toHaveBeenCalled();
  for (const host of [1, 2, 3]) network.delete(toPeerUrl(host));
  await vi.advanceTimersByTimeAsync(5000);
  expect(cluster.explain().problem).toContain("DNS failed (no such host)");
  await vi.advanceTimersByTimeAsync(1000);
  expect([listConfirmed(), saved.at(-1)?.clusterId, disconnected.at(-1)]).toEqual([[4, 5], 9n, "all"]);
});

test("a proxy leaves a cluster that still answers as soon as a report names another", async () => {
  run(7n, [1, 2, 3]);
  let report = { clusterId: 7n, peerUrls: [toPeerUrl(1)] };
  const { cluster, listConfirmed, disconnected } = await open({ readReport: () => report });
  const [old] = cluster.endpoints.all;
  report = { clusterId: 9n, peerUrls: [toPeerUrl(4)] };
  await vi.advanceTimersByTimeAsync(5000);
  expect([cluster.endpoints.all, disconnected]).toEqual([[], ["all"]]);
  await expect(cluster.verify(must(old, () => "no endpoint"))).rejects.toThrow("moved to another cluster");
  run(9n, [4, 5]);
  await vi.advanceTimersByTimeAsync(1000);
  expect(listConfirmed()).toEqual([4, 5]);
});

test("a report outweighs the votes at a proxy's first start", async () => {
  run(9n, [1, 2]);
  run(7n, [3]);
  const { listConfirmed } = await open({ readReport: () => ({ clusterId: 7n, peerUrls: [toPeerUrl(3)] }) });
  expect(listConfirmed()).toEqual([3]);
});

test("a proxy's refresh interval may exceed the range of a timer", async () => {
  run(7n, [1, 2, 3]);
  await open({}, 2 ** 32);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(getMembers).toHaveBeenCalledTimes(3);
});

test("a proxy that is closed leaves no timer, even during a refresh", async () => {
  run(7n, [1, 2, 3]);
  const idle = await open();
  idle.cluster.close();
  const busy = await open();
  for (const host of [1, 2, 3]) freeze(host);
  await vi.advanceTimersByTimeAsync(5000);
  busy.cluster.close();
  await vi.advanceTimersByTimeAsync(3000);
  expect(vi.getTimerCount()).toBe(0);
});

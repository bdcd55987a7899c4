/** What a whole service makes of a sync. test/e2e/discovery/token-sync.test.ts runs the command against real etcd. */
import { expect, onTestFinished, test, vi } from "vitest";
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import type { SyncMember, SyncRequest, SyncView } from "#discovery-api/messages/sync.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { serveV3 } from "#test/unit/node/api/v3/support/serve.ts";
import { startService } from "../support/start-service.ts";
import { FOLLOW_LOOPBACK, foundCluster, readStatus, startFakeCluster } from "./support/fake-peers.ts";

const toClientUrl = (n: number, scheme = "http"): string => `${scheme}://10.0.0.${n}:4001`;
const toClientUrls = (...numbers: number[]): string[] => numbers.map((n) => toClientUrl(n));

function member(n: number, changes: Partial<SyncMember> = {}): SyncMember {
  const urls = { peer_urls: [`http://10.0.0.${n}:2380`], client_urls: [toClientUrl(n)] };
  return { id: `a${n}`, name: `m${n}`, ...urls, is_learner: false, ...changes };
}

function view(cluster_id: string, members: readonly SyncMember[], answering = members): SyncView {
  const answers = answering.map(({ id, client_urls: [url = ""] }) => ({ url, member_id: id }));
  return { cluster_id, members, answers };
}

const [M1, M2, M3] = [member(1), member(2), member(3)];
const FOUNDERS = [M1, M2, M3];

/** The service does not look, so nothing ever connects to these made-up members. */
async function open(kind: "open" | "dns", flags: readonly string[] = []) {
  const service = await startService([...flags, "--follow=off"]);
  const values = FOUNDERS.map(({ name, peer_urls }) => `${name}=${peer_urls[0]}`);
  const members = kind === "dns" ? values : [];
  const { url, ownerKey } = await service.admin.create({ size: 3, members, ownerKey: true });
  for (const [at, value] of kind === "open" ? values.entries() : [])
    await fetch(`${url}/a${at + 1}`, { method: "PUT", body: new URLSearchParams({ value }) });
  const owner = new DiscoveryClient(service.url, { key: ownerKey });
  const id = (await readStatus(url)).cluster_id ?? "c1";
  const sync = async (views: readonly SyncView[], more: Partial<SyncRequest> = {}) => {
    const result = await owner.sendSync(url, { views, ...more });
    return { ...result, endpoints: result.status.client_endpoints, state: result.status.observed?.state };
  };
  return { service, url, id, owner, sync };
}

test.for(["open", "dns"] as const)(
  "a member of a token of the kind %s leaves after 20 s, and not for a restart",
  async (kind) => {
    stopClock("Date");
    const { id, sync } = await open(kind);
    const all = { outcome: "seen", state: "healthy", endpoints: toClientUrls(1, 2, 3) };
    expect(await sync([view(id, FOUNDERS)])).toMatchObject(all);
    const withoutM3 = [view(id, FOUNDERS, [M1, M2])];
    const { memory } = await sync(withoutM3);
    vi.advanceTimersByTime(19_000);
    expect(await sync(withoutM3, { memory })).toMatchObject({ ...all, memory });
    expect(await sync([view(id, FOUNDERS)], { memory })).not.toHaveProperty("memory");

    const again = await sync(withoutM3);
    vi.advanceTimersByTime(20_000);
    expect(await sync(withoutM3, { memory: again.memory })).toMatchObject({
      state: "degraded",
      endpoints: toClientUrls(1, 2),
    });
    // The next run of a timer need not wait again.
    expect(await sync(withoutM3)).not.toHaveProperty("memory");
  },
);

test("without a majority, the records stay, and the token only turns silent if a sync has seen it before", async () => {
  stopClock("Date");
  const { id, sync } = await open("open");
  expect(await sync([])).toMatchObject({ outcome: "silent", state: "unobserved" });
  await sync([view(id, FOUNDERS)]);
  const { memory, state } = await sync([]);
  expect(state).toBe("healthy");
  vi.advanceTimersByTime(20_000);
  expect(await sync([], { memory })).toMatchObject({ state: "silent", endpoints: toClientUrls(1, 2, 3) });
});

test("one member that serves the sync disproves a lost majority, and the records stay", async () => {
  stopClock("Date");
  const { id, sync } = await open("open");
  await sync([view(id, FOUNDERS)]);
  const { memory } = await sync([view(id, FOUNDERS, [M1])]);
  vi.advanceTimersByTime(20_000);
  expect(await sync([view(id, FOUNDERS, [M1])], { memory })).toMatchObject({
    state: "degraded",
    endpoints: toClientUrls(1, 2, 3),
  });
});

test("a stranger that only has a member's client port leaves at once, but one at the guessed port does not count", async () => {
  const { id, sync } = await open("open");
  const strangerAt = (url: string) =>
    view("bad", [member(9, { peer_urls: ["http://10.0.0.1:7001"], client_urls: [url] })]);
  expect((await sync([view(id, FOUNDERS), strangerAt("http://10.0.0.1:2379")])).state).toBe("healthy");
  const { endpoints, memory } = await sync([view(id, FOUNDERS, [M2, M3]), strangerAt(toClientUrl(1))]);
  expect([endpoints, memory]).toEqual([toClientUrls(2, 3), undefined]);
});

test("a learner at a former voter's address is neither published nor waited for", async () => {
  const { id, sync } = await open("open");
  await sync([view(id, FOUNDERS)]);
  const result = await sync([view(id, [M1, M2, member(3, { id: "b3", is_learner: true })], [M1, M2])]);
  expect([result.state, result.endpoints, result.memory]).toEqual(["healthy", toClientUrls(1, 2), undefined]);
});

test.for([
  ["elsewhere", [member(4), member(5), member(6)]],
  ["on the same machines, under the same names", FOUNDERS],
] as const)("a cluster that was restored %s is only followed with switch_to", async ([, members]) => {
  const { id, sync } = await open("open");
  await sync([view(id, FOUNDERS)]);
  expect(await sync([view("c2", members)])).toMatchObject({
    outcome: "other-cluster",
    endpoints: toClientUrls(1, 2, 3),
    status: { cluster_id: id },
  });
  expect(await sync([view(id, FOUNDERS), view("c2", members)], { switch_to: "c2" })).toMatchObject({
    state: "healthy",
    endpoints: members.flatMap(({ client_urls }) => client_urls),
    status: { cluster_id: "c2" },
  });
});

test("a DNS token never publishes a member outside its list, even with switch_to", async () => {
  const { sync } = await open("dns");
  expect((await sync([view("c1", [...FOUNDERS, member(4)])])).endpoints).toEqual(toClientUrls(1, 2, 3));
  expect(await sync([view("c2", [member(5)])], { switch_to: "c2" })).toMatchObject({
    outcome: "silent",
    endpoints: toClientUrls(1, 2, 3),
    status: { cluster_id: "c1" },
  });
});

test("a sync turns http into https, but https into http only after token set", async () => {
  const { id, sync, owner, url } = await open("open");
  const secure = [1, 2, 3].map((n) => member(n, { client_urls: [toClientUrl(n, "https")] }));
  await sync([view(id, FOUNDERS)]);
  expect((await sync([view(id, [...secure.slice(0, 1), M2, M3])])).endpoints).toEqual(toClientUrls(2, 3));
  await sync([view(id, secure)]);
  expect((await sync([view(id, [...secure.slice(0, 1), M2, M3])])).endpoints).toEqual([
    toClientUrl(1, "https"),
  ]);
  await expect(sync([view(id, FOUNDERS)])).rejects.toThrow("token set URL --client-scheme http");
  await expect(sync([view("c2", [member(4)])], { switch_to: "c2" })).rejects.toThrow("never turns https");
  await owner.setSettings(url, { clientScheme: "http" });
  expect((await sync([view(id, FOUNDERS)])).endpoints).toEqual(toClientUrls(1, 2, 3));
});

test("a sync that sees the cluster postpones the expiry", async () => {
  stopClock("Date");
  const { id, sync } = await open("open", ["--cluster-ttl=240h"]);
  const { expires_at = "" } = (await sync([])).status;
  vi.advanceTimersByTime(48 * 3_600_000);
  expect((await sync([])).status.expires_at).toBe(expires_at);
  const after = (await sync([view(id, FOUNDERS)])).status.expires_at ?? "";
  expect(Date.parse(after) - Date.parse(expires_at)).toBeGreaterThan(47 * 3_600_000);
});

test("a sync needs a key, a complete token and a valid body", async () => {
  const { service, url } = await open("open");
  const keyless = (await service.admin.create({ size: 1, members: ["a=http://10.0.0.1:2380"] })).url;
  for (const token of [url, keyless]) {
    for (const key of [undefined, "wrong"])
      await expect(new DiscoveryClient(service.url, { key }).sendSync(token, { views: [] })).rejects.toThrow(
        /owner key/,
      );
    expect((await service.admin.sendSync(token, { views: [] })).outcome).toBe("silent");
  }
  expect((await runHere(["token", "sync", keyless])).stderr).toContain("quorate token issue-key");
  const waiting = await service.admin.create({ size: 3 });
  await expect(service.admin.sendSync(waiting.url, { views: [] })).rejects.toThrow("still waiting");
  await expect(service.admin.sendSync(url, { views: [view("xyz", FOUNDERS)] })).rejects.toThrow(
    "views.0.cluster_id",
  );
  const crowd = Array.from({ length: 33 }, (_, n) => member(n));
  await expect(service.admin.sendSync(url, { views: [view("c1", crowd)] })).rejects.toThrow(
    "views.0.members",
  );
});

test("while the service sees the cluster itself, its own look wins, and the command says so", async () => {
  const { url: server, admin, adminFlags } = await startService([FOLLOW_LOOPBACK]);
  const url = await foundCluster(server, await startFakeCluster(1));
  await expect.poll(async () => (await readStatus(url)).observed?.state).toBe("healthy");
  expect(await admin.sendSync(url, { views: [view("c2", [M1])], switch_to: "c2" })).toMatchObject({
    outcome: "overruled",
    status: { client_endpoints: ["http://127.0.0.1:1001"] },
  });
  expect(await runHere(["token", "sync", url, ...adminFlags])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("The service sees this cluster itself"),
  });
});

test("the command names --switch-cluster if only another cluster answers, and that flag then works", async () => {
  const { url: server, adminFlags } = await startService();
  const url = await foundCluster(server, await startFakeCluster(1));
  const args = ["token", "sync", url, ...adminFlags];
  expect((await runHere(args)).stderr).toContain("give a member's client URL in --endpoints");
  expect((await runHere([...args, "--switch-cluster"])).code).toBe(2);
  const store = await serveV3();
  onTestFinished(() => store.close());
  const endpoint = `http://${store.address}`;
  store.node.members = store.node.members.map((it) => ({ ...it, clientUrls: [endpoint] }));
  args.push(`--endpoints=${endpoint}`);
  expect(await runHere(args)).toMatchObject({ code: 1, stderr: expect.stringContaining("--switch-cluster") });
  expect(await runHere([...args, "--switch-cluster"])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("now stands for cluster"),
  });
});

/** Two front ends over one real etcd: what they must agree on, and what they say when the etcd is full, down or restored. */

import { Resolver } from "node:dns/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd34, etcd35 } from "#test/support/lab/binaries.ts";
import { etcdctl, READY, startMember } from "#test/support/lab/etcd.ts";
import { eventually, observe, retryUntilAccepted } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getFreePort } from "#test/support/ports.ts";
import { utf8, V3TestClient } from "#test/unit/discovery/v3/client.ts";

async function statuses({ url }: Quorate, ...paths: readonly string[]): Promise<number[]> {
  return Promise.all(paths.map(async (path) => (await fetch(new URL(path, url))).status));
}

function createResolver({ dns }: Quorate): Resolver {
  const resolver = new Resolver();
  resolver.setServers([dns]);
  return resolver;
}

async function querySerial(front: Quorate): Promise<number> {
  return (await createResolver(front).resolveSoa("discovery.internal")).serial;
}

async function compact(ctl: (...args: string[]) => Promise<string>): Promise<void> {
  const [, revision = ""] = /"revision":(\d+)/.exec(await ctl("get", "any", "-w", "json")) ?? [];
  await ctl("compact", "--physical", revision);
}

test("many networks cannot fill a small store, and a compaction frees their history", async (context) => {
  const [lab, etcd] = openLab(context, etcd34);
  const store = await startMember(lab, etcd, { name: "store", flags: ["--quota-backend-bytes=4000000"] });
  await store.program.waitForOutput(READY);
  const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [store.clientUrl], "3", ...args);
  const flags = ["--store=etcd", `--store-endpoints=${store.clientUrl}`, "--trust-proxy=127.0.0.1"];
  const front = await Quorate.start(lab, { flags });
  await front.program.waitForOutput(/has never been compacted/);
  expect(await front.curl("/metrics")).toContain('quorate_storage_bytes{of="limit"} 2000000');
  const url = await front.newToken("size=1");
  let networks = 0;
  const send = (target: string, init: RequestInit = {}): Promise<Response> =>
    fetch(target, { ...init, headers: { "x-forwarded-for": `2001:db8:${++networks}::1` } });
  const create = (): Promise<Response> => send(`${front.url}/new?size=1`);
  // A member that is registered and deleted again leaves only history.
  const churned = `${await front.newToken("size=2")}/b1`;
  const large = new URLSearchParams({ value: `b=http://[fe80::1%25${"a".repeat(8000)}]:2380` });
  let created = await create();
  for (; created.ok; created = await create()) {
    const registered = await send(churned, { method: "PUT", body: large });
    // The store is measured in the background, so a registration may be the first to find it full.
    if ((await registered.text()).includes("the registry is nearly full")) continue;
    expect(registered.status).toBe(201);
    expect((await send(churned, { method: "DELETE" })).status).toBe(200);
  }
  expect(await created.text()).toContain("the registry is nearly full");
  const body = new URLSearchParams({ value: "a=http://10.0.0.1:2380" });
  expect((await fetch(`${url}/a1`, { method: "PUT", body })).status).toBe(201);
  expect((await fetch(url, { method: "DELETE" })).status).toBe(200);
  expect(await ctl("alarm", "list")).toBe("");
  await retryUntilAccepted(/the registry is nearly full/, async () => {
    await ctl("put", "any", "");
    await compact(ctl);
    const response = await create();
    if (!response.ok) throw new Error(await response.text());
  });
});

test("front ends agree, delete expired tokens every --gc-interval, and report a store that is down or full", async (context) => {
  const [lab, etcd] = openLab(context, etcd34);
  const store = await startMember(lab, etcd, { name: "store", flags: ["--quota-backend-bytes=1000000"] });
  await store.program.waitForOutput(READY);
  const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [store.clientUrl], "3", ...args);
  const flags = ["--store=etcd", `--store-endpoints=${store.clientUrl}`];
  const dnsPort = await getFreePort();
  const [a, b] = await Promise.all([
    Quorate.start(lab, { flags: [...flags], dns: `127.0.0.1:${dnsPort}` }),
    Quorate.start(lab, { flags: [...flags, "--token-ttl=1s", "--gc-interval=1s"] }),
  ]);

  // A recreated token gets higher indexes than its predecessor had, even after the tombstone is gone.
  const custom = await b.createCustomToken("again", 1);
  await b.program.waitForOutput(/"forgotten":1/);
  await a.createCustomToken("again", 1);
  expect(JSON.parse(await b.curl(custom))).toMatchObject({ node: { createdIndex: 4 } });

  // A v3 client resumes after the revision in any header, so that must be the token's index and not etcd's revision.
  const token = new URL(await a.newToken("size=1")).pathname;
  const key = `/_etcd/registry${token}/members/a1`;
  const watch = new V3TestClient(b.url).watch();
  watch.send({ case: "createRequest", value: { key: utf8(key) } });
  expect(await watch.next()).toMatchObject({ created: true, header: { revision: 2n } });
  expect(await new V3TestClient(a.url).put(key, "a=http://10.0.0.1:2380")).toMatchObject({
    header: { revision: 3n },
  });
  expect(await watch.next()).toMatchObject({
    header: { revision: 3n },
    events: [{ kv: { modRevision: 3n } }],
  });
  await eventually(
    "the serials agree",
    async () => observe(await querySerial(a)) === observe(await querySerial(b)) || undefined,
  );

  // A slow store may already have caused a warning at the start.
  const mark = b.program.mark();
  store.program.kill("SIGSTOP");
  await b.program.waitForOutput(/etcd cluster is unreachable/, mark);
  expect(await statuses(b, token, custom, "/new", "/health", "/readyz")).toEqual([200, 503, 503, 503, 503]);
  expect((await fetch(`${b.url}/new`)).headers.get("Retry-After")).toBe("1");
  expect(await b.curl("/metrics")).toContain("quorate_store_up 0");
  store.program.kill("SIGCONT");
  await b.program.waitForOutput(/etcd cluster is reachable again/, mark);
  expect(b.program.output.slice(mark).match(/"level":"(?:warn|error)"/g)).toHaveLength(1);

  const filler = JSON.stringify({ key: "AAAA", value: "A".repeat(1_600_000) });
  await fetch(`${store.clientUrl}/v3/kv/put`, { method: "POST", body: filler });
  await eventually(
    "the store is full",
    async () => (await b.curl("/health")).includes("out of space") || undefined,
  );
  expect(await statuses(b, token, custom, "/new", "/readyz")).toEqual([200, 200, 503, 200]);
  await ctl("alarm", "disarm");
  await b.newToken();
  expect(await b.program.stop("SIGTERM")).toMatchObject({ code: 0 });
});

test("front ends start before their store, and follow it through restores", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const member = {
    name: "store",
    clientPort: await getFreePort(),
    peerPort: await getFreePort(),
    flags: ["--heartbeat-interval=20", "--election-timeout=200"],
  };
  const clientUrl = `http://127.0.0.1:${member.clientPort}`;
  const peerUrl = `http://127.0.0.1:${member.peerPort}`;
  const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [clientUrl], "3", ...args);
  const flags = ["--store=etcd", `--store-endpoints=${clientUrl}`];
  const fronts = await Promise.all([Quorate.start(lab, { flags }), Quorate.start(lab, { flags })]);
  const [a, b] = fronts;
  const waitForAllFrontEnds = (what: string, holds: (front: Quorate) => Promise<boolean>) =>
    eventually(what, async () => (await Promise.all(fronts.map(holds))).every(Boolean) || undefined);

  expect(await statuses(a, "/new", "/health", "/readyz")).toEqual([503, 503, 503]);
  let store = await startMember(lab, etcd, member);
  await waitForAllFrontEnds("the store is found", async (front) => (await front.curl("/readyz")) === "OK");
  const token = new URL(await a.newToken()).pathname;
  const snapshot = join(lab.dir, "snapshot.db");
  await ctl("snapshot", "save", snapshot);

  const restore = async (...extra: readonly string[]): Promise<void> => {
    await store.program.stop("SIGKILL");
    const dataDir = `${store.dataDir}+`;
    await ctl(
      "snapshot",
      "restore",
      snapshot,
      `--data-dir=${dataDir}`,
      "--name=store",
      `--initial-cluster=store=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      ...extra,
    );
    store = await startMember(lab, etcd, { ...member, dataDir });
  };
  const domain = await a.fetchDomain(token);
  const waitForDns = (text: string) =>
    waitForAllFrontEnds(`DNS has ${text}`, async (front) =>
      (await createResolver(front).resolveTxt(domain)).flat().includes(text),
    );

  for (const extra of [["--bump-revision=1000000", "--mark-compacted"], []]) {
    await a.curl("--fail-with-body", "-XPUT", "-dvalue=a=http://10.0.0.1:2380", `${token}/a1`);
    await waitForDns("registered=1");
    const serial = await querySerial(b);
    const poll = await fetch(`${b.url}${token}?wait=true&recursive=true&waitIndex=4`);
    const polled = poll.text().catch(() => "cut off");
    await restore(...extra);
    expect(await polled).toBe("cut off");
    await waitForAllFrontEnds("the serial rises", async (front) => (await querySerial(front)) > serial);
    await waitForDns("registered=0");
  }

  // Another cluster ID could also mean wrong endpoints, so the operator must confirm it with a restart.
  await store.program.stop("SIGKILL");
  await waitForAllFrontEnds("the store is missed", async (front) => (await front.curl("/readyz")) !== "OK");
  await restore("--initial-cluster-token=other");
  await a.program.waitForOutput(/restart to use the new cluster/);
  await a.restart("SIGTERM");
  expect(await a.status(token)).toMatchObject({ missing: 3 });
});

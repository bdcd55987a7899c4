/** The proof and the order of reports, and what a token shows afterwards. */
import { expect, test } from "vitest";
import { bearer } from "#client/http/token-service.ts";
import { clusterRecords } from "#discovery/dns/cluster-records.ts";
import { tokenSummary } from "#discovery/http/token-summary.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import type { TokenStatus } from "#wire/discovery/token-status.ts";
import {
  encodeReport,
  FOUNDER_HEADER,
  type Report,
  type ReportedMember,
  SIGNATURE_HEADER,
} from "#wire/report/report.ts";
import { newKey, publicKeyOf, signatureOf } from "#wire/report/report-key.ts";
import { connectionFrom, form, type HarnessOptions, json, openHarness, refusal } from "./harness.ts";

const [KEY, FOUNDER_KEY, OTHER_KEY] = [newKey(), newKey(), newKey()];
const [FOUNDER, NAT] = ["10.0.0.1", "198.51.100.1"];

function member(n: number, more: Partial<ReportedMember> = {}): ReportedMember {
  const host = `http://10.0.0.${n}`;
  return {
    id: `a${n}`,
    name: `m${n}`,
    peerUrls: [`${host}:2380`],
    clientUrls: [`${host}:4001`],
    isLearner: false,
    ...more,
  };
}

async function open(query = "size=1", requireOwnerKey = false, options: HarnessOptions = {}) {
  const harness = await openHarness({ ...options, access: { requireOwnerKey } });
  const { app } = harness;
  const created = await app.request(`/new?${query}`);
  const path = new URL(await created.text()).pathname;
  const status = async () => (await (await app.request(`${path}?status`)).json()) as TokenStatus;
  const sign = async (more: Partial<Report> = {}, key = KEY) => {
    const { report, cluster_id: clusterId = "c" } = await status();
    const body = encodeReport({
      challenge: report?.challenge ?? "",
      publicKey: publicKeyOf(key),
      clusterId,
      members: [member(1)],
      ...more,
    });
    return { body, signature: signatureOf(body, key) };
  };
  const send = async (
    { body, signature }: Awaited<ReturnType<typeof sign>>,
    from = FOUNDER,
    credential?: string,
  ) => {
    const headers = { [SIGNATURE_HEADER]: signature, ...bearer(credential) };
    return (await app.request(`${path}?report`, { method: "POST", body, headers }, connectionFrom(from)))
      .status;
  };
  const register = async (n: number, from = `10.0.0.${n}`, key = FOUNDER_KEY, id = `a${n}`) => {
    const [body, headers] = [
      form({ value: `m${n}=http://10.0.0.${n}:2380` }),
      { [FOUNDER_HEADER]: publicKeyOf(key) },
    ];
    return (await app.request(`${path}/${id}`, { method: "PUT", body, headers }, connectionFrom(from)))
      .status;
  };
  const resize = (size: number | string, key?: string) =>
    refusal(app.request(`${path}?resize=${size}`, { method: "POST", headers: bearer(key) }));
  return {
    ...harness,
    path,
    status,
    sign,
    send,
    register,
    resize,
    ownerKey: created.headers.get("x-quorate-owner-key") ?? "",
  };
}

test("a stranger cannot send the first report, even behind the founders' NAT or as a registered proxy", async () => {
  const { register, sign, send, logged } = await open();
  await register(1, NAT);
  await register(2, "10.0.0.2", OTHER_KEY);
  for (const from of [NAT, FOUNDER, "10.0.0.2"])
    for (const credential of [undefined, OTHER_KEY, publicKeyOf(FOUNDER_KEY)])
      expect(await send(await sign({ takeOver: true }, OTHER_KEY), from, credential)).toBe(403);
  expect(await send(await sign(), NAT, FOUNDER_KEY)).toBe(200);
  expect(logged.join()).toContain("report key accepted");
  expect(logged.join()).not.toContain(FOUNDER_KEY);
});

test("registering as a declared member does not make a stranger a founder", async () => {
  const { register, sign, send, status } = await open("size=1&member=m1=http://10.0.0.1:2380");
  expect(await register(1, NAT, OTHER_KEY, (await status()).members[0]?.id)).toBe(201);
  expect(await send(await sign({}, OTHER_KEY), NAT, OTHER_KEY)).toBe(403);
});

test("a cluster that started through DNS reports, and its declaration can no longer found another", async () => {
  const { register, sign, send, status } = await open("size=1&member=m1=http://10.0.0.1:2380");
  const id = (await status()).members[0]?.id;
  expect(await send(await sign({ members: [member(2)] }))).toBe(403);
  expect(await send(await sign())).toBe(200);
  expect(await register(1, FOUNDER, FOUNDER_KEY, id)).toBe(403);
});

test("after the first report, only the report key can sign reports", async () => {
  const { register, sign, send } = await open();
  await register(1);
  expect(await send(await sign())).toBe(200);
  expect(await send(await sign({ takeOver: true }, OTHER_KEY), FOUNDER, FOUNDER_KEY)).toBe(403);
  expect(await send(await sign({ publicKey: publicKeyOf(KEY) }, OTHER_KEY))).toBe(403);
  const signed = await sign();
  expect(await send({ ...signed, body: signed.body.replace("10.0.0.1", "10.6.6.6") })).toBe(403);
  expect(await send(signed, NAT)).toBe(200);
});

test("replayed and delayed reports do not roll the member list back, even if the clock stands still", async () => {
  const { register, sign, send, status } = await open();
  await register(1);
  await send(await sign());
  const [delayed, newer] = [await sign(), await sign({ members: [member(2)] })];
  expect((await Promise.all([send(newer), send(newer)])).toSorted((a, b) => a - b)).toEqual([200, 409]);
  expect(await send(delayed)).toBe(409);
  expect((await status()).members).toMatchObject([{ name: "m2" }]);
});

test("a restored cluster must take the token over, and needs the owner key if its key is lost", async () => {
  const { register, sign, send, ownerKey } = await open("size=1", true);
  await register(1, NAT);
  expect(await send(await sign(), NAT, ownerKey)).toBe(200);
  expect(await send(await sign({ clusterId: "2" }))).toBe(403);
  expect(await send(await sign({ clusterId: "2", takeOver: true }))).toBe(200);
  expect(await send(await sign({}, OTHER_KEY), NAT, ownerKey)).toBe(403);
  expect(await send(await sign({ takeOver: true }, OTHER_KEY), NAT, ownerKey)).toBe(200);
  expect(await send(await sign())).toBe(403);
});

test("a reported token does not expire, and a stranger cannot delete it", async () => {
  const { app, path, register, sign, send, status, clock } = await open();
  await register(1);
  await send(await sign());
  expect((await status()).report?.due).toBe(false);
  clock.now += 1000 * 86_400_000;
  expect((await status()).report?.due).toBe(true);
  const remove = async (key?: string) =>
    (await app.request(path, { method: "DELETE", headers: bearer(key) })).status;
  expect([await remove(), await remove(publicKeyOf(KEY)), await remove(KEY)]).toEqual([401, 401, 200]);
});

test("with --report-ttl, a token lives only while its cluster reports, and renewals pass every limit", async () => {
  const options = { tokenTtlMs: 1000, reportTtlMs: 60_000, registrationLimit: 2 };
  const { app, path, register, sign, send, status, clock } = await open("size=1", false, options);
  await register(1);
  for (let round = 0; round < 4; round++) {
    expect((await status()).report?.due).toBe(true);
    expect(await send(await sign())).toBe(200);
    clock.now += 30_000;
  }
  clock.now += 30_000;
  expect((await refusal(app.request(path))).cause).toContain("this token expired");
});

test.for(["size=1", "size=1&domain=example.com"])(
  "--report-ttl does not shorten the life of %s",
  async (query) => {
    const { register, sign, send, status } = await open(query, false, {
      reportTtlMs: 1,
      allowedDomains: ["example.com"],
    });
    await register(1);
    const before = await status();
    expect(await send(await sign())).toBe(200);
    expect((await status()).expires_at).toBe(before.expires_at);
  },
);

test("reports and resizes count as registrations, and a large report as several", async () => {
  const { register, sign, send, resize } = await open("size=1", false, { registrationLimit: 4 });
  await register(1);
  expect(await send(await sign({ members: Array.from({ length: 100 }, (_, n) => member(n)) }))).toBe(200);
  expect([await send(await sign()), await send(await sign())]).toEqual([200, 429]);
  for (const size of [2, 3, 4, 5]) await resize(size, KEY);
  expect((await resize(6, KEY)).status).toBe(429);
});

test("a flood of large reports is refused before they are parsed", async () => {
  const { send } = await open("size=1", false, { rateLimit: 1 });
  const flood = (length: number) =>
    Promise.all(Array.from({ length: 20 }, () => send({ body: "x".repeat(length), signature: "" })));
  expect(await flood(5000)).toContain(429);
  expect(await flood(500)).not.toContain(429);
});

test("a resize needs a key and a complete token, and does not admit more founders", async () => {
  const { app, path, register, sign, send, resize, status, ownerKey } = await open("size=2", true);
  await register(1);
  expect((await resize(5, ownerKey)).cause).toContain("only 1 of 2");
  await register(2);
  expect((await resize(5)).status).toBe(401);
  for (const size of [0, 101, "x"]) expect((await resize(size, ownerKey)).status).toBe(400);
  expect((await resize(1, ownerKey)).cause).toContain("`etcdctl member remove ID`");
  await resize(5, ownerKey);
  expect(await status()).toMatchObject({ state: "complete", size: 5, missing: 3 });
  expect((await json(app.request(`${path}/_config/size`))).node?.value).toBe("2");
  expect(await send(await sign({ size: 1.5 }))).toBe(400);
  expect(await send(await sign({ size: 1 }))).toBe(200);
});

test("a slow founder reads the founders' list until the voting members change", async () => {
  const { app, path, register, sign, send } = await open("size=2");
  await register(1);
  await register(2);
  const founders = await json(app.request(path));
  await send(
    await sign({ members: [member(2, { clientUrls: [] }), member(1), member(3, { isLearner: true })] }),
  );
  expect(await json(app.request(path))).toEqual(founders);
  await send(await sign({ members: [member(3)] }));
  expect((await json(app.request(path))).node?.nodes).toMatchObject([{ value: "m3=http://10.0.0.3:2380" }]);
  expect((await json(app.request(`${path}/_config/size`))).node?.value).toBe("1");
  expect([await register(1), await register(3), await register(4)]).toEqual([403, 403, 403]);
});

test("the page, the admin list and DNS show the members of the latest report", async () => {
  const { app, path, register, sign, send, discovery } = await open();
  await register(1);
  const members = [
    member(2, { clientUrls: ["https://10.9.0.2:443"] }),
    member(3, { clientUrls: ["http://localhost:4003"] }),
    member(4, { isLearner: true, name: "<i>" }),
  ];
  await send(await sign({ members, size: 3 }));
  const page = await (await app.request(path, { headers: { accept: "text/html" } })).text();
  expect(page).toMatch(/has 2 of 3 members[^]*Never expires[^]*m2[^]*&lt;i&gt;[^]*Learner/);
  expect(page).not.toContain(FOUNDER);
  const found = await discovery.find(path.slice(1) as Token);
  if (found.type !== "live") throw new Error("the token is gone");
  expect(tokenSummary(found.cluster)).toMatchObject({
    registered: 2,
    size: 3,
    problem: "waiting for 1 machine to join",
  });
  const records = clusterRecords(found.cluster, {
    origin: "z",
    labels: "name",
    taken: new Set(),
    clientPort: 1,
  });
  expect(Object.fromEntries(records.map(({ name, data }) => [name, data]))).toMatchObject({
    "_etcd-server._tcp.z": [{ target: "m2.z" }, { target: "m3.z" }, { target: "a4.z" }],
    "_etcd-client._tcp.z": [{ target: "m3.z", port: 4003 }],
    "_etcd-client-ssl._tcp.z": [{ target: "a2-client.z", port: 443 }],
    "a2-client.z": ["10.9.0.2"],
  });
});

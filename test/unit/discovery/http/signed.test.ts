/** The effect of each signed message on its token and on the token's status. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { assert, expect, test } from "vitest";
import { buildClusterRecords } from "#discovery/dns/cluster-records.ts";
import { summarizeToken } from "#discovery/http/token-summary.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { computeHashedLabel } from "#discovery/rules/dns/dns-label.ts";
import { toPublishedCluster } from "#discovery/rules/dns/dns-records.ts";
import { acceptMessage } from "#discovery/rules/signed/accept-message.ts";
import { checkRecipient, getChallenge } from "#discovery/rules/signed/check-recipient.ts";
import { getStoredReport } from "#discovery/rules/signed/stored-messages.ts";
import { toBearerHeader } from "#discovery-api/client/http/token-service.ts";
import { CLOCK_SKEW_MAX_MS } from "#discovery-api/messages/protocol.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import type { Envelope, SignedState } from "#discovery-api/signed/messages.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { signFor, signWith } from "#test/support/sign-for-service.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { requireSigned, rules } from "../support/make.ts";
import {
  DAY_MS,
  descriptor,
  member,
  registration,
  report,
  signWithForeignKey,
} from "../support/signed-messages.ts";
import { fakeConnection, type HarnessOptions, openHarness } from "./harness.ts";

const LONG_AGO_MS = CLOCK_SKEW_MAX_MS + 1;
const TEAM = "t".repeat(16);
const ADMIN = "a".repeat(16);

function keyFiles() {
  const folder = createTemporaryFolder();
  const files = { newKeyFile: join(folder, "new"), adminKeyFile: join(folder, "admin") };
  writeFileSync(files.newKeyFile, `team ${TEAM}`);
  writeFileSync(files.adminKeyFile, `ops ${ADMIN}`);
  return files;
}

async function open(options: HarnessOptions = {}) {
  const harness = await openHarness(options);
  const { app } = harness;
  const key = new TokenKey();
  const path = `/${key.token}`;
  const readResponse = async (response: Response) => ({
    status: response.status,
    ...((await response.json()) as Partial<SignedState> & { cause?: string }),
  });
  const sign = (message: Unsigned, signer = key) =>
    signFor(harness.discovery, signer, message, harness.services.urls.publicUrl);
  const post = async (
    message: Unsigned | Envelope,
    { to = key, from = "10.0.0.1", credential = "" } = {},
  ) => {
    const body = JSON.stringify("signature" in message ? message : await sign(message, to));
    const request = { method: "POST", body, headers: toBearerHeader(credential || undefined) };
    return readResponse(await app.request(`/${to.token}?signed`, request, fakeConnection(from)));
  };
  const send = async (...request: Parameters<typeof post>) => (await post(...request)).status;
  const read = async () => readResponse(await app.request(`${path}?signed`));
  const status = async () => (await (await app.request(`${path}?status`)).json()) as TokenStatus;
  return { ...harness, key, path, sign, post, send, read, status, now: harness.clock.now };
}

test("a signed token keeps its descriptor and its first registrations exactly as they were signed", async () => {
  const { sign, post, send, read, status, now } = await open();
  expect([(await read()).status, await send(registration(now, 1))]).toEqual([404, 404]);
  const first = await sign(descriptor(now, { size: 2, label: "prod", clientPort: 4001 }));
  const empty = { status: 200, descriptor: first, registrations: [] };
  expect(await Promise.all([post(first), post(first)])).toEqual([empty, empty]);
  const all = await Promise.all([1, 2, 3].map((n) => sign(registration(now, n))));
  for (const each of all) expect(await send(each)).toBe(200);
  expect(await post(descriptor(now + 1, { size: 5 }))).toEqual({ ...empty, registrations: all.slice(0, 2) });
  expect(await read()).toEqual({ ...empty, registrations: all.slice(0, 2) });
  expect(await status()).toMatchObject({
    state: "complete",
    label: "prod",
    client_port: 4001,
    registered: 2,
    signed: { found_until: new Date(now + DAY_MS).toISOString() },
  });
});

test("a newer registration replaces that of the same member, until the token is complete", async () => {
  const { sign, post, send, now } = await open();
  await send(descriptor(now, { size: 2 }));
  const old = await sign(registration(now, 1));
  const newer = await sign(registration(now + 1, 1));
  await send(old);
  expect((await post(newer)).registrations).toEqual([newer]);
  expect((await post(old)).registrations).toEqual([newer]);
  await send(registration(now, 2));
  expect((await post(registration(now + 2, 1))).registrations?.[0]).toEqual(newer);
});

test("a conflicting signed registration is rejected, and listed in the status", async () => {
  const { post, send, status, now } = await open();
  await send(descriptor(now));
  await send(registration(now, 1));
  expect(await post(registration(now, 2, { name: "m1" }))).toMatchObject({ status: 400 });
  expect(await post(registration(now, 2, { name: "other", peerUrls: member(1).peerUrls }))).toMatchObject({
    status: 403,
  });
  expect(await send(registration(now, 3, { peerUrls: ["http://224.0.0.1:2380"] }))).toBe(400);
  expect((await status()).refusals.map(({ name }) => name)).toEqual(["m1", "other", "m3"]);
});

test("a registration needs a current time and an open founding window", async () => {
  const { post, send, read, clock, now } = await open();
  await send(descriptor(now));
  for (const time of [now - LONG_AGO_MS, now + LONG_AGO_MS])
    expect((await post(registration(time, 1))).cause).toContain("correct the wrong clock");
  clock.now += DAY_MS + 1;
  expect((await post(registration(clock.now, 1))).cause).toContain("the founding window ended at");
  expect((await read()).registrations).toEqual([]);
});

test.for([
  ["inside its window", -DAY_MS, 0, 200],
  ["after its window", -DAY_MS, -1, 403],
  ["from the future", LONG_AGO_MS, DAY_MS, 400],
  ["from a clock that is a little ahead", CLOCK_SKEW_MAX_MS, DAY_MS, 200],
  ["without a window and with a current time", -CLOCK_SKEW_MAX_MS, undefined, 200],
  ["without a window and with an old time", -LONG_AGO_MS, undefined, 400],
] as const)(
  "a descriptor %s creates a token only if it is still valid",
  async ([, time, until, expected]) => {
    const { send, now } = await open();
    expect(await send(descriptor(now + time, { foundUntil: until === undefined ? 0 : now + until }))).toBe(
      expected,
    );
  },
);

test("a message without a recipient is rejected, and changes nothing", async () => {
  const { key, post, send, read, now } = await open();
  const expectRejected = async (message: Unsigned): Promise<void> => {
    const before = await read();
    const { status, cause } = await post(key.sign(message));
    expect([status, cause]).toEqual([400, expect.stringContaining("names no recipient")]);
    expect(await read()).toEqual(before);
  };
  for (const message of [descriptor(now), report(now, 1)]) await expectRejected(message);
  await send(descriptor(now));
  for (const message of [registration(now, 1), report(now, 1), { purpose: "deletion", time: now } as const])
    await expectRejected(message);
});

test("a token whose stored messages have no recipient is still read, reported to and deleted", () => {
  const key = new TokenKey();
  const from = "10.0.0.1";
  const toRequest = (envelope: Envelope) => ({
    ...verifyMessage(key.token, envelope),
    from,
    creator: () => ({ from }),
  });
  const envelope = key.sign(report(1e12, 1));
  const { state } = acceptMessage(rules(), undefined, toRequest(envelope), {
    now: 1e12,
    systemNow: 1e12,
    nextIndex: 2,
  });
  assert(state?.kind === "signed");
  expect(getStoredReport(state)).toMatchObject({ sequence: 1 });
  for (const message of [report(1e12, 2), { purpose: "deletion", time: 1e12 } as const])
    expect(() => checkRecipient(state, toRequest(signWith(key, message, getChallenge(state))))).not.toThrow();
});

test("forged, foreign and malformed messages create nothing", async () => {
  const { app, key, path, send, read, now } = await open();
  const own = key.sign(descriptor(now));
  const other = new TokenKey().sign(descriptor(now));
  for (const forged of [
    other,
    { ...other, key: own.key },
    { ...own, message: own.message.replace(":3", ":1") },
  ])
    expect(await send(forged)).toBe(403);
  for (const bad of [{ size: 0 }, { size: 101 }, { label: "a b" }])
    expect(await send(descriptor(now, bad))).toBe(400);
  expect((await app.request(`${path}?signed`, { method: "POST", body: "[" })).status).toBe(400);
  expect(await send({ purpose: "deletion", time: now })).toBe(404);
  expect((await read()).cause).toContain("no such token");
});

test("an attacker cannot delete a token by posting to the URL of a token of their own", async () => {
  const { app, key, send, read, now } = await open();
  await send(descriptor(now));
  const { ownToken, envelope } = signWithForeignKey(key.token, { purpose: "deletion", time: now });
  const response = await app.request(`/${ownToken}?signed`, {
    method: "POST",
    body: JSON.stringify(envelope),
  });
  expect([response.status, (await read()).status]).toEqual([403, 200]);
});

test("replayed and delayed reports do not roll the member list back, even with a later time", async () => {
  const { send, status, now } = await open();
  await send(descriptor(now));
  const newer = report(now - CLOCK_SKEW_MAX_MS, 3, { members: [member(2)] });
  expect((await Promise.all([send(newer), send(newer)])).toSorted((a, b) => a - b)).toEqual([200, 409]);
  expect(await send(report(now, 2))).toBe(409);
  expect(await status()).toMatchObject({ state: "complete", members: [{ name: "m2" }] });
  expect((await status()).summary).toMatch(/^the cluster last reported 1 of \d members?$/);
  expect(await send(report(now, 1, { generation: 2, clusterId: "c2" }))).toBe(200);
  expect(await send(report(now, 4))).toBe(409);
  expect(await status()).toMatchObject({ cluster_id: "c2", signed: { generation: 2, sequence: 1 } });
});

test("a current report creates a lost token with its settings, and no descriptor reopens it", async () => {
  const { sign, post, send, status, now } = await open({ allowedDomains: ["example.com"] });
  expect(await send(report(now - LONG_AGO_MS, 7))).toBe(400);
  const last = await sign(report(now, 7, { label: "prod", domain: "example.com", size: 5 }));
  for (const message of [last, descriptor(now), registration(now, 2)])
    expect(await post(message)).toEqual({ status: 200, registrations: [], report: last });
  expect(await status()).toMatchObject({ label: "prod", domain: "example.com", size: 5, missing: 4 });
});

test("if several tokens claim a domain at once, only one gets it", async () => {
  const { app, send, now } = await open({ allowedDomains: ["example.com"] });
  const a = new TokenKey();
  const b = new TokenKey();
  const claimDomain = (to: TokenKey) => send(descriptor(now, { domain: "example.com" }), { to });
  const answers = await Promise.all([claimDomain(a), claimDomain(a), claimDomain(b), claimDomain(b)]);
  expect(["200,200,403,403", "403,403,200,200"]).toContain(answers.join());
  expect((await app.request("/new?domain=example.com")).status).toBe(409);
  await send({ purpose: "deletion", time: now }, { to: answers[0] === 200 ? a : b });
  expect(await claimDomain(answers[0] === 200 ? b : a)).toBe(200);
});

test("a token claims the domain in its report once that is free, with a current descriptor and a creation key", async () => {
  const { send, status, now } = await open({ access: keyFiles(), allowedDomains: ["example.com"] });
  const domain = "example.com";
  const owner = { to: new TokenKey(), credential: TEAM };
  const claim = (time = now, name = domain) => send(descriptor(time, { domain: name }), { credential: TEAM });
  await send(descriptor(now, { domain }), owner);
  await send(descriptor(now), { credential: TEAM });
  expect([await send(report(now, 1, { domain })), await claim()]).toEqual([200, 403]);
  await send({ purpose: "deletion", time: now }, owner);
  await claim(now, "other.example.com");
  expect([await claim(now - LONG_AGO_MS), await send(descriptor(now, { domain })), await claim()]).toEqual([
    400, 401, 200,
  ]);
  expect(await status()).toMatchObject({ domain });
  expect(await send(descriptor(now, { domain }), { ...owner, to: new TokenKey() })).toBe(403);
});

test("a deleted token comes back only through a descriptor that is newer than the deletion", async () => {
  const { sign, post, send, read, clock, now } = await open({ tokenTtlMs: 1000 });
  const first = descriptor(now + 60_000);
  const deletion = { purpose: "deletion", time: now + 60_000 } as const;
  await send(first);
  expect(await send({ ...deletion, time: now + LONG_AGO_MS })).toBe(400);
  const signedDeletion = await sign(deletion);
  expect(await post(signedDeletion)).toEqual({ status: 200, registrations: [] });
  clock.now += 120_000;
  for (const message of [first, report(clock.now, 1), registration(clock.now, 1)])
    expect(await send(message)).toBe(410);
  expect((await read()).cause).toContain("quorate adopt");
  expect(await send(descriptor(clock.now, { foundUntil: 0 }))).toBe(200);
  expect((await post(registration(clock.now, 1))).cause).toContain("no founding window");
  expect([await send(signedDeletion), await send(report(clock.now, 1))]).toEqual([409, 200]);
});

test("a report from before a deletion cannot move the adopted token back to its former cluster", async () => {
  const { sign, send, clock, now } = await open();
  await send(descriptor(now));
  const former = await sign(report(now, 50));
  for (const message of [former, { purpose: "deletion", time: now } as const]) await send(message);
  await send(descriptor(++clock.now, { foundUntil: 0 }));
  expect([await send(report(clock.now, 1, { clusterId: "c2" })), await send(former)]).toEqual([200, 409]);
});

test("a deleted token's descriptor cannot be replayed, even if its window is longer than --token-ttl", async () => {
  const { send, clock, now } = await open({ tokenTtlMs: 1000 });
  await send(descriptor(now));
  await send({ purpose: "deletion", time: now });
  clock.now += DAY_MS;
  expect(await send(descriptor(now))).toBe(410);
  clock.now += 1;
  expect(await send(descriptor(now))).toBe(403);
});

test("with --cluster-ttl, a token lives only while its cluster reports", async () => {
  const { send, read, clock, now } = await open({
    tokenTtlMs: 1000,
    clusterTtlMs: 60_000,
  });
  await send(descriptor(now));
  for (const sequence of [1, 2, 3, 4]) {
    expect(await send(report(clock.now, sequence))).toBe(200);
    expect((await read()).reportDue).toBeUndefined();
    clock.now += 30_000;
    expect((await read()).reportDue).toBe(true);
  }
  clock.now += 30_000;
  expect(await read()).toMatchObject({ status: 404, cause: expect.stringContaining("this token expired") });
  expect(await send(report(clock.now, 5), { from: "10.0.0.2" })).toBe(200);
  expect((await read()).descriptor).toBeUndefined();
});

test("without --cluster-ttl, a reported token does not expire", async () => {
  const { send, read, clock, now } = await open();
  await send(descriptor(now));
  await send(report(now, 1));
  clock.now += 1000 * DAY_MS;
  expect((await read()).status).toBe(200);
});

test.for([{}, { domain: "example.com" }])(
  "--cluster-ttl does not shorten the lifetime of a token with %j",
  async (more) => {
    const { send, status, now } = await open({ clusterTtlMs: 1, allowedDomains: ["example.com"] });
    await send(descriptor(now, more));
    const before = await status();
    expect(await send(report(now, 1))).toBe(200);
    expect((await status()).expires_at).toBe(before.expires_at);
  },
);

test("a report may have two members more than --max-size", async () => {
  const { send, now } = await open({ maxSize: 3 });
  const reportWithMembers = (length: number) =>
    report(now, 1, { members: Array.from({ length }, (_, n) => member(n)) });
  expect([await send(reportWithMembers(6)), await send(reportWithMembers(5))]).toEqual([400, 200]);
});

test("--rate-limit counts only the messages that create a token, so a neighbour cannot block reports", async () => {
  const { send, now } = await open({ rateLimit: 1 });
  expect([await send(descriptor(now)), await send(descriptor(now), { to: new TokenKey() })]).toEqual([
    200, 429,
  ]);
  expect([await send(registration(now, 1)), await send(report(now, 1))]).toEqual([200, 200]);
});

test("a report resizes within --max-size, and needs URLs that DNS can use", async () => {
  const { send, status, logged, now } = await open({ maxSize: 5 });
  await send(descriptor(now));
  expect(await send(report(now, 1, { size: 6 }))).toBe(400);
  for (const urls of [{ peerUrls: ["http://a..b:1"] }, { clientUrls: ["http://a:0"] }])
    expect(await send(report(now, 1, { members: [member(1, urls)] }))).toBe(400);
  expect(await send(report(now, 1, { size: 5 }))).toBe(200);
  expect(await status()).toMatchObject({ size: 5, missing: 4, initial_cluster: "m1=http://10.0.0.1:2380" });
  expect(logged.join()).toMatch(
    /token created.*report refused.*cluster accepted.*members reported.*token resized/s,
  );
});

test("a registration that an attacker replays is not recorded as a refusal", async () => {
  const { send, status, clock, now } = await open();
  await send(descriptor(now));
  await send(registration(now, 1));
  clock.now += LONG_AGO_MS;
  expect(await send(registration(now, 1), { from: "198.51.100.1" })).toBe(200);
  expect((await status()).refusals).toEqual([]);
});

test("with --new-key, only a message that creates the token needs the key, and no owner key is issued", async () => {
  const { app, key, path, send, discovery, now } = await open({
    access: { ...keyFiles(), requireOwnerKey: true },
  });
  expect([await send(descriptor(now)), await send(report(now, 1))]).toEqual([401, 401]);
  expect(await send(descriptor(now), { credential: TEAM })).toBe(200);
  for (const message of [descriptor(now), registration(now, 1), report(now, 1)])
    expect(await send(message)).toBe(200);
  expect(await discovery.tokens.find(key.token as Token)).toMatchObject({ cluster: { createdBy: "team" } });
  expect((await app.request(path, { method: "DELETE", headers: toBearerHeader(TEAM) })).status).toBe(401);
  expect(await send({ purpose: "deletion", time: now })).toBe(200);
});

test("an admin key shows, extends and deletes a signed token, and a replay does not undo the deletion", async () => {
  const { app, path, send, now } = await open({ access: { adminKeyFile: keyFiles().adminKeyFile } });
  const admin = (method: string, query = "") =>
    app.request(`/admin/tokens${path}${query}`, { method, headers: toBearerHeader(ADMIN) });
  await send(descriptor(now + 60_000));
  expect(await (await admin("PATCH", "?extend=24h")).json()).toMatchObject({
    url: `http://localhost${path}`,
    expires_at: new Date(now + 8 * DAY_MS).toISOString(),
    signed: { found_until: expect.any(String) },
  });
  expect((await admin("DELETE")).status).toBe(200);
  expect([await send(descriptor(now + 60_000)), await send(report(now, 1))]).toEqual([410, 410]);
});

test("a signed message takes the name of a custom token from before signed tokens", async () => {
  const { key, send, read, discovery, now } = await open();
  await discovery.createCustom(key.token as Token, { size: 1 });
  expect([(await read()).status, await send(descriptor(now)), (await read()).status]).toEqual([
    404, 200, 200,
  ]);
});

test("the page of a signed token offers only quorate's commands, at every stage", async () => {
  const { app, path, send, clock } = await open({ publicUrl: "https://discovery.example.com" });
  const page = async () =>
    (await (await app.request(path, { headers: { accept: "text/html" } })).text()).replaceAll("&quot;", '"');
  expect(await page()).toContain("quorate adopt");
  // Pages use the real clock.
  const now = Date.now();
  clock.now = now;
  for (const message of [descriptor(now), registration(now, 1), report(now, 1)]) {
    expect(await send(message)).toBe(200);
    expect(await page()).toContain(
      "<code>QUORATE_JOIN_URL=quorate://SECRET@discovery.example.com quorate join</code>",
    );
    expect(await page()).not.toMatch(
      /(?<!-- )(?:etcd|quorate node) --|--discovery(?:-| [^"])|-X DELETE|\/new/,
    );
  }
});

test("a signed token waits for its founders, is forming until they report, and says that they use plain text", async () => {
  const { app, path, send, status, clock } = await open();
  const page = async () => (await app.request(path, { headers: { accept: "text/html" } })).text();
  clock.now = Date.now();
  await send(descriptor(clock.now, { size: 1 }));
  expect(await page()).toMatch(/Waiting for founders[^]*mutual TLS/);
  expect((await status()).summary).toBe("waiting for founders: 0 of 1 member registered");
  await send(registration(clock.now, 1));
  expect(await page()).toMatch(/The cluster is forming[^]*peer traffic is <b>unencrypted/);
  expect((await status()).health).toBe("forming");
});

test("a signed token does not claim to wait for founders after its founding window", async () => {
  const { send, status, clock } = await open();
  await send(descriptor(clock.now, { foundUntil: clock.now + 1000 }));
  clock.now += 1001;
  expect((await status()).summary).toBe("the founding window has ended with 0 of 3 members registered");
});

test("a signed token's DNS name finds it again after a deletion and an adoption", async () => {
  const { key, send, discovery, clock, now } = await open();
  const find = async () => {
    const cluster = await discovery.tokens.findByLabel(computeHashedLabel(key.token) ?? "");
    return cluster && requireSigned(cluster).size;
  };
  await send(descriptor(now));
  expect([await find(), await discovery.tokens.findByLabel(key.token)]).toEqual([3, undefined]);
  await send({ purpose: "deletion", time: now });
  expect(await find()).toBeUndefined();
  await send(descriptor(++clock.now, { size: 5, foundUntil: 0 }));
  expect(await find()).toBe(5);
});

test("the page, the admin list and DNS show the members of the latest report", async () => {
  const { app, key, path, send, discovery, now } = await open();
  await send(descriptor(now, { size: 1 }));
  await send(registration(now, 1));
  const members = [
    member(2, { clientUrls: ["https://10.9.0.2:443"] }),
    member(3, { clientUrls: ["http://localhost:4003"] }),
    member(4, { isLearner: true, name: "<i>" }),
  ];
  await send(report(now, 1, { members }));
  const page = await (await app.request(path, { headers: { accept: "text/html" } })).text();
  expect(page).toMatch(/2 of 3 members[^]*&lt;i&gt;[^]*Learner[^]*m2[^]*never expire</);
  expect(page).not.toContain("10.0.0.1:");
  const found = await discovery.tokens.find(key.token as Token);
  if (found.type !== "live") throw new Error("the token is gone");
  expect(summarizeToken(found.cluster, discovery.systemNow())).toMatchObject({
    registered: 2,
    size: 3,
    problem: "no member has reported the cluster's health",
  });
  const records = buildClusterRecords(toPublishedCluster(found.cluster), {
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

test("a founder's nonce moves its registration, and no replay brings an earlier one back", async () => {
  const { sign, send, read, status, now } = await open();
  await send(descriptor(now));
  const firstDisk = registration(now, 1);
  const disk = { nonce: "d".repeat(32), replaces: [firstDisk.nonce] };
  const earlier = [firstDisk, registration(now + 1, 1, disk)];
  const kept = [await sign(registration(now, 2)), await sign(registration(now + 2, 4, disk))];
  for (const each of [...earlier, ...kept, ...earlier]) expect(await send(each)).toBe(200);
  expect(await status()).toMatchObject({ members: [{ name: "m2" }, { name: "m4" }], refusals: [] });

  expect(await send(registration(now + 3, 5, { ...disk, name: "m2" }))).toBe(400);
  expect((await read()).registrations).toEqual(kept);
});

test("a founder can change its name, but not once the token is complete", async () => {
  const { send, status, now } = await open();
  await send(descriptor(now, { size: 2 }));
  await send(registration(now, 1));
  await send(registration(now + 1, 1, { name: "renamed" }));
  await send(registration(now, 2));
  await send(registration(now + 2, 1, { name: "late" }));
  expect(await status()).toMatchObject({ state: "complete", members: [{ name: "renamed" }, { name: "m2" }] });
});

test("if two founders with different protection register at once, only one is accepted", async () => {
  const { send, now } = await open();
  await send(descriptor(now, { size: 2 }));
  const statuses = await Promise.all([
    send(registration(now, 1, { protection: { peer: "derived", client: "plain" } })),
    send(registration(now, 2, { protection: { peer: "derived", client: "derived" } })),
  ]);
  expect(statuses.toSorted((a, b) => a - b)).toEqual([200, 400]);
});

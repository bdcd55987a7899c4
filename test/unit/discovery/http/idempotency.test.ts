/** `/new` with an `Idempotency-Key` creates one token, and never returns the URL of an expired or deleted token. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { toBearerHeader } from "#discovery-api/client/http/token-service.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { type HarnessOptions, openHarness } from "./harness.ts";

const KEY = "8e0f5a1c-77b2-4c0e-9d35-0b6f1e2a4c98";

async function open(options: HarnessOptions = {}) {
  const harness = await openHarness(options);
  const create = async (query = "", key = KEY, accessKey?: string) => {
    const response = await harness.app.request(`/new?${query}`, {
      headers: { "Idempotency-Key": key, ...toBearerHeader(accessKey) },
    });
    const { status, headers } = response;
    const replayed = headers.get("idempotent-replayed");
    const ownerKey = headers.get("x-quorate-owner-key");
    return { status, text: await response.text(), replayed, ownerKey };
  };
  return { ...harness, create };
}

test("a repeated request gets the same token, also with a quoted key or an explicit default", async () => {
  const { create, logged } = await open();
  const first = await create();
  expect(first).toMatchObject({ status: 200, replayed: "false" });
  expect(await create("size=3&label=", `"${KEY}"`)).toEqual({ ...first, replayed: "true" });
  expect((await create("", `${KEY}0`)).text).not.toBe(first.text);
  expect(logged.filter((line) => line.includes("token created"))).toHaveLength(2);
});

test.each(["", "domain=a.example.com"])("concurrent requests for /new?%s create one token", async (query) => {
  const { create, logged } = await open({ allowedDomains: ["example.com"] });
  const answers = await Promise.all(Array.from({ length: 20 }, () => create(query)));
  expect(new Set(answers.map(({ status, text }) => `${status} ${text}`)).size).toBe(1);
  expect(answers.filter(({ replayed }) => replayed === "false")).toHaveLength(1);
  expect(logged.join("")).not.toContain("token refused");
});

test.each([
  "size=5",
  "label=a",
  "domain=a.example.com",
  "client-port=1",
  "srv-name=a",
  "member=a=http://a:1&member=b=http://b:1&member=c=http://c:1",
])("the same key with %s gets 422", async (query) => {
  const { create } = await open({ allowedDomains: ["example.com"] });
  await create();
  expect(await create(query)).toMatchObject({
    status: 422,
    text: expect.stringContaining("other parameters"),
  });
});

// quorate 0.6.0 computed these values. Never update them, because stored tokens depend on them.
test.each([
  ["", "c9f2fe390c815ebf"],
  ["size=&label=&client-port=&client-scheme=&srv-name=", "c9f2fe390c815ebf"],
  ["size=5&label=Blue&client-port=04001", "d427260a00934426"],
  ["domain=Infra.Example.COM.&srv-name=Main", "5e2ebb6b4d473704"],
  ["domain=infra.example.com&srv-name=main", "a8d006b335fc2585"],
  ["member=b=http://10.0.0.2:2380&member=A=http://10.0.0.1:2380", "be1a2ef70ad255a1"],
])("/new?%s has the same hashes and owner key as in version 0.6", async (query, parametersHash) => {
  const { create, discovery } = await open({
    allowedDomains: ["example.com"],
    access: { requireOwnerKey: true },
  });
  expect((await create(query)).ownerKey).toBe("fc5f468a64a9d78a73e7be91d4d0f5b8ea6431a7bf2371c1");
  expect((await discovery.tokens.list({ limit: 1 })).clusters).toMatchObject([
    {
      idempotencyHash: "205bb95e9f7606617e10d10a52989a1d",
      ownerKeyHash: "286cc9baf332c648cd512298ecd47be9131ac8e46d883b968acb1dbf09b17c1d",
      parametersHash,
    },
  ]);
});

test.each(["", "s".repeat(31), "s".repeat(256), `${KEY}, ${KEY}`])("the key %j gets 400", async (key) => {
  const { create } = await open();
  const { status, text } = await create("", key);
  expect([status, text]).toEqual([
    400,
    expect.stringContaining(`has ${key.length} characters; expected a secret`),
  ]);
});

test("a rejected request does not use up its key", async () => {
  const { create } = await open();
  expect((await create("size=0")).status).toBe(400);
  expect(await create()).toMatchObject({ status: 200, replayed: "false" });
});

test.each(["expired", "was deleted"])("a key whose token %s gets 410", async (end) => {
  const { create, app, clock } = await open({ tokenTtlMs: 1000 });
  const { text: url } = await create();
  if (end === "expired") clock.now += 1000;
  else await app.request(url, { method: "DELETE" });
  expect(await create()).toMatchObject({ status: 410, text: expect.stringContaining(`${end} at 2026-`) });
});

test("each name in --new-key has its own idempotency keys, which survive a change of the access key", async () => {
  const newKeyFile = join(createTemporaryFolder(), "keys");
  const old = "a".repeat(16);
  const rotated = "b".repeat(16);
  const other = "c".repeat(16);
  writeFileSync(newKeyFile, `team ${old}\nteam ${rotated}\nother ${other}`);
  const { create } = await open({ access: { newKeyFile } });
  const { text } = await create("", KEY, old);
  expect((await create()).status).toBe(401);
  expect(await create("", KEY, rotated)).toMatchObject({ text });
  expect(await create("", KEY, other)).toMatchObject({ status: 200, replayed: "false" });
});

test("a repeated request returns the owner key again, and neither key is stored or logged", async () => {
  const { create, app, discovery, logged } = await open({ access: { requireOwnerKey: true } });
  const { text: url, ownerKey } = await create();
  expect(ownerKey).toMatch(/^[0-9a-f]{48}$/);
  expect((await create()).ownerKey).toBe(ownerKey);
  await create("size=5");
  const kept = JSON.stringify([await discovery.tokens.list({ limit: 1 }), logged]);
  for (const secret of [KEY, ownerKey]) expect(kept).not.toContain(secret);
  expect((await app.request(url, { method: "DELETE", headers: toBearerHeader(ownerKey ?? "") })).status).toBe(
    200,
  );
});

test.each([
  "a".repeat(32),
  "password".repeat(4),
  "0123456789abcdef".repeat(2),
  "abcdefghijklmnopqrstuvwxyz012345",
  "00000000-0000-4000-8000-000000000001",
  "11111111-2222-3333-4444-555555555555",
  "my-production-etcd-cluster-eu-west1-2026",
])("the guessable key %s gets 400", async (key) => {
  const { create } = await open();
  expect(await create("", key)).toMatchObject({
    status: 400,
    text: expect.stringContaining("is not random"),
  });
});

/** The operator brings back a token that was deleted by its URL. */
import { expect, test, vi } from "vitest";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import { computeFootprint } from "#discovery/rules/footprint.ts";
import { DeletedTokens } from "#discovery/service/deleted-tokens.ts";
import { must } from "#lib/assert.ts";
import { hasConvertedFields } from "#migrations/old-record.ts";
import { type HarnessOptions, openHarness, readRejection } from "../http/harness.ts";
import { ADMIN_KEY, writeSecretFile } from "../support/start-service.ts";

const DAY_MS = 24 * 3_600_000;
const M1 = "m1=http://10.0.0.1:2380";
const headers = { authorization: `Bearer ${ADMIN_KEY}` };

async function open(options: HarnessOptions = {}) {
  const access = { adminKeyFile: writeSecretFile(`ops ${ADMIN_KEY}`), ...options.access };
  const harness = await openHarness({
    trustsClients: true,
    allowedDomains: ["example.com"],
    ...options,
    access,
  });
  const { app, put, createToken, discovery } = harness;
  const toToken = (path: string): Token => path.replace(/^\/(v2\/keys\/)?/, "") as Token;
  return {
    ...harness,
    complete: async (query = ""): Promise<string> => {
      const path = await createToken(`?size=1&${query}`);
      expect((await put(`${path}/a1`, M1)).status).toBe(201);
      return path;
    },
    find: (path: string) => discovery.tokens.find(toToken(path)),
    remove: async (path: string): Promise<void> => {
      expect((await app.request(path, { method: "DELETE", headers })).status).toBe(200);
    },
    restore: async (path: string): Promise<Response> => {
      return app.request(`/admin/tokens/${encodeURIComponent(toToken(path))}`, { method: "PUT", headers });
    },
  };
}

test("an open, a custom and a DNS token come back whole, with a higher index", async () => {
  const { app, put, complete, find, remove, restore, registry } = await open({
    access: { requireOwnerKey: true },
  });
  const createOnce = async (): Promise<string> => {
    const key = { "idempotency-key": "0f8e1c7a5b3d4e2f9a6c8b1d7e5f3a20" };
    return new URL(await (await app.request(`/new?member=${M1}`, { headers: key })).text()).pathname;
  };
  await put("/v2/keys/team/a/_config/size", "1");
  await put("/v2/keys/team/a/a1", M1);
  const paths = [await complete("label=prod&domain=a.example.com"), "/v2/keys/team/a", await createOnce()];
  for (const path of paths) {
    const before = await find(path);
    await remove(path);
    const gone = await find(path);
    expect((await readRejection(app.request(path))).cause).toContain("`quorate token restore URL`");
    const response = await restore(path);
    expect([response.status, response.headers.get("x-quorate-owner-key")]).toEqual([201, null]);
    const index = gone.index + 1;
    const cluster = before.type === "live" && { ...before.cluster, createdIndex: index };
    expect(cluster).toHaveProperty("ownerKeyHash", expect.any(String));
    expect(await find(path)).toMatchObject({ index, cluster: JSON.parse(JSON.stringify(cluster)) as object });
    expect((await restore(path)).status).toBe(409);
  }
  expect(await createOnce()).toBe(paths[2]);
  expect(`/${await registry.findDomainOwner("a.example.com")}`).toBe(paths[0]);
});

test("a token does not come back once its name or its domain has been taken", async () => {
  const { put, complete, remove, restore } = await open();
  const first = await complete("domain=a.example.com");
  await remove(first);
  const second = await complete("domain=a.example.com");
  expect(await (await restore(first)).text()).toContain("another cluster owns the domain");
  await remove(second);
  expect((await restore(first)).status).toBe(201);

  await put("/v2/keys/team/_config/size", "1");
  await put("/v2/keys/team/a1", M1);
  await remove("/v2/keys/team");
  await put("/v2/keys/team/_config/size", "3");
  expect(await (await restore("/v2/keys/team")).text()).toContain("this token exists");
});

test("a restored token gets a new lifetime, but only a complete one comes back, and only while its tombstone lasts", async () => {
  const { clock, createToken, complete, find, remove, restore } = await open({ clusterTtlMs: DAY_MS });
  const [waiting, early, late] = [await createToken(), await complete(), await complete()];
  for (const path of [waiting, early, late]) await remove(path);
  expect(await (await restore(waiting)).text()).toContain("has no copy");
  clock.now += 7 * DAY_MS - 1;
  await restore(early);
  expect(await find(early)).toMatchObject({ cluster: { expiresAt: clock.now + DAY_MS } });
  clock.now += 1;
  expect(await (await restore(late)).text()).toContain("has no copy");
});

test("a public service keeps no copy, and nor does a signed token's tombstone", async () => {
  const { discovery, complete, find } = await open();
  const found = await find(await complete());
  const cluster = must(found.type === "live" ? found.cluster : undefined, () => "no token");
  const onPublic = new DeletedTokens(
    undefined as never,
    { ...discovery.rules, isPublic: true },
    discovery.evictor,
  );
  expect(onPublic.toTombstone(cluster, 0).contents).toBeUndefined();
  const signed = { ...cluster, kind: "signed", signed: { registrations: [] } } as TokenCluster;
  expect(discovery.deleted.toTombstone(signed, 0).contents).toBeUndefined();

  const kept = discovery.deleted.toTombstone({ ...cluster, isTokenLabel: true } as TokenCluster, 0);
  expect(hasConvertedFields(kept)).toBe(true);
  expect(computeFootprint(kept).extraBytes).toBeGreaterThan(JSON.stringify(cluster).length);
});

test("a registry that runs short drops the older copies first, and keeps their tombstones", async () => {
  const { clock, discovery, registry, complete, find, remove, restore } = await open({
    storageBytesMax: 256 * 1024,
  });
  // A store measures its size now and then, so the warning would come at a different token in each run.
  vi.spyOn(registry.usage, "space", "get").mockReturnValue({ capacity: 2 ** 30, used: 2 ** 20 });
  const [old, recent] = [await complete(), await complete()];
  await remove(old);
  for (let n = 0; n < 5; n++) await remove(await complete());
  clock.now += 2 * DAY_MS;
  await remove(recent);
  const fillUp = async (): Promise<void> => {
    while (discovery.storage.warning === undefined) await complete();
    await discovery.evictor.evict();
  };
  await fillUp();
  expect(discovery.storage.warning).toBeUndefined();
  expect(await (await restore(old)).text()).toContain("has no copy");
  expect(await find(old)).toHaveProperty("tombstone.reason", "deleted");
  expect(await find(recent)).toHaveProperty("tombstone.contents.kind");
  await fillUp();
  expect(await find(recent)).not.toHaveProperty("tombstone.contents.kind");
});

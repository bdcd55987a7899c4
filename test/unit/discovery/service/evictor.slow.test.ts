/** Attackers fill a real registry, and eviction or the operator makes room again. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import type { DiscoveryOptions } from "#discovery/service/discovery-options.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { sumBytes } from "#discovery/service/storage-limit.ts";
import { sumPurgeCounts } from "#discovery-api/messages/admin-api.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { getErrorCode } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { signFor } from "#test/support/sign-for-service.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import { fakeConnection, form, openHarness } from "#test/unit/discovery/http/harness.ts";
import { buildLongValue, HOUR_MS, NOW, request } from "#test/unit/discovery/support/make.ts";
import { DAY_MS, descriptor, report } from "#test/unit/discovery/support/signed-messages.ts";
import { createTemporaryFolder } from "#test/unit/discovery/support/temporary-folder.ts";

const MIB = 1024 * 1024;
const HONEST = "192.0.2.1";
const OPERATOR = { from: "127.0.0.1", keyName: "ops" };

const getOutcome = (work: Promise<unknown>) => work.then(() => "ok", getErrorCode);

async function open(options: Partial<DiscoveryOptions> = {}) {
  const clock = { now: NOW };
  const now = (): number => clock.now;
  const registry = await openTestRegistry(createTemporaryFolder());
  const settings = { registry, now, monotonicNow: now, storageBytesMax: 2 * MIB, gcIntervalMs: 0 };
  const discovery = await createDiscovery({ ...settings, ...options });
  onTestFinished(() => discovery.close());
  const create = (from: string, size = 3, keyName?: string) =>
    discovery.create({ size, caller: { from, keyName } });
  const send = async (key: TokenKey, message: Unsigned, from: string) =>
    discovery.accept(key.token as Token, {
      ...verifyMessage(key.token, await signFor(discovery, key, message)),
      from,
      creator: () => ({ from }),
    });
  /** Fills the registry with unused tokens of 16 networks, and returns them, oldest first. */
  const flood = async (): Promise<TokenCluster[]> => {
    const created: TokenCluster[] = [];
    for (let round = 0; round < 8; round++, clock.now++) {
      const attempts = Array.from({ length: 16 }, (_, network) =>
        create(`198.51.${network}.1`, 15).catch(() => []),
      );
      created.push(...(await Promise.all(attempts)).flat());
    }
    return created;
  };
  const isLive = async (token: string) => (await discovery.tokens.find(token as Token)).type === "live";
  return { discovery, registry, clock, create, send, flood, isLive };
}

test("eviction takes the oldest tokens of the heaviest networks, and logs one line", async () => {
  const lines: string[] = [];
  const logger = createLogger("info", (line) => lines.push(line));
  const { discovery, registry, create, send, flood, isLive } = await open({ logger });
  const heavy = "198.51.0.1";
  const small = await create(HONEST);
  const keyed = await create(heavy, 3, "ops");
  const legacy = await Promise.all([1, 2].map(() => discovery.create({ size: 70 })));
  const key = new TokenKey();
  await send(key, report(NOW, 1), heavy);
  // An attacker's proxies make this token's network the largest, but not the heaviest.
  const inflated = await create(HONEST, 1);
  await discovery.register(request(1, { token: inflated.token }));
  for (let n = 2; n < 14; n++)
    await discovery.register(request(n, { token: inflated.token, value: buildLongValue(n) }));
  const flooded = await flood();
  expect(sumBytes(registry.usage.sums.get("192.0.2.0/24"))).toBeGreaterThan(150_000);

  lines.length = 0;
  await discovery.evictor.evict();
  expect(sumBytes(registry.usage.sums.total) / (2 * MIB)).toSatisfy(
    (part: number) => part > 0.6 && part < 0.7,
  );
  for (const { token } of [small, keyed, inflated, key, ...legacy]) expect(await isLive(token)).toBe(true);
  const own = flooded.filter(({ createdFrom }) => createdFrom === heavy);
  const areLive = await Promise.all(own.map(({ token }) => isLive(token)));
  expect(areLive.join()).toMatch(/^(false,)+true(,true)*$/);
  await expect(discovery.register(request(1, { token: own[0]?.token as Token }))).rejects.toThrow(
    "this token was evicted",
  );
  expect(lines.filter((line) => !line.includes("refused"))).toEqual([
    expect.stringContaining(`"tokens":${discovery.evictor.evicted.tokens}`),
  ]);
});

test("a registry that clients with a key have filled leaves every network its newest open tokens", async () => {
  const { discovery, create, send, isLive } = await open();
  for (const key of [new TokenKey(), new TokenKey()]) await send(key, report(NOW, 1), HONEST);
  const newest = await create(HONEST);
  await Promise.all(Array.from({ length: 16 }, () => create(HONEST, 100, "ops")));
  await discovery.evictor.evict();
  expect(await isLive(newest.token)).toBe(true);
});

test("signed tokens that have fallen silent make room in the strangers' half, and open tokens stay", async () => {
  const { discovery, clock, create, send, isLive } = await open();
  const opened = await create("198.51.0.1", 30);
  const attack = (network: number) =>
    getOutcome(send(new TokenKey(), report(clock.now, 1), `198.51.${network}.1`));
  for (let network = 0; network < 10; network++) while ((await attack(network)) === "ok");
  await discovery.evictor.evict();
  expect([discovery.evictor.evicted.tokens, await attack(9)]).toEqual([0, "storage_full"]);
  clock.now += 2 * HOUR_MS;
  await discovery.evictor.evict();
  expect([await isLive(opened.token), await attack(9)]).toEqual([true, "ok"]);
});

test("nothing is evicted while there is room", async () => {
  const { discovery, clock, create } = await open();
  await Promise.allSettled(Array.from({ length: 60 }, () => create(HONEST)));
  clock.now += HOUR_MS;
  await discovery.evictor.evict();
  expect(discovery.evictor.evicted).toEqual({ tokens: 0, tombstones: 0 });
});

test("eviction starts by itself", async () => {
  const { discovery, flood } = await open({ gcIntervalMs: HOUR_MS });
  await flood();
  await expect.poll(() => discovery.evictor.evicted.tokens, { timeout: 30_000 }).toBeGreaterThan(0);
});

test("a /48 and fifty /24 networks cannot block others with reports, in a registry of 64 MiB", async () => {
  const { discovery, create, send } = await open({ storageBytesMax: 64 * MIB });
  for (let network = 0; network <= 50; network++) {
    let host = 0;
    const attack = () => {
      const from = network === 0 ? `2001:db8:1:${++host}::1` : `198.51.${network}.${++host}`;
      return getOutcome(send(new TokenKey(), report(NOW, 1, { size: network < 10 ? 100 : 3 }), from));
    };
    while ((await Promise.all([attack(), attack(), attack(), attack()])).includes("ok"));
  }
  expect(discovery.storage.state.free).toBeGreaterThan(32 * MIB);
  await send(new TokenKey(), descriptor(NOW), HONEST);
  const { token } = await create(HONEST);
  for (const n of [1, 2, 3, 4]) await discovery.register(request(n, { token }));
});

test("a purge previews, keeps protected tokens, and deletes the tombstones of signed and custom tokens", async () => {
  const { discovery, registry, clock, create, send, isLive } = await open();
  const from = "198.51.0.1";
  const key = new TokenKey();
  await send(key, descriptor(NOW, { foundUntil: NOW + 300 * DAY_MS }), from);
  await send(key, { purpose: "deletion", time: NOW }, from);
  const custom = "discovery/a" as Token;
  await discovery.createCustom(custom, { size: 3, caller: { from } });
  await discovery.deleteToken(custom);
  const [unused, other, keyed] = await Promise.all([create(from), create(HONEST), create(from, 3, "ops")]);
  clock.now += HOUR_MS;
  const fresh = await create(from);
  const query = { networks: ["198.51.0.0/24"], includesProtected: false };
  const counts = { tokens: 1, tombstones: 2, protected: 1 };
  const purge = async (...args: Parameters<typeof discovery.evictor.purge>) =>
    sumPurgeCounts((await discovery.evictor.purge(...args)).networks);

  expect(await purge(query, undefined)).toMatchObject(counts);
  expect(await isLive(unused.token)).toBe(true);
  expect(await purge(query, undefined, OPERATOR)).toMatchObject(counts);
  for (const token of [key.token as Token, custom, unused.token])
    expect(await discovery.tokens.find(token)).toMatchObject({ type: "unknown" });
  expect(await isLive(fresh.token)).toBe(true);
  await purge({ ...query, includesProtected: true }, undefined, OPERATOR);
  const left = (await registry.scan(undefined)).states.map(({ token }) => token);
  expect(new Set(left)).toEqual(new Set([other.token, keyed.token]));
  expect((await discovery.createCustom(custom, { size: 5 })).created).toBe(true);
  await expect(purge({ includesProtected: true }, undefined, OPERATOR)).rejects.toThrow("no filter is set");
});

test("a purge that is cut short can be run again, and spares what has changed since its preview", async () => {
  const { discovery, registry, clock, create, isLive } = await open();
  const [booting] = await Promise.all([create(HONEST), create(HONEST), create(HONEST), create(HONEST)]);
  clock.now += HOUR_MS;
  const query = { networks: ["192.0.2.0/24"], includesProtected: false, previewedAt: clock.now };
  expect((await discovery.evictor.purge(query, undefined)).networks).toMatchObject([{ tokens: 4 }]);
  await discovery.register(request(1, { token: booting.token }));
  clock.now += 1;
  const later = await create(HONEST);
  clock.now += HOUR_MS;

  const update = registry.update.bind(registry);
  let updates = 0;
  registry.update = (token, decide) =>
    ++updates === 2 ? Promise.reject(new Error("cut short")) : update(token, decide);
  await expect(discovery.evictor.purge(query, undefined, OPERATOR)).rejects.toThrow("cut short");
  await registry.settled();
  expect((await discovery.evictor.purge(query, undefined, OPERATOR)).networks).toMatchObject([
    { tokens: 1, protected: 1 },
  ]);
  expect([await isLive(booting.token), await isLive(later.token)]).toEqual([true, true]);
  expect((await registry.scan(undefined)).states).toHaveLength(2);
});

test("a purge logs a summary, and the sums lose what it has deleted", async () => {
  const lines: string[] = [];
  const { discovery, registry, create } = await open({
    logger: createLogger("info", (line) => lines.push(line)),
  });
  await Promise.all([create(HONEST), create(HONEST), create(HONEST, 3, "ops")]);
  lines.length = 0;
  await discovery.evictor.purge({ newerThanMs: HOUR_MS, includesProtected: true }, undefined, OPERATOR);
  expect(lines.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    { msg: "tokens purged", tokens: 3, "key-name": "ops" },
    { forgotten: 3 },
  ]);
  await expect.poll(() => registry.usage.sums.networks.size).toBe(0);
});

test("an admin key creates tokens in a full registry, and the API and the console show who filled it and delete their tokens", async () => {
  const key = "admin-secret-0123456789";
  const adminKeyFile = join(createTemporaryFolder(), "admin");
  writeFileSync(adminKeyFile, `ops ${key}`);
  const { app } = await openHarness({ access: { adminKeyFile }, storageBytesMax: MIB });
  const origin = "https://quorate.test";
  const call = async (path: string, init: RequestInit = {}, from = HONEST) =>
    app.request(origin + path, init, fakeConnection(from));
  const admin = { headers: { Authorization: `Bearer ${key}` } };
  for (let network = 0; network < 60; network++)
    for (const size of [15, 1]) while ((await call(`/new?size=${size}`, {}, `198.51.${network}.1`)).ok);
  expect([(await call("/new")).status, (await call("/new", admin)).status]).toEqual([429, 200]);
  expect(await (await call("/admin/storage?limit=1", admin)).json()).toMatchObject({
    networks: [{ network: "198.51.0.0/24", rejections: 2 }],
  });
  expect((await call("/admin/storage/purge?newer-than=1h", { method: "POST" })).status).toBe(401);

  const signIn = await call("/admin/sign-in", { method: "POST", headers: { origin }, body: form({ key }) });
  const headers = { origin, cookie: signIn.headers.get("set-cookie")?.split(";")[0] ?? "" };
  const read = async (query: string) => (await call(`/admin/networks?${query}`, { headers })).text();
  expect(await read("")).toContain("198.51.0.0/24");
  expect(await read("preview&larger-than=20&label=")).toContain("protected tokens will be kept");
  const preview = await read("preview&larger-than=20&include-protected=true");
  const body = new URLSearchParams();
  for (const [, name = "", value = ""] of preview.matchAll(/type="hidden" name="(.+?)" value="(.*?)"/g))
    body.append(name, value);
  expect((await call("/admin/networks", { method: "POST", headers, body })).status).toBe(303);
  expect((await call("/new")).status).toBe(200);
});

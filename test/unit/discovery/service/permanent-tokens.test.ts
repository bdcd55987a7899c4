/** Tokens with a member list or a domain last until they are deleted, so their number is limited instead. */
import { expect, onTestFinished, test } from "vitest";
import { parseNetworks } from "#discovery/rules/admin/purge.ts";
import type { Token, TokenCluster } from "#discovery/rules/cluster.ts";
import type { CreateRequest } from "#discovery/rules/requests.ts";
import type { DiscoveryOptions } from "#discovery/service/discovery-options.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { getErrorCode } from "#lib/errors.ts";
import { signWith } from "#test/support/sign-for-service.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import { awaitRejection, buildLongValue, HOUR_MS, listMembers, NOW, request } from "../support/make.ts";
import { descriptor } from "../support/signed-messages.ts";
import { createTemporaryFolder } from "../support/temporary-folder.ts";

const MIB = 1024 * 1024;
const DAY_MS = 24 * HOUR_MS;
const LISTED = { members: listMembers(1, 2, 3) };

const getOutcome = (work: Promise<unknown>) => work.then(() => "ok", getErrorCode);

async function open(options: Partial<DiscoveryOptions> = {}, folder = createTemporaryFolder()) {
  const clock = { now: NOW };
  const now = (): number => clock.now;
  const registry = await openTestRegistry(folder);
  const settings = { registry, now, monotonicNow: now, allowedDomains: ["example.com"], gcIntervalMs: 0 };
  const discovery = await createDiscovery({ ...settings, ...options });
  onTestFinished(() => discovery.close());
  return {
    discovery,
    usage: registry.usage,
    clock,
    folder,
    create: (from: string, more: Partial<CreateRequest> = LISTED) =>
      discovery.create({ size: 3, caller: { from }, ...more }),
    createWithDomain: (from: string) =>
      discovery.create({ size: 3, caller: { from }, settings: { domain: "open.example.com" } }),
    isLive: async ({ token }: TokenCluster) => (await discovery.tokens.find(token)).type === "live",
  };
}

test("a token with listed members or a domain outlives the others", async () => {
  const { discovery, clock, create, createWithDomain, isLive } = await open();
  const ordinary = await create("192.0.2.1", {});
  const listed = await create("192.0.2.1");
  const named = await createWithDomain("192.0.2.1");
  clock.now += 400 * DAY_MS;
  await discovery.collectExpired();
  expect(await Promise.all([ordinary, listed, named].map(isLive))).toEqual([false, true, true]);
});

test("eviction and a purge keep the permanent tokens of the heaviest network", async () => {
  const { discovery, clock, create, createWithDomain, isLive } = await open({ storageBytesMax: 2 * MIB });
  const heavy = "198.51.0.1";
  const listed = await create(heavy);
  const booted = await createWithDomain(heavy);
  for (const n of [1, 2, 3]) await discovery.register(request(n, { token: booted.token }));
  const others: TokenCluster[] = [];
  for (let network = 0; network < 16; network++) {
    const attempts = Array.from({ length: 8 }, () =>
      create(`198.51.${network}.1`, { size: 15 }).catch(() => []),
    );
    others.push(...(await Promise.all(attempts)).flat());
  }
  clock.now += 2 * DAY_MS;
  await discovery.evictor.evict();
  expect(await Promise.all(others.filter((it) => it.createdFrom === heavy).map(isLive))).toContain(false);
  const everything = { networks: ["198.51.0.0/24"], includesProtected: false };
  await discovery.evictor.purge(everything, undefined, { from: "127.0.0.1", keyName: "ops" });
  expect(await Promise.all([listed, booted].map(isLive))).toEqual([true, true]);
  expect(await discovery.evictor.purge({ ...everything, includesProtected: true }, undefined)).toMatchObject({
    networks: [{ tokens: 2, permanent: 2 }],
  });
});

test("a network gets no more permanent tokens than its limit, also if it asks for them all at once", async () => {
  const { discovery, create } = await open({ permanentTokensMax: 3 });
  const first = await create("192.0.2.1", { settings: { domain: "blue.example.com" } });
  const outcomes = await Promise.all([2, 3, 4, 5, 6].map((host) => getOutcome(create(`192.0.2.${host}`))));
  expect(outcomes).toEqual(["ok", "ok", "permanent_limit", "permanent_limit", "permanent_limit"]);
  expect(
    (await awaitRejection(create("192.0.2.9", { settings: { domain: "green.example.com" } }))).message,
  ).toMatch(/the network 192\.0\.2\.0\/24 already holds 3 of the 3 .*; delete one .* a key/);

  // Other kinds of tokens and other networks are not affected, and both ways out of the advice work.
  await create("192.0.2.9", {});
  await create("192.0.3.1");
  await create("", { ...LISTED, caller: { from: "192.0.2.9", keyName: "team" } });
  await discovery.deleteToken(first.token);
  await create("192.0.2.9");
  expect(await getOutcome(create("192.0.2.9"))).toBe("permanent_limit");
});

test("the limit still holds after a restart, and on a private service", async () => {
  const before = await open({ permanentTokensMax: 1 });
  await before.create("192.0.2.1");
  await before.discovery.close();
  const after = await open({ permanentTokensMax: 1 }, before.folder);
  await after.discovery.tokens.stats();
  expect(await getOutcome(after.create("192.0.2.1"))).toBe("permanent_limit");
  await after.discovery.close();
  const trusting = await open({ permanentTokensMax: 1, trustsClients: true }, before.folder);
  expect(await getOutcome(trusting.create("192.0.2.1"))).toBe("permanent_limit");
});

test("a complete token never expires, but does not count as permanent", async () => {
  const { discovery, clock, create, isLive } = await open({ permanentTokensMax: 1 });
  await create("192.0.2.1");
  const complete = await create("192.0.2.1", { settings: { label: "ci" } });
  for (const n of [1, 2, 3]) await discovery.register(request(n, { token: complete.token }));
  clock.now += 400 * DAY_MS;
  await discovery.collectExpired();
  expect(await isLive(complete)).toBe(true);
  await discovery.evictor.purge({ label: "ci", includesProtected: false }, undefined, { from: "192.0.2.9" });
  expect(await isLive(complete)).toBe(false);
});

test("permanent tokens from many networks leave room for other tokens, and their founders still register", async () => {
  const { discovery, usage, create, createWithDomain } = await open({ storageBytesMax: MIB });
  const first = await createWithDomain("192.0.2.1");
  let network = 0;
  while ((await getOutcome(create(`198.51.${network++}.1`))) === "ok");
  expect((await awaitRejection(create("203.0.113.1"))).message).toContain(
    "used up their quarter of the registry",
  );
  expect(usage.sums.total.baseBytes).toBeLessThanOrEqual(MIB / 4);
  await create("203.0.113.1", {});
  for (const n of [1, 2, 3]) await discovery.register(request(n, { token: first.token, discoveryUrls: [] }));
  // Huge proxies would make the permanent tokens grow beyond their quarter.
  await expect(
    discovery.register(request(4, { token: first.token, value: buildLongValue(4) })),
  ).rejects.toThrow("used up their quarter");
});

test("permanent tokens from one IPv6 /32 leave room for signed tokens, and one purge removes them", async () => {
  const before = await open({ storageBytesMax: MIB });
  const neighbour = await before.create("2001:db9::1");
  await Promise.allSettled(Array.from({ length: 150 }, (_, n) => before.create(`2001:db8:${n}::1`)));
  await before.discovery.close();
  const { discovery, create, isLive } = await open({ storageBytesMax: MIB }, before.folder);
  await discovery.tokens.stats();
  const from = "203.0.113.1";
  expect(await getOutcome(create(from))).toBe("storage_full");
  const key = new TokenKey();
  const signed = verifyMessage(key.token, signWith(key, descriptor(NOW)));
  await discovery.accept(key.token as Token, { ...signed, from, creator: () => ({ from }) });
  const { permanent, permanentLimit } = discovery.storage.state;
  expect(permanent / permanentLimit).toBeGreaterThan(0.9);

  const query = { networks: parseNetworks("2001:db8::/32"), includesProtected: true };
  await discovery.evictor.purge(query, undefined, { from: "127.0.0.1", keyName: "ops" });
  expect([await getOutcome(create(from)), await isLive(neighbour)]).toEqual(["ok", true]);
});

test("the limit applies to new tokens while the old ones are still being counted", async () => {
  const before = await open();
  await Promise.all(Array.from({ length: 2000 }, () => before.create("198.51.100.1", {})));
  await before.discovery.close();
  const { create } = await open({ permanentTokensMax: 1 }, before.folder);
  await create("192.0.2.1");
  expect(await getOutcome(create("192.0.2.1"))).toBe("permanent_limit");
});

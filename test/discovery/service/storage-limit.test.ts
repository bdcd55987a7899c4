/** Hostile clients repeat each kind of request that writes, until the service rejects it. */
import { expect, onTestFinished, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import type { DiscoveryOptions } from "#discovery/service/discovery-options.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { getErrorCode } from "#lib/errors.ts";
import { identifyClient } from "#lib/limits/client.ts";
import { Deployment } from "#test/sim/registry/deployment.ts";
import { listWrites } from "#test/sim/registry/memory-etcd.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import { TokenKey, type Unsigned } from "#wire/signed/token-key.ts";
import { verifyMessage } from "#wire/signed/verify-message.ts";
import { BASE_URL, buildLongValue, getNodeId, HOUR_MS, NOW, request } from "../support/make.ts";
import {
  announcement,
  descriptor,
  health,
  member,
  registration,
  report,
  withUnreachable,
} from "../support/signed-messages.ts";
import { createTemporaryFolder } from "../support/temporary-folder.ts";

const MIB = 1024 * 1024;
const token = "discovery/a" as Token;
const from = "2001:db8::1";
const caller = { from };

const getOutcome = (work: Promise<unknown>) => work.then(() => "ok", getErrorCode);

function create(discovery: Discovery, address: string, bytes = 0) {
  const declared =
    bytes === 0 ? [] : [{ name: "a", peerUrl: `http://[fe80::1%25${"a".repeat(bytes / 2)}]:2380` }];
  return discovery.create({ size: 3, baseUrl: BASE_URL, caller: { from: address }, declared });
}

function send(discovery: Discovery, key: TokenKey, message: Unsigned, address = from) {
  const signed = verifyMessage(key.token, key.sign(message));
  return discovery.accept(key.token as Token, {
    ...signed,
    from: address,
    creator: () => ({ from: address }),
  });
}

/** Creates large and then small tokens until each address is rejected. */
async function fill(discovery: Discovery, ...addresses: readonly string[]): Promise<void> {
  for (const bytes of [16_000, 0])
    await Promise.all(
      addresses.map(async (address) => {
        for (let n = 0; n < 1000 && (await getOutcome(create(discovery, address, bytes))) === "ok"; n++);
      }),
    );
}

async function open(options: Partial<DiscoveryOptions> = {}, folder = createTemporaryFolder()) {
  const clock = { now: NOW };
  const now = (): number => clock.now;
  const registry = await openTestRegistry(folder);
  const settings = { registry, now, monotonicNow: now, storageBytesMax: 4 * MIB, gcIntervalMs: 0 };
  const discovery = await createDiscovery({ ...settings, ...options });
  onTestFinished(() => discovery.close());
  return { discovery, usage: registry.usage, clock, folder };
}

test.each([
  ["an IPv4 /24", (n: number) => `192.0.2.${n}`, "192.0.2.200", "192.0.3.1"],
  ["an IPv6 /48", (n: number) => `2001:db8:1:${n}::1`, "2001:db8:1:ff00::1", "2001:db8:2::1"],
])(
  "the addresses of %s have one share, and a quiet neighbour still gets a token",
  async (_, getAddress, near, far) => {
    const { discovery, usage } = await open();
    await fill(discovery, ...[1, 2, 3, 4, 5, 6].map(getAddress));
    expect(usage.total / (4 * MIB)).toSatisfy((part: number) => part > 0.09 && part < 0.13);
    await expect(create(discovery, getAddress(1))).rejects.toMatchObject({
      code: "share_used",
      retryAfterSeconds: 60,
    });
    expect([await getOutcome(create(discovery, near)), await getOutcome(create(discovery, far))]).toEqual([
      "ok",
      "ok",
    ]);
  },
);

test("a network cannot exceed its share by using a new address for each token", async () => {
  const { discovery, usage } = await open({ storageBytesMax: MIB });
  for (let n = 0; n < 100; n++) await getOutcome(create(discovery, `2001:db8:1:${n}00::1`));
  expect(usage.total).toBeLessThan(0.14 * MIB);
});

test("concurrent requests cannot overdraw a share", async () => {
  const { discovery, usage } = await open();
  await Promise.allSettled(Array.from({ length: 200 }, () => create(discovery, from, 16_000)));
  expect(usage.total).toBeLessThan(0.125 * 4 * MIB);
});

test("in a full registry, existing tokens complete, report, announce and can be deleted, even from a hostile address", async () => {
  const { discovery, clock } = await open({ storageBytesMax: MIB });
  const key = new TokenKey();
  await send(discovery, key, descriptor(NOW));
  await discovery.createCustom(token, 3, { caller });
  await fill(discovery, from);
  await fill(discovery, ...Array.from({ length: 40 }, (_, n) => `198.51.${n}.1`));
  expect(await getOutcome(create(discovery, "203.0.113.1"))).toBe("storage_full");

  const register = (n: number) => discovery.register(request(n, { token, from }));
  await register(9);
  await discovery.deleteMember(token, getNodeId(9), caller);
  for (const n of [1, 2, 3]) await send(discovery, key, registration(NOW, n));
  for (const n of [1, 2]) await register(n);
  const last = await register(3);
  await register(3);
  await discovery.confirm(token, last.member.id, last.member.createdIndex);
  const members = [1, 2, 3].map((n) => member(n));
  for (let hour = 0; hour < 6; hour++, clock.now += HOUR_MS)
    await send(discovery, key, report(clock.now, hour + 1, { members }));
  for (let round = 0; round < 3; round++, clock.now += 120_000)
    for (let n = 1; n <= 10; n++) await send(discovery, key, announcement(clock.now, n, "no-quorum"));
  for (let sequence = 7; sequence < 13; sequence++) {
    await send(discovery, key, report(clock.now, sequence, { members }));
    clock.now += 5 * 60_000;
  }
  await discovery.deleteToken(token, caller);
  await send(discovery, key, { purpose: "deletion", time: clock.now });
});

test("proxies, refusals and deletions are charged to the client that causes them, not to the token's creator", async () => {
  const { discovery, usage } = await open({ storageBytesMax: 2 * MIB });
  await discovery.createCustom(token, 1, { caller: { from: "192.0.2.1" } });
  await discovery.register(request(1, { token }));
  const other = await discovery.createCustom("discovery/b" as Token, 2, { caller: { from: "192.0.2.1" } });
  // The creator has prepaid one deletion for each slot, and the registrations before and after it.
  for (const n of [40, 41, 42]) {
    await discovery.register(request(n, { token: other.cluster.token, from }));
    await discovery.deleteMember(other.cluster.token, getNodeId(n), caller);
  }
  const before = usage.get(identifyClient("192.0.2.1"), "address");
  for (let n = 2; n < 8; n++) {
    await discovery.register(request(n, { token: other.cluster.token, from }));
    await discovery.deleteMember(other.cluster.token, getNodeId(n), caller);
    await getOutcome(discovery.register(request(n, { token, from, value: `m${n}=nonsense` })));
  }
  let outcome: string | undefined = "ok";
  for (let n = 2; n < 32 && outcome === "ok"; n++)
    outcome = await getOutcome(discovery.register(request(n, { token, from, value: buildLongValue(n) })));
  expect([outcome, usage.get(identifyClient("192.0.2.1"), "address")]).toEqual(["share_used", before]);
});

test("a restart counts the same charges, including those for tombstones", async () => {
  const first = await open();
  await fill(first.discovery, "192.0.2.1");
  await first.discovery.deleteToken((await create(first.discovery, from)).token);
  await first.discovery.close();
  const { discovery, usage } = await open({}, first.folder);
  await expect.poll(() => usage.get(identifyClient(from), "network")).toBe(456);
  // The history in etcd, which is half of this share, then counts only towards the total.
  await expect
    .poll(() => usage.get(identifyClient("192.0.2.1"), "address"))
    .toBeGreaterThan((usage.keepsHistory ? 0.04 : 0.1) * 4 * MIB);
  await fill(discovery, "192.0.2.1");
  expect(usage.total).toBeLessThan(0.125 * 4 * MIB);
});

test("expiry returns a network's share", async () => {
  const { discovery, usage, clock } = await open({ tokenTtlMs: HOUR_MS, gcIntervalMs: 20 });
  const created = await create(discovery, from);
  await discovery.register(request(1, { token: created.token, value: buildLongValue(1), from }));
  expect(usage.heldTotal).toBeGreaterThan(8000);
  clock.now += 3 * HOUR_MS;
  // The history in etcd stays until a compaction.
  await expect.poll(() => usage.heldTotal).toBe(0);
});

test("a network gains no room by letting another one complete its tokens", async () => {
  const { discovery, usage } = await open({ storageBytesMax: MIB });
  const bootstrap = async () => {
    const created = await create(discovery, "192.0.2.1");
    for (const n of [1, 2, 3]) await discovery.register(request(n, { token: created.token, from }));
  };
  while ((await getOutcome(bootstrap())) === "ok");
  expect(usage.total).toBeLessThan(0.125 * MIB);
});

type Attack = (discovery: Discovery, n: number) => Promise<unknown>;

const KEY = new TokenKey();
const ATTACKS: Readonly<Record<string, Attack>> = {
  "declared members": (discovery) => create(discovery, from, 16_000),
  "custom tokens and deletions": async (discovery) => {
    const long = "é".repeat(500) as Token;
    await discovery.createCustom(long, 3, { caller });
    await discovery.deleteToken(long, caller);
  },
  proxies: (discovery, n) => discovery.register(request(n, { token, from: `2001:db8::${n}` })),
  reports: (discovery, n) => {
    const members = Array.from({ length: 50 }, (_, at) => member(at + (n % 2)));
    return send(discovery, KEY, report(0, n, { members }));
  },
  "health reports": (discovery, n) => {
    const members = Array.from({ length: 50 }, (_, at) => member(at));
    return send(discovery, KEY, report(0, n, { members, health: health(n, withUnreachable(n % 2)) }));
  },
  removals: async (discovery) => {
    await discovery.register(request(1, { token, from }));
    await discovery.deleteMember(token, getNodeId(1), caller);
  },
  confirmations: async (discovery) => {
    const stored = await discovery.register(request(1, { token, from, value: buildLongValue(1) }));
    await discovery.confirm(token, stored.member.id, stored.member.createdIndex);
  },
  "lost responses": async (discovery) => {
    const v3 = request(1, { token, from, protocol: "v3", value: buildLongValue(1) });
    const { member: lost } = await discovery.register(v3);
    await discovery.find(token);
    discovery.recordLostResponse(token, lost.id, lost.createdIndex);
  },
  refusals: (discovery, n) =>
    discovery.register(request(n, { token, from, value: n === 1 ? buildLongValue(1) : `m${n}=nonsense` })),
};

test.each(Object.entries(ATTACKS))(
  "%s write at most one share to etcd, through all front ends together",
  async (_, attack) => {
    const site = new Deployment();
    onTestFinished(() => site.stop());
    const { time } = site;
    const start = () => time.run(site.start(undefined, { storageBytesMax: 4 * MIB }));
    const a = await start();
    const b = await start();
    await time.run(a.registry.saveTime(time.now));
    await time.run(a.discovery.createCustom(token, 3));
    let bytes = 0;
    for (const { machine } of [a, b])
      machine.plan = (txn) => {
        for (const write of listWrites(txn))
          if (write.type === "put") bytes += Buffer.byteLength(write.key + write.value);
        return {};
      };
    for (let n = 1; n <= 150; n++) {
      await time.run(getOutcome(attack((n % 2 === 0 ? a : b).discovery, n)));
      await time.run(time.sleep(100));
    }
    expect(bytes / (4 * MIB)).toSatisfy((part: number) => part > 0.005 && part < 0.125);
    expect(await time.run(getOutcome(create(a.discovery, "10.0.0.1")))).toBe("ok");
  },
);

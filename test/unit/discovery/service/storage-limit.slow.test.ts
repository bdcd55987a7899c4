/** Hostile clients repeat each kind of request that writes, until the service rejects it. */
import { expect, onTestFinished, test } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import type { DiscoveryOptions } from "#discovery/service/discovery-options.ts";
import { ServiceMetrics } from "#discovery/service/metrics.ts";
import { createDiscovery, type Discovery } from "#discovery/service/service.ts";
import { sumBytes } from "#discovery/service/storage-limit.ts";
import { TokenKey, type Unsigned } from "#discovery-api/signed/token-key.ts";
import { verifyMessage } from "#discovery-api/signed/verify-message.ts";
import { getErrorCode } from "#lib/errors.ts";
import { Deployment, LAYOUT } from "#test/sim/registry/deployment.ts";
import type { Machine } from "#test/sim/registry/machine.ts";
import { listWrites } from "#test/sim/registry/memory-etcd.ts";
import { signFor } from "#test/support/sign-for-service.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import {
  buildLongValue,
  getNodeId,
  HOUR_MS,
  listClusters,
  NOW,
  request,
} from "#test/unit/discovery/support/make.ts";
import {
  announcement,
  descriptor,
  health,
  member,
  registration,
  report,
  withUnreachable,
} from "#test/unit/discovery/support/signed-messages.ts";
import { createTemporaryFolder } from "#test/unit/discovery/support/temporary-folder.ts";

const MIB = 1024 * 1024;
const token = "discovery/a" as Token;
const from = "2001:db8::1";
const caller = { from };

const getOutcome = (work: Promise<unknown>) => work.then(() => "ok", getErrorCode);

const getLongUrl = (n: number): string => `http://m${n}.${`${"h".repeat(58)}.`.repeat(4)}test:2380`;

/** @param listed The number of members of a DNS token, each of which takes about 300 bytes. 0 creates an open token. */
function create(discovery: Discovery, address: string, listed = 0) {
  const members = Array.from({ length: listed }, (_, n) => ({ name: `m${n}`, peerUrl: getLongUrl(n) }));
  return discovery.create({ size: listed || 3, caller: { from: address }, members });
}

async function send(discovery: Discovery, key: TokenKey, message: Unsigned, address = from) {
  const signed = verifyMessage(key.token, await signFor(discovery, key, message));
  return discovery.accept(key.token as Token, {
    ...signed,
    from: address,
    creator: () => ({ from: address }),
  });
}

/** Creates large and then small tokens until each address is rejected. */
async function fill(discovery: Discovery, ...addresses: readonly string[]): Promise<void> {
  for (const size of [15, 1])
    await Promise.all(
      addresses.map(async (address) => {
        const wanted = { size, caller: { from: address } };
        while ((await getOutcome(discovery.create(wanted))) === "ok");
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
  ["an IPv4 /24", (n: number) => `192.0.2.${n}`, "192.0.3.1"],
  ["an IPv6 /48", (n: number) => `2001:db8:1:${n}::1`, "2001:db8:2::1"],
])("the addresses of %s share one limit, until they delete a token", async (_, getAddress, far) => {
  const { discovery, usage } = await open();
  const first = await discovery.create({ size: 15, caller: { from: getAddress(1) } });
  await fill(discovery, ...[1, 2, 3].map(getAddress));
  expect(sumBytes(usage.sums.total) / (4 * MIB)).toSatisfy((part: number) => part > 0.05 && part < 0.07);
  await expect(create(discovery, getAddress(9))).rejects.toMatchObject({
    code: "share_used",
    retryAfterSeconds: 60,
  });
  await create(discovery, far);
  await discovery.deleteToken(first.token);
  await create(discovery, getAddress(9));
});

test("concurrent requests cannot exceed a network's limit", async () => {
  const { discovery, usage } = await open();
  await Promise.allSettled(Array.from({ length: 200 }, () => create(discovery, from)));
  expect(sumBytes(usage.sums.total)).toBeLessThan(MIB / 4);
});

test("in a full registry, existing tokens complete, report, announce and can be deleted, even from a hostile address", async () => {
  const { discovery, clock } = await open({ storageBytesMax: MIB });
  const key = new TokenKey();
  await send(discovery, key, descriptor(NOW));
  await discovery.createCustom(token, { size: 3, caller });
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

test("tokens that were created empty cannot be filled beyond the limit", async () => {
  const { discovery, usage } = await open({ storageBytesMax: MIB });
  const created = [];
  for (let n = 0; n < 40; n++)
    created.push(await discovery.create({ size: 9, caller: { from: `198.51.${n}.1` } }));
  for (const { token: each } of created)
    for (const n of [1, 2, 3])
      await getOutcome(discovery.register(request(n, { token: each, value: buildLongValue(n) })));
  expect(sumBytes(usage.sums.total) / MIB).toSatisfy((part: number) => part > 0.8 && part < 15 / 16);
  await discovery.register(
    request(1, {
      token: (await discovery.createCustom(token, { size: 1, caller: { from, keyName: "ops" } })).cluster
        .token,
    }),
  );
});

test("the sums and the health are the same after a restart, and expiry empties them", async () => {
  const first = await open({ tokenTtlMs: HOUR_MS, clusterTtlMs: HOUR_MS });
  const { discovery } = first;
  const members = [1, 2, 3].map((n) => member(n));
  const [healthy, degraded, deleted] = [new TokenKey(), new TokenKey(), new TokenKey()];
  for (const key of [healthy, degraded, deleted])
    await send(discovery, key, report(NOW, 1, { members, health: health(NOW) }));
  await send(discovery, degraded, announcement(NOW, 1, "split"));
  await send(discovery, deleted, { purpose: "deletion", time: NOW });
  await discovery.deleteToken((await create(discovery, from)).token);
  await discovery.createCustom(token, { size: 1, caller: { from: "192.0.2.1", keyName: "ops" } });
  for (const n of [1, 2]) await discovery.register(request(n, { token, value: buildLongValue(n) }));
  await getOutcome(discovery.register(request(3, { token, value: "m3=nonsense" })));
  await discovery.close();

  const { usage, clock, discovery: second } = await open({ gcIntervalMs: 20 }, first.folder);
  await expect.poll(() => usage.isCounting).toBe(false);
  expect([...usage.sums.networks.keys()].toSorted()).toEqual(["2001:db8::/48", "key ops"]);
  expect(usage.sums).toEqual(first.usage.sums);
  expect(second.health).toEqual({ healthy: 1, degraded: 1, down: 0, silent: 0 });
  clock.now += 400 * HOUR_MS;
  await expect.poll(() => usage.sums.networks.size).toBe(0);
  expect(second.health).toEqual({ healthy: 0, degraded: 0, down: 0, silent: 0 });
});

test("a front end says that it is still counting, and meanwhile limits new tokens", async () => {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const { time } = site;
  await time.run(create((await time.run(site.start())).discovery, from));
  const slowDown = (machine: Machine): void => {
    const range = machine.range.bind(machine);
    machine.range = async (query, timeoutMs) => {
      if (query.key === LAYOUT.tokens.key) await time.sleep(5000);
      return range(query, timeoutMs);
    };
  };
  const { discovery } = await time.run(site.start(slowDown, { permanentTokensMax: 1 }));
  expect(discovery.storage.describe(9)).toMatchObject({ counting: true, networks: [] });
  expect(
    await new ServiceMetrics(discovery).registry.getSingleMetricAsString("quorate_registry_counting"),
  ).toMatch(/ 1$/);
  await time.run(create(discovery, "192.0.2.1", 1));
  expect(await time.run(getOutcome(create(discovery, "192.0.2.1", 1)))).toBe("permanent_limit");
  await time.pass(15_000);
  const { counting, networks } = discovery.storage.describe(9);
  expect([counting, networks.length]).toEqual([undefined, 2]);
});

test("a front end warns if its etcd does not compact", async () => {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const { time } = site;
  const { discovery, logged, machine } = await time.run(
    site.start((each) => Object.assign(each, { space: () => Promise.resolve({ capacity: MIB, used: 0 }) })),
  );
  await time.pass(2000);
  expect(discovery.storage.state).toMatchObject({ historyProblem: undefined });
  expect(logged).toContainEqual(expect.stringContaining("has never been compacted"));

  await time.run(create(discovery, from));
  site.etcd.compacted = site.etcd.revision;
  await time.pass(2000);
  const now = machine.now.bind(machine);
  machine.now = () => now() + 26 * HOUR_MS;
  await time.pass(3000);
  expect(discovery.storage.state.historyProblem).toMatch(
    /not been compacted for 26 hours.*--auto-compaction-retention/,
  );
  expect(logged).toContain(discovery.storage.state.historyProblem);
});

type Attack = (discovery: Discovery, n: number) => Promise<unknown>;

const KEY = new TokenKey();
const ATTACKS: Readonly<Record<string, Attack>> = {
  "DNS tokens": (discovery) => create(discovery, from, 40),
  "edits of a DNS token": async (discovery, n) => {
    const listed =
      (await listClusters(discovery)).find(({ kind }) => kind === "dns") ??
      (await create(discovery, from, 9));
    await discovery.edits.editMember(listed.token, { name: "m0", peerUrl: getLongUrl(100 + n) }, caller);
  },
  "custom tokens and deletions": async (discovery) => {
    const long = "é".repeat(500) as Token;
    await discovery.createCustom(long, { size: 3, caller });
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
    await discovery.tokens.find(token);
    discovery.recordLostResponse(token, lost.id, lost.createdIndex);
  },
  refusals: (discovery, n) =>
    discovery.register(request(n, { token, from, value: n === 1 ? buildLongValue(1) : `m${n}=nonsense` })),
};

test.each(Object.entries(ATTACKS))(
  "%s from one network add little to an etcd that is a quarter full",
  async (_, attack) => {
    const site = new Deployment();
    onTestFinished(() => site.stop());
    const { time } = site;
    let bytes = 0;
    const space = () => Promise.resolve({ capacity: 8 * MIB, used: 2 * MIB + bytes });
    const start = () => time.run(site.start((machine) => Object.assign(machine, { space })));
    const a = await start();
    const b = await start();
    await time.run(a.registry.saveTime(time.now));
    await time.run(a.discovery.createCustom(token, { size: 3 }));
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
    expect(bytes / (8 * MIB)).toSatisfy((part: number) => part > 0.002 && part < 0.025);
    expect(await time.run(getOutcome(create(a.discovery, "10.0.0.1")))).toBe("ok");
  },
);

import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ClusterChange } from "#discovery/registry/change-listeners.ts";
import type { ExpiredTokens, Registry } from "#discovery/registry/registry.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { ExpiryCollector } from "#discovery/service/expiry.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { openTestRegistry, selectByStore } from "#test/support/test-store.ts";
import { HeldStore } from "../support/held-store.ts";
import { HOUR_MS, listClusters, NOW, newCluster } from "../support/make.ts";
import { createTemporaryFolder } from "../support/temporary-folder.ts";

/** Starts a service that collects expired tokens as often as timers allow. */
async function setUp(): Promise<{ discovery: Discovery; store: HeldStore; clock: { now: number } }> {
  const store = new HeldStore();
  const clock = { now: NOW };
  const discovery = await createDiscovery({
    registry: await store.openIn(createTemporaryFolder()),
    now: () => clock.now,
    monotonicNow: () => clock.now,
    tokenTtlMs: HOUR_MS,
    gcIntervalMs: 1,
  });
  onTestFinished(() => discovery.close());
  return { discovery, store, clock };
}

function waitForDeletions(discovery: Discovery, count: number): Promise<ClusterChange[]> {
  const changes: ClusterChange[] = [];
  return new Promise((resolve) => {
    discovery.tokens.onChange((change) => {
      if (change.after !== undefined) return;
      changes.push(change);
      if (changes.length === count) resolve(changes);
    });
  });
}

test("a mass expiry logs the first thousand tokens, and then a summary", async () => {
  const clock = { now: NOW };
  const lines: string[] = [];
  const discovery = await createDiscovery({
    registry: await openTestRegistry(createTemporaryFolder()),
    now: () => clock.now,
    monotonicNow: () => clock.now,
    tokenTtlMs: HOUR_MS,
    gcIntervalMs: 0,
    logger: createLogger("info", (line) => lines.push(line)),
  });
  onTestFinished(() => discovery.close());
  await Promise.all(Array.from({ length: 1020 }, () => discovery.create({ size: 3 })));
  clock.now = NOW + HOUR_MS;
  await discovery.collectExpired();
  expect(lines.filter((line) => line.includes('"token expired"'))).toHaveLength(1000);
  expect(JSON.parse(lines.at(-1) ?? "")).toMatchObject({ deleted: 1020, skipped: 20 });
});

test("expired tokens are collected in batches, and listeners are notified", async () => {
  const { discovery, store, clock } = await setUp();
  const made = await Promise.all(Array.from({ length: 180 }, () => discovery.create({ size: 3 })));
  const collected = waitForDeletions(discovery, 180);
  const index = discovery.tokens.index;
  const creations = store.batches.length;
  clock.now = NOW + HOUR_MS;
  const changes = await collected;
  const tokens = made.map(({ token }) => token);
  // Tokens that expire in the same millisecond are ordered by name in etcd.
  expect(changes.map(({ before }) => before?.token)).toEqual(
    selectByStore({ sqlite: tokens, etcd: tokens.toSorted() }),
  );
  const slices = store.batches.slice(creations).map(({ changes: slice }) => slice.length);
  expect(Math.max(...slices)).toBeLessThanOrEqual(50);
  expect(discovery.tokens.index).toBeGreaterThan(index);
  expect(discovery.tokens.index).toEqual(
    selectByStore<unknown>({ sqlite: index + made.length, etcd: expect.any(Number) }),
  );
  await expect.poll(() => discovery.tokens.stats()).toMatchObject({ clusters: 0 });
  expect(await discovery.tokens.find(made[0]?.token ?? ("" as Token))).toMatchObject({
    type: "gone",
    tombstone: { reason: "expired", at: NOW + HOUR_MS, forgetAt: NOW + 2 * HOUR_MS },
  });
});

test("the collector keeps a token that has not expired yet", async () => {
  const { discovery, clock } = await setUp();
  const old = await discovery.create({ size: 3 });
  const collected = waitForDeletions(discovery, 1);
  clock.now = NOW + 1;
  const young = await discovery.create({ size: 3 });
  clock.now = NOW + HOUR_MS;
  expect((await collected).map(({ before }) => before?.token)).toEqual([old.token]);
  expect(await listClusters(discovery)).toEqual([young]);
});

function fakeRegistry(tokens: ExpiredTokens): Pick<Registry, "runHousekeeping"> {
  return { runHousekeeping: (work) => work(tokens) };
}

test("the collector keeps a token that was extended after the collector had read it", async () => {
  const registry = await openTestRegistry(createTemporaryFolder());
  const housekeep = vi.spyOn(registry, "runHousekeeping").mockResolvedValue();
  let time = NOW;
  const now = (): number => time;
  const discovery = await createDiscovery({
    registry,
    now,
    monotonicNow: now,
    tokenTtlMs: HOUR_MS,
    gcIntervalMs: 1,
  });
  onTestFinished(() => discovery.close());
  const stale = await discovery.create({ size: 3 });
  await discovery.extend(stale.token, HOUR_MS);
  time += HOUR_MS;

  await expect.poll(() => housekeep.mock.lastCall, { interval: 1 }).toBeDefined();
  const batches = [[stale]];
  await housekeep.mock.lastCall?.[0]({
    listExpired: () => Promise.resolve(batches.pop() ?? []),
    forget: () => Promise.resolve(0),
  });
  expect([batches, (await discovery.tokens.find(stale.token)).type]).toEqual([[], "live"]);
});

describe("the expiry collector", () => {
  const clusters = Array.from({ length: 70 }, () => newCluster(3));

  test("removes tokens and then tombstones in batches, and yields to the event loop in between", async () => {
    const order: string[] = [];
    let left = 70;
    let tombstones = 60;
    const collector = new ExpiryCollector({
      intervalMs: 0,
      now: () => NOW,
      logger: silentLogger,
      registry: fakeRegistry({
        listExpired: (_now, limit) => Promise.resolve(clusters.slice(0, Math.min(left, limit))),
        forget: (_now, limit) => {
          const dropped = Math.min(tombstones, limit);
          tombstones -= dropped;
          order.push(`forgot ${dropped}`);
          return Promise.resolve(dropped);
        },
      }),
      deleteExpired: () => {
        left--;
        return Promise.resolve();
      },
    });
    const turns = nextTurn().then(() => order.push(`request served, ${left} left`));
    await Promise.all([collector.collect(), turns]);
    expect(order).toEqual(["request served, 20 left", "forgot 50", "forgot 10"]);
  });

  test("logs a disk error, and retries on the next run", async () => {
    const lines: string[] = [];
    let left = 1;
    let works = false;
    const collector = new ExpiryCollector({
      intervalMs: 0,
      now: () => NOW,
      logger: createLogger("info", (line) => lines.push(line)),
      registry: fakeRegistry({
        listExpired: () => Promise.resolve(clusters.slice(0, left)),
        forget: () => Promise.resolve(0),
      }),
      deleteExpired: () => {
        if (!works) return Promise.reject(new EnvironmentError("disk_full", "the disk is full"));
        left--;
        return Promise.resolve();
      },
    });
    await collector.collect();
    expect(lines.join("")).toContain("the disk is full");
    works = true;
    await collector.collect();
    expect(lines.at(-1)).toContain('"deleted":1');
  });

  test("runs only once at a time, and stops after the current batch", async () => {
    let runs = 0;
    const collector = new ExpiryCollector({
      intervalMs: 0,
      now: () => NOW,
      logger: silentLogger,
      registry: fakeRegistry({
        listExpired: () => {
          runs++;
          return Promise.resolve(clusters.slice(0, 50));
        },
        forget: () => Promise.resolve(0),
      }),
      deleteExpired: () => Promise.resolve(),
    });
    const both = [collector.collect(), collector.collect()];
    expect(both[0]).toBe(both[1]);
    await collector.stop();
    expect(runs).toBe(1);
  });
});

test("the registry tells whether a token has expired, until that token is collected", async () => {
  const registry = await openTestRegistry(createTemporaryFolder());
  let time = NOW;
  const now = (): number => time;
  const settings = { now, monotonicNow: now, tokenTtlMs: HOUR_MS, gcIntervalMs: 0 };
  const discovery = await createDiscovery({ registry, ...settings });
  onTestFinished(() => discovery.close());
  await discovery.create({ size: 3 });
  time += HOUR_MS;
  expect([await registry.hasExpired(time - 1), await registry.hasExpired(time)]).toEqual([false, true]);
  await discovery.collectExpired();
  expect(await registry.hasExpired(time)).toBe(false);
});

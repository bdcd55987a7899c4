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
import { byStore, openTestRegistry } from "#test/support/test-store.ts";
import { HeldStore } from "../support/held-store.ts";
import { BASE_URL, HOUR_MS, listOf, NOW, newCluster } from "../support/make.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

/** Starts a service that collects expired tokens as often as timers allow. */
async function setUp(): Promise<{ discovery: Discovery; store: HeldStore; clock: { now: number } }> {
  const store = new HeldStore();
  const clock = { now: NOW };
  const discovery = await createDiscovery({
    registry: await store.openIn(temporaryFolder()),
    now: () => clock.now,
    monotonicNow: () => clock.now,
    tokenTtlMs: HOUR_MS,
    gcIntervalMs: 1,
  });
  onTestFinished(() => discovery.close());
  return { discovery, store, clock };
}

function gone(discovery: Discovery, count: number): Promise<ClusterChange[]> {
  const changes: ClusterChange[] = [];
  return new Promise((resolve) => {
    discovery.onChange((change) => {
      if (change.after !== undefined) return;
      changes.push(change);
      if (changes.length === count) resolve(changes);
    });
  });
}

test("expired tokens are collected in batches, and listeners are notified", async () => {
  const { discovery, store, clock } = await setUp();
  const made = await Promise.all(
    Array.from({ length: 180 }, () => discovery.create({ size: 3, baseUrl: BASE_URL })),
  );
  const collected = gone(discovery, 180);
  const index = discovery.index;
  const creations = store.batches.length;
  clock.now = NOW + HOUR_MS;
  const changes = await collected;
  const tokens = made.map(({ token }) => token);
  // Tokens that expire in the same millisecond are ordered by name in etcd.
  expect(changes.map(({ before }) => before?.token)).toEqual(
    byStore({ sqlite: tokens, etcd: tokens.toSorted() }),
  );
  const slices = store.batches.slice(creations).map(({ changes: slice }) => slice.length);
  expect(Math.max(...slices)).toBeLessThanOrEqual(50);
  expect(discovery.index).toBeGreaterThan(index);
  expect(discovery.index).toEqual(
    byStore<unknown>({ sqlite: index + made.length, etcd: expect.any(Number) }),
  );
  await expect.poll(() => discovery.stats()).toMatchObject({ clusters: 0 });
  expect(await discovery.find(made[0]?.token ?? ("" as Token))).toMatchObject({
    type: "gone",
    tombstone: { reason: "expired", at: NOW + HOUR_MS, forgetAt: NOW + 2 * HOUR_MS },
  });
});

test("the collector keeps a token that has not expired yet", async () => {
  const { discovery, clock } = await setUp();
  const old = await discovery.create({ size: 3, baseUrl: BASE_URL });
  const collected = gone(discovery, 1);
  clock.now = NOW + 1;
  const young = await discovery.create({ size: 3, baseUrl: BASE_URL });
  clock.now = NOW + HOUR_MS;
  expect((await collected).map(({ before }) => before?.token)).toEqual([old.token]);
  expect(await listOf(discovery.all())).toEqual([young]);
});

function holding(tokens: ExpiredTokens): Pick<Registry, "housekeep"> {
  return { housekeep: (work) => work(tokens) };
}

test("the collector keeps a token that was extended after the collector had read it", async () => {
  const registry = await openTestRegistry(temporaryFolder());
  const housekeep = vi.spyOn(registry, "housekeep").mockResolvedValue();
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
  const stale = await discovery.create({ size: 3, baseUrl: BASE_URL });
  await discovery.extend(stale.token, HOUR_MS);
  time += HOUR_MS;

  await expect.poll(() => housekeep.mock.lastCall, { interval: 1 }).toBeDefined();
  const batches = [[stale]];
  await housekeep.mock.lastCall?.[0]({
    expired: () => Promise.resolve(batches.pop() ?? []),
    forget: () => Promise.resolve(0),
  });
  expect([batches, (await discovery.find(stale.token)).type]).toEqual([[], "live"]);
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
      registry: holding({
        expired: (_now, limit) => Promise.resolve(clusters.slice(0, Math.min(left, limit))),
        forget: (_now, limit) => {
          const dropped = Math.min(tombstones, limit);
          tombstones -= dropped;
          order.push(`forgot ${dropped}`);
          return Promise.resolve(dropped);
        },
      }),
      retire: () => {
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
      registry: holding({
        expired: () => Promise.resolve(clusters.slice(0, left)),
        forget: () => Promise.resolve(0),
      }),
      retire: () => {
        if (!works) return Promise.reject(new EnvironmentError("disk_full", "the disk is full"));
        left--;
        return Promise.resolve();
      },
    });
    await collector.collect();
    expect(lines.join("")).toContain("the disk is full");
    works = true;
    await collector.collect();
    expect(lines.at(-1)).toContain('"retired":1');
  });

  test("runs only once at a time, and stops after the current batch", async () => {
    let runs = 0;
    const collector = new ExpiryCollector({
      intervalMs: 0,
      now: () => NOW,
      logger: silentLogger,
      registry: holding({
        expired: () => {
          runs++;
          return Promise.resolve(clusters.slice(0, 50));
        },
        forget: () => Promise.resolve(0),
      }),
      retire: () => Promise.resolve(),
    });
    const both = [collector.collect(), collector.collect()];
    expect(both[0]).toBe(both[1]);
    await collector.stop();
    expect(runs).toBe(1);
  });
});

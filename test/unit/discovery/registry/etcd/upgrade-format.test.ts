/** A change of the registry's format in a simulated etcd: no front end may use a format that another one misreads. */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import { STALE_MS_MAX } from "#discovery/registry/etcd/etcd-registry.ts";
import { parseMeta } from "#discovery/registry/etcd/meta.ts";
import { needsUpgrade } from "#discovery/registry/etcd/upgrade-format.ts";
import { Deployment, type FrontEnd, LAYOUT } from "#test/sim/registry/deployment.ts";
import type { Machine } from "#test/sim/registry/machine.ts";
import { request, TOKEN } from "#test/unit/discovery/support/make.ts";
import { OLD_CLUSTER } from "#test/unit/discovery/support/old-records.ts";

/** A front end of version 0.6 can go on for this long after the format has changed. */
const FENCE_MS = 10_000;

class Site extends Deployment {
  /** When `meta` last changed from the old format to the new one. */
  fencedAt = Number.NaN;
  /** When another key was first written, since `watchWrites`. */
  writtenAt = Number.NaN;

  constructor() {
    super();
    this.zoneSettings = "settings";
    onTestFinished(() => this.stop());
  }

  get meta() {
    return parseMeta(this.etcd.range({ key: LAYOUT.meta }).pairs[0]);
  }

  put(key: string, value: unknown): void {
    this.etcd.write({ type: "put", key, value: JSON.stringify(value) });
  }

  watchWrites(): void {
    this.etcd.listeners.add((events) => {
      for (const { key, previous } of events) {
        if (key !== LAYOUT.meta) this.writtenAt ||= this.time.now;
        else if (parseMeta(previous).format < this.meta.format) this.fencedAt = this.time.now;
      }
    });
  }

  /** Starts a front end before its store, so that it gets requests during the upgrade. */
  startEarly(): Promise<FrontEnd> {
    return this.time.run(this.start((machine) => (machine.cutUntil = this.time.now + 1000)));
  }
}

/** Tries to create a token until it works, and returns the milliseconds between the new format and the first write. */
async function measureWait(site: Site, { discovery }: FrontEnd): Promise<number> {
  const create = async (): Promise<unknown> =>
    discovery.create({ size: 1 }).catch(() => site.time.sleep(250).then(create));
  await site.time.run(create());
  expect(site.meta).not.toHaveProperty("isUpgrading");
  return site.writtenAt - site.fencedAt;
}

/** Creates a registry with one token, in which version 0.6 has written this key too. */
function createOldSite(key = LAYOUT.updated, value: unknown = []): Site {
  const site = new Site();
  site.put(LAYOUT.tokenKey(TOKEN), { format: 1, isHashed: true, index: 3, writes: [], state: OLD_CLUSTER });
  site.put(key, value);
  site.watchWrites();
  return site;
}

test("front ends that start on a new prefix do not wait", async () => {
  const site = new Site();
  const frontEnds = await site.time.run(Promise.all([site.start(), site.start()]), 100);
  expect(frontEnds.flatMap(({ logged }) => logged)).toEqual([]);
  expect(site.meta.format).toBe(2);
});

describe("the upgrade waits for the front ends of version 0.6", () => {
  test.for([LAYOUT.updated, LAYOUT.wallClock])("if meta is missing, but %s exists", async (key) => {
    const site = createOldSite(key);
    const started = await site.time.run(site.start());
    expect(await measureWait(site, started)).toBeGreaterThanOrEqual(FENCE_MS);
  });

  test("after making them drop their caches, and keeps the other values of meta", async () => {
    const site = createOldSite(LAYOUT.meta, { format: 1, indexFloor: 70, serialBase: 500 });
    const starting = site.start();
    await site.time.pass(1500);
    expect(site.meta.format).toBe(1);
    expect(site.meta.serialBase).toBeGreaterThan(500);
    const started = await site.time.run(starting);
    expect(await measureWait(site, started)).toBeGreaterThanOrEqual(FENCE_MS);
    expect(site.meta.indexFloor).toBe(70);
  });

  test.for(["is still waiting", "was killed"])("in a second front end, if the first one %s", async (fate) => {
    const site = createOldSite();
    const first = await site.startEarly();
    await site.time.pass(5000);
    expect(site.meta).toMatchObject({ format: 2, isUpgrading: true });
    if (fate === "was killed") first.machine.lifetime.abort();
    const started = await site.time.run(site.start());
    expect(await measureWait(site, started)).toBeGreaterThanOrEqual(FENCE_MS);
  });

  test("if the store was unreachable at the start, and is not ready meanwhile", async () => {
    const site = createOldSite();
    const frontEnd = await site.startEarly();
    await site.time.pass(1000);
    expect(() => frontEnd.registry.checkReady()).toThrow("it is being upgraded");
    expect(await measureWait(site, frontEnd)).toBeGreaterThanOrEqual(FENCE_MS);
  });

  test.for([1000, 5000])("if the store is lost after %i ms", async (ms) => {
    const site = createOldSite();
    const cutLater = (machine: Machine) => site.time.after(ms, () => (machine.cutUntil = 20_000));
    const started = await site.time.run(site.start(cutLater));
    expect(await measureWait(site, started)).toBeGreaterThanOrEqual(FENCE_MS);
  });

  test("again if an old snapshot is restored under a running front end", async () => {
    const site = createOldSite();
    const snapshot = site.etcd.revision;
    const frontEnd = await site.time.run(site.start());
    await site.time.run(frontEnd.discovery.deleteToken(TOKEN));
    const serial = frontEnd.registry.index;
    site.etcd.restore(snapshot);
    site.fencedAt = Number.NaN;
    site.writtenAt = Number.NaN;
    // The front end notices the restore with its next probe.
    await site.time.pass(1100);
    expect(await measureWait(site, frontEnd)).toBeGreaterThanOrEqual(FENCE_MS);
    await site.time.pass(2000);
    expect(await site.time.run(frontEnd.discovery.tokens.find(TOKEN))).toMatchObject({ type: "live" });
    expect(frontEnd.registry.index).toBeGreaterThan(serial);
  });
});

test.for([1000, 5000])(
  "a front end that is closed %i ms into the upgrade leaves the rest to the next one",
  async (ms) => {
    const site = createOldSite();
    const { registry, machine, logged } = await site.startEarly();
    await site.time.pass(ms);
    // As with a real client, every call fails once it is closed.
    machine.close = () => void (machine.cutUntil = Infinity);
    await site.time.run(registry.close(), 0);
    const lines = [...logged];
    const { failedCalls } = machine;
    await site.time.pass(2 * FENCE_MS);
    expect(machine.failedCalls - failedCalls, "calls after the close").toBeLessThanOrEqual(1);
    expect(needsUpgrade(site.meta)).toBe(true);
    expect(logged).toEqual(lines);
    const started = await site.time.run(site.start());
    expect(await measureWait(site, started)).toBeGreaterThanOrEqual(FENCE_MS);
  },
);

describe("a front end drops its caches", () => {
  async function startWithCachedToken() {
    const site = new Site();
    const { discovery, registry, machine } = await site.time.run(site.start());
    const { token } = await site.time.run(discovery.create({ size: 1 }));
    await site.time.run(discovery.register(request(1, { token })));
    const onReset = vi.fn<() => void>();
    registry.listeners.add(() => {}, { onReset });
    return { site, machine, onReset, read: () => site.time.run(registry.read(token, "dns")) };
  }

  test("when the registry gets a newer format", async () => {
    const { site, onReset, read } = await startWithCachedToken();
    site.put(LAYOUT.meta, { ...site.meta, format: 3 });
    await site.time.pass(3000);
    expect(onReset).toHaveBeenCalledOnce();
    await expect(read()).rejects.toMatchObject({ code: "registry_newer" });
  });

  test("when they are too old, even if its feed had stopped before the outage", async () => {
    const { site, machine, onReset, read } = await startWithCachedToken();
    // An unreadable value stops the feed.
    site.put(LAYOUT.tokenKey(TOKEN), "damaged");
    await site.time.pass(10);
    machine.cutUntil = Infinity;
    await site.time.pass(STALE_MS_MAX - 10_000);
    expect(onReset).not.toHaveBeenCalled();
    await site.time.pass(20_000);
    expect(onReset).toHaveBeenCalledOnce();
    await expect(read()).rejects.toMatchObject({ code: "registry_unreachable" });
  });
});

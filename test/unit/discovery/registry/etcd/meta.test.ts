/** The registry's format in a simulated etcd: no front end may use a format that another one misreads. */

import { describe, expect, onTestFinished, test, vi } from "vitest";
import { STALE_MS_MAX } from "#discovery/registry/etcd/etcd-registry.ts";
import { parseMeta } from "#discovery/registry/etcd/meta.ts";
import { Deployment, LAYOUT } from "#test/sim/registry/deployment.ts";
import { request, TOKEN } from "#test/unit/discovery/support/make.ts";

class Site extends Deployment {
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
}

test("front ends that start on a new prefix mark it with their format", async () => {
  const site = new Site();
  const frontEnds = await site.time.run(Promise.all([site.start(), site.start()]), 100);
  expect(frontEnds.flatMap(({ logged }) => logged)).toEqual([]);
  expect(site.etcd.range({ key: LAYOUT.meta }).pairs[0]?.value).toContain('"format":2');
});

test("a front end marks a prefix again that has lost the key, and keeps its tokens", async () => {
  const site = new Site();
  const { discovery } = await site.time.run(site.start());
  const { token } = await site.time.run(discovery.create({ size: 1 }));
  site.etcd.write({ type: "delete", key: LAYOUT.meta });
  await site.time.pass(2000);
  expect(site.etcd.range({ key: LAYOUT.meta }).count).toBe(1);
  expect(await site.time.run(discovery.tokens.find(token))).toMatchObject({ type: "live" });
});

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
    site.put(LAYOUT.meta, { ...site.meta, format: 4 });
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

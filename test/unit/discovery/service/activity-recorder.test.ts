/** The figures behind the overview and the status page, with each store. */
import { expect, onTestFinished, test, vi } from "vitest";
import { StoreError, UNREACHABLE } from "#discovery/registry/store.ts";
import {
  addCounts,
  type Counts,
  computeBuckets,
  HOUR_MS,
  HOURS_MAX,
  toDurationClass,
} from "#discovery/rules/admin/activity.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openTestRegistry, STORE } from "#test/support/test-store.ts";
import { request } from "../support/make.ts";

const START = Date.UTC(2026, 0, 2, 3, 30);
const THREE = { size: 3 };

async function open(folder = createTemporaryFolder(), clock = { now: START }) {
  const registry = await openTestRegistry(folder);
  const now = (): number => clock.now;
  const discovery = await createDiscovery({ registry, now, monotonicNow: now, gcIntervalMs: 0 });
  onTestFinished(() => discovery.close());
  return { discovery, registry, clock, folder };
}

async function readTotals({ activity }: Discovery): Promise<Counts> {
  return addCounts(runToEnd(computeBuckets(await activity.read(), "month")).map(({ counts }) => counts));
}

test("tokens, completions, their duration and refusals are counted once and survive a restart", async () => {
  const { discovery, clock, folder } = await open();
  const { token } = await discovery.create({ ...THREE, size: 1 });
  await discovery.create(THREE);
  await discovery.activity.save();
  clock.now += 40_000;
  await discovery.register(request(1, { token }));
  await discovery.register(request(2, { token }));
  await expect(discovery.create({ ...THREE, size: 1000 })).rejects.toThrow("size");
  const expected = { created: 2, completed: 1, refused: 1, [toDurationClass(40_000)]: 1 };
  expect(await readTotals(discovery)).toEqual(expected);
  await discovery.close();
  expect(await readTotals((await open(folder, clock)).discovery)).toEqual(expected);
});

test("the figures are stored within 30 s, and an idle service stores none", async () => {
  vi.useFakeTimers({ toFake: ["setInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const { discovery, registry, clock } = await open();
  await discovery.create(THREE);
  vi.advanceTimersByTime(30_000);
  await expect
    .poll(async () => [...(await registry.readActivity()).values()].join())
    .toContain('"created":1');
  const change = vi.spyOn(registry, "changeActivity");
  clock.now += 2 * HOUR_MS;
  await discovery.activity.save();
  await discovery.close();
  expect(change).not.toHaveBeenCalled();
});

if (STORE === "etcd")
  test("the figures of several front ends add up", async () => {
    const { discovery, folder, clock } = await open();
    const all = [discovery, (await open(folder, clock)).discovery, (await open(folder, clock)).discovery];
    for (const each of all) each.activity.include(() => ({ queries: 7 }));
    await Promise.all(all.map((each) => each.activity.save()));
    for (const each of all) expect(await readTotals(each)).toEqual({ queries: 21 });
  });

test("an hour replaces the record from 31 days earlier", async () => {
  const { discovery, registry, clock } = await open();
  let queries = 0;
  discovery.activity.include(() => ({ queries }));
  for (const added of [100, 20, 3]) {
    queries += added;
    await discovery.activity.save();
    clock.now += HOURS_MAX * HOUR_MS;
  }
  expect((await registry.readActivity()).size).toBe(2);
  expect((await discovery.activity.read()).hours.map(({ counts }) => counts)).toEqual([{ queries: 3 }]);
});

test("a failed write is repeated, unless it may have been applied", async () => {
  const { discovery, registry } = await open();
  await discovery.activity.save();
  const real = registry.changeActivity.bind(registry);
  const failure = new StoreError(UNREACHABLE, "", "down");
  vi.spyOn(registry, "changeActivity")
    .mockRejectedValueOnce(failure)
    .mockImplementationOnce((name, change) => real(name, change).then(() => Promise.reject(failure)));
  await discovery.create(THREE);
  for (let attempt = 0; attempt < 3; attempt++) await discovery.activity.save();
  expect(await readTotals(discovery)).toEqual({ created: 1 });
});

test("the hours of an outage are gaps, idle hours are zero, and a quick restart is no outage", async () => {
  const { discovery, folder, clock } = await open();
  await discovery.close();
  clock.now += 3 * HOUR_MS;
  await (await open(folder, clock)).discovery.close();
  clock.now += 60_000;
  const { activity } = (await open(folder, clock)).discovery;
  clock.now += 2 * HOUR_MS;
  const read = await activity.read();
  expect(read.outages).toEqual([[START, START + 3 * HOUR_MS]]);
  const marks = runToEnd(computeBuckets(read, "day")).map(({ counts }) => (counts === undefined ? "-" : "0"));
  expect(marks.join("")).toBe(`${"-".repeat(18)}0--000`);
});

/** Eviction by several front ends that share one simulated etcd. */
import { expect, onTestFinished, test } from "vitest";
import { isCluster } from "#discovery/rules/cluster-rules.ts";
import { Deployment, type FrontEnd } from "#test/sim/registry/deployment.ts";
import { listWrites } from "#test/sim/registry/memory-etcd.ts";
import { BASE_URL, HOUR_MS, request } from "../support/make.ts";

/** Starts two front ends, and fills their registry with unused tokens that are an hour old. */
async function fill() {
  const site = new Deployment();
  onTestFinished(() => site.stop());
  const { time } = site;
  let skippedMs = 0;
  const now = (): number => time.now + skippedMs;
  const start = () =>
    time.run(site.start(undefined, { storageBytesMax: 2 * 1024 * 1024, now, monotonicNow: now }));
  const a = await start();
  const b = await start();
  for (let network = 0; network < 24; network++) {
    const caller = { from: `198.51.${network}.1` };
    const create = () => a.discovery.create({ size: 3, baseUrl: BASE_URL, caller });
    await time.run(Promise.allSettled(Array.from({ length: 20 }, create)));
  }
  await time.pass(1000);
  skippedMs = HOUR_MS;
  const listEvicted = async () =>
    (await time.run(b.registry.scan(undefined))).states.filter((it) => !isCluster(it));
  return { time, a, b, listEvicted };
}

const countEvictions = ({ discovery }: FrontEnd): number => discovery.evictor.evicted.tokens;

test("two front ends that evict at once free the shortage only once", async () => {
  const { time, a, b, listEvicted } = await fill();
  await time.run(Promise.all([a, b].map(({ discovery }) => discovery.evictor.evict())));
  expect(countEvictions(a)).toBeGreaterThan(0);
  expect(countEvictions(b)).toBe(0);
  expect(await listEvicted()).toHaveLength(countEvictions(a));
});

test("another front end finishes the eviction of one that dies half-way", async () => {
  const { time, a, b, listEvicted } = await fill();
  const update = a.registry.update.bind(a.registry);
  const stored: Promise<unknown>[] = [];
  const died = Promise.withResolvers<void>();
  a.registry.update = (token, decide) => {
    if (stored.length === 3) {
      void Promise.all(stored).then(() => died.resolve(a.machine.lifetime.abort()));
      return new Promise(() => undefined);
    }
    const updated = update(token, decide);
    stored.push(updated);
    return updated;
  };
  void a.discovery.evictor.evict();
  await time.run(died.promise);
  await time.run(b.discovery.evictor.evict());
  expect(await listEvicted()).toHaveLength(3);

  // The dead front end's lock expires.
  await time.pass(15_000);
  await time.run(b.discovery.evictor.evict());
  expect(countEvictions(b)).toBeGreaterThan(0);
  expect(await listEvicted()).toHaveLength(3 + countEvictions(b));
});

test("a member that registers at another front end saves its token from an eviction that is already on its way", async () => {
  const { time, a, b, listEvicted } = await fill();
  const update = a.registry.update.bind(a.registry);
  const registrations: Promise<unknown>[] = [];
  a.machine.plan = (txn) => (listWrites(txn).length > 0 ? { arrivesMs: 500 } : {});
  a.registry.update = (token, decide) => {
    const from = `10.1.${registrations.length}.1`;
    registrations.push(time.sleep(100).then(() => b.discovery.register(request(1, { token, from }))));
    return update(token, decide);
  };
  await time.run(a.discovery.evictor.evict());
  expect(await time.run(Promise.all(registrations))).not.toHaveLength(0);
  expect(await listEvicted()).toEqual([]);
});

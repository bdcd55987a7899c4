import { expect, test, vi } from "vitest";
import { NameCache } from "#discovery/follow/name-cache.ts";
import { stopClock } from "#test/support/stop-clock.ts";

const TIMEOUT_MS = 10_000;

/** A resolver that knows the names in `hosts` at once, and times out for all others. */
function setUp(hosts: Record<string, string[]> = {}) {
  stopClock("setTimeout");
  const lookups: { name: string; at: number }[] = [];
  const running = { now: 0, most: 0 };
  const cache = new NameCache(async (name) => {
    lookups.push({ name, at: performance.now() });
    running.most = Math.max(running.most, ++running.now);
    const found = hosts[name];
    if (found === undefined) await new Promise((resolve) => setTimeout(resolve, TIMEOUT_MS));
    running.now--;
    if (!found?.length) throw new Error(`cannot resolve ${name}`);
    return found;
  });
  /** Asks for all names every second, and returns the seconds until the last of them has an address. */
  const countSeconds = async (names: readonly string[], limit: number): Promise<number> => {
    for (let seconds = 0; seconds < limit; seconds++) {
      const answers = Promise.all(names.map((name) => cache.lookUp(name)));
      await vi.advanceTimersByTimeAsync(1000);
      if ((await answers).at(-1) !== undefined) return seconds;
    }
    return limit;
  };
  return { cache, lookups, running, countSeconds };
}

const listNames = (count: number, format: (n: number) => string): string[] =>
  Array.from({ length: count }, (_, n) => format(n));

test("a name's addresses come in their shortest form, each once, and at most sixteen", async () => {
  const { cache } = setUp({
    "a.test": ["fd00:0:0:0:0:0:0:1", "::ffff:10.0.0.1", "10.0.0.1", "fe80::1%eth0"],
    "many.test": listNames(100, (n) => `10.0.0.${n}`),
  });
  expect(await cache.lookUp("a.test")).toEqual(["fd00::1", "10.0.0.1", "fe80::1"]);
  expect(await cache.lookUp("many.test")).toHaveLength(16);
});

test("the requests of one look share a lookup, and the next look sees a new address", async () => {
  const hosts = { "a.test": ["10.0.0.1"] };
  const { cache, lookups } = setUp(hosts);
  await Promise.all([cache.lookUp("a.test"), cache.lookUp("a.test")]);
  await cache.lookUp("a.test");
  expect(lookups).toHaveLength(1);
  hosts["a.test"] = ["10.0.0.2"];
  vi.advanceTimersByTime(10_000);
  expect(await cache.lookUp("a.test")).toEqual(["10.0.0.2"]);
});

test("a name keeps its last addresses while its lookups fail", async () => {
  const hosts = { "a.test": ["10.0.0.1"] };
  const { cache, lookups } = setUp(hosts);
  await cache.lookUp("a.test");
  hosts["a.test"] = [];
  vi.advanceTimersByTime(10_000);
  expect(await cache.lookUp("a.test")).toEqual(["10.0.0.1"]);
  expect(lookups).toHaveLength(2);
});

test("callers wait half a second for a stuck resolver, and only once", async () => {
  const { cache } = setUp({ "a.test": ["10.0.0.1"] });
  await cache.lookUp("a.test");
  vi.advanceTimersByTime(10_000);
  const askBoth = (): Promise<unknown> => Promise.all([cache.lookUp("dead.test"), cache.lookUp("a.test")]);
  const first = askBoth();
  await vi.advanceTimersByTimeAsync(500);
  expect(await first).toEqual([undefined, ["10.0.0.1"]]);
  expect(await askBoth()).toEqual([undefined, ["10.0.0.1"]]);
});

test("a name that fails is looked up again after pauses that double, up to ten minutes", async () => {
  const { lookups, countSeconds } = setUp({ "gone.test": [] });
  await countSeconds(["gone.test"], 2400);
  const pauses = lookups.slice(1).map(({ at }, n) => (at - (lookups[n]?.at ?? 0)) / 1000);
  expect(pauses).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600]);
});

test("a hundred names in a dead domain delay a good name by one timeout, and never run side by side", async () => {
  const { running, countSeconds } = setUp({ "m.prod.test": ["10.0.0.1"] });
  const dead = listNames(100, (n) => `m${n}.lab.test`);
  expect(await countSeconds([...dead, "m.prod.test"], 60)).toBeLessThanOrEqual(10);
  expect(running.most).toBe(1);
});

test("names in a dead domain come last, even if they are newer and are asked for as often", async () => {
  const { cache, lookups } = setUp({ "m.prod.test": ["10.0.0.1"] });
  for (const name of ["a.lab.test", "m.prod.test", "b.lab.test"]) void cache.lookUp(name);
  await vi.advanceTimersByTimeAsync(TIMEOUT_MS);
  expect(lookups.map(({ name }) => name)).toEqual(["a.lab.test", "m.prod.test", "b.lab.test"]);
});

test("a sweep through tokens in ever new dead domains does not starve a name that is asked for regularly", async () => {
  const { cache, lookups } = setUp({ "m.prod.test": ["10.0.0.1"] });
  void cache.lookUp("first.dead.test");
  for (let second = 0; second < 20; second++) {
    if (second % 10 === 0) void cache.lookUp("m.prod.test");
    for (const name of listNames(100, (n) => `m.t${second}-${n}.test`)) void cache.lookUp(name);
    await vi.advanceTimersByTimeAsync(1000);
  }
  expect(lookups.map(({ name }) => name)).toContain("m.prod.test");
});

test("beyond 20,000 names, the oldest is forgotten", async () => {
  const { cache } = setUp({ "a.test": ["10.0.0.1"] });
  await cache.lookUp("a.test");
  for (const name of listNames(20_000, (n) => `m${n}.lab.test`)) void cache.lookUp(name);
  const answer = cache.lookUp("a.test");
  await vi.advanceTimersByTimeAsync(500);
  expect(await answer).toBeUndefined();
});

/** Token expiry under a system clock that jumps, with the real store and collector. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { createLogger } from "#lib/log/logger.ts";
import { openTestRegistry } from "#test/support/test-store.ts";
import { HOUR_MS, NOW } from "../support/make.ts";
import { createTemporaryFolder } from "../support/temporary-folder.ts";

const DAY_MS = 24 * HOUR_MS;

async function start(jump = 0, folder = createTemporaryFolder()) {
  const clock = { elapsed: 0, jump };
  const registry = await openTestRegistry(folder);
  const collect = vi.spyOn(registry, "runHousekeeping");
  const logged: string[] = [];
  const discovery = await createDiscovery({
    logger: createLogger("info", (line) => logged.push(line)),
    registry,
    now: () => NOW + clock.elapsed + clock.jump,
    monotonicNow: () => clock.elapsed,
    tokenTtlMs: DAY_MS,
    gcIntervalMs: 1,
  });
  onTestFinished(() => discovery.close());
  return {
    clock,
    logged,
    discovery,
    create: async () => (await discovery.create({ size: 3 })).token,
    survivesCollection: async (token: Token) => {
      collect.mockClear();
      await vi.waitUntil(() => collect.mock.calls.length >= 2, { interval: 1, timeout: 30_000 });
      return (await discovery.tokens.find(token)).type === "live";
    },
  };
}

test("a forward clock jump expires a token only after the jump has lasted an hour", async () => {
  const { clock, create, survivesCollection } = await start();
  const old = await create();
  clock.jump = 10 * DAY_MS;
  const young = await create();
  clock.elapsed = HOUR_MS - 1;
  expect(await survivesCollection(old)).toBe(true);
  clock.elapsed = HOUR_MS;
  expect([await survivesCollection(old), await survivesCollection(young)]).toEqual([false, true]);
});

test("clock jumps shorter than an hour do not add up to expire a token", async () => {
  const { clock, create, survivesCollection } = await start();
  const token = await create();
  for (const days of [10, 0, 10, 20, -10, 10]) {
    clock.jump = days * DAY_MS;
    clock.elapsed += 0.6 * HOUR_MS;
    expect(await survivesCollection(token)).toBe(true);
  }
});

test("a token created during a backward clock jump gets its full lifetime", async () => {
  const { clock, create, survivesCollection } = await start();
  clock.jump = -10 * DAY_MS;
  const token = await create();
  clock.jump = 0;
  clock.elapsed = DAY_MS - 1;
  expect(await survivesCollection(token)).toBe(true);
  clock.elapsed = DAY_MS;
  expect(await survivesCollection(token)).toBe(false);
});

test("restarts with a wrong clock expire nothing", async () => {
  const folder = createTemporaryFolder();
  const tokens: Token[] = [];
  for (const days of [0, 10, 10, -10, 0]) {
    const { discovery, create, survivesCollection } = await start(days * DAY_MS, folder);
    tokens.push(await create());
    for (const token of tokens) expect(await survivesCollection(token)).toBe(true);
    await discovery.close();
  }
});

test("downtime is not logged as a clock jump, but a jump while running and a start in the past are", async () => {
  const folder = createTemporaryFolder();
  const levels = async (atStart: number, later = atStart) => {
    const { discovery, clock, create, logged } = await start(atStart, folder);
    clock.jump = later;
    await create();
    await discovery.close();
    return logged
      .filter((line) => line.includes("difference-ms"))
      .map((line) => /"level":"(\w+)/.exec(line)?.[1]);
  };
  expect(await levels(0)).toEqual([]);
  expect(await levels(DAY_MS)).toEqual(["info"]);
  expect(await levels(0, DAY_MS)).toEqual(["warn"]);
  expect(await levels(-DAY_MS)).toEqual(["warn"]);
});

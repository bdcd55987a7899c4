/** Work that no client waits for must log its failures, except for an outage of the store, which is logged once elsewhere. */
import { expect, onTestFinished, test, vi } from "vitest";
import { StoreError, UNREACHABLE } from "#discovery/registry/store.ts";
import { ExpiryCollector } from "#discovery/service/expiry.ts";
import { logFailure } from "#discovery/service/log-failure.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openTestRegistry, STORE } from "#test/support/test-store.ts";
import { newCluster } from "../support/make.ts";

const ERRORS = {
  "an outage": new StoreError(UNREACHABLE, "", "no member answers"),
  "a full disk": new EnvironmentError("registry_full", "disk full"),
  "a bug": new TypeError("oops"),
};

function openLog() {
  const lines: object[] = [];
  return { lines, logger: createLogger("info", (line) => lines.push(JSON.parse(line) as object)) };
}

test.for([
  ["an outage", []],
  ["a full disk", [{ level: "warn" }]],
  ["a bug", [{ level: "error" }]],
] as const)("a collection that fails because of %s logs %j", async ([cause, logged]) => {
  const { lines, logger } = openLog();
  const registry = { runHousekeeping: () => Promise.reject(ERRORS[cause]) };
  await new ExpiryCollector({
    registry,
    logger,
    now: () => 0,
    intervalMs: 0,
    deleteExpired: () => Promise.resolve(),
  }).collect();
  expect(lines).toMatchObject(logged);
});

test("a collection logs how many tokens and tombstones it has deleted", async () => {
  const { lines, logger } = openLog();
  const batches = [[newCluster(3)]];
  const tokens = {
    listExpired: () => Promise.resolve(batches.pop() ?? []),
    forget: () => Promise.resolve(1),
  };
  const registry = { runHousekeeping: (sweep: (expired: typeof tokens) => Promise<void>) => sweep(tokens) };
  await new ExpiryCollector({
    registry,
    logger,
    now: () => 0,
    intervalMs: 0,
    deleteExpired: () => Promise.resolve(),
  }).collect();
  expect(lines).toMatchObject([{ deleted: 1, forgotten: 1 }]);
});

test.for([
  ["an outage", []],
  ["a full disk", [{ code: "registry_full" }]],
] as const)("two requests that fail because of %s within a second log %j", ([cause, logged]) => {
  stopClock();
  const { lines, logger } = openLog();
  for (const request of ["first", "second"]) logFailure(logger, request, ERRORS[cause]);
  expect(lines).toMatchObject(logged);
});

// The etcd client has timers of its own.
if (STORE === "sqlite")
  test("a service that cannot store the time logs that and continues, and closes its registry only once", async () => {
    const { lines, logger } = openLog();
    const registry = await openTestRegistry(createTemporaryFolder());
    stopClock("setInterval", "clearInterval");
    const discovery = await createDiscovery({ registry, logger });
    onTestFinished(() => discovery.close());
    const saveTime = vi.spyOn(registry, "saveTime");
    for (const cause of ["an outage", "a full disk"] as const) {
      saveTime.mockRejectedValueOnce(ERRORS[cause]);
      await discovery.saveTime();
    }
    expect(lines).toMatchObject([{ level: "warn", error: expect.stringContaining("disk full") as string }]);

    const close = vi.spyOn(registry, "close");
    await Promise.all([discovery.close(), discovery.close()]);
    expect([close.mock.calls.length, vi.getTimerCount()]).toEqual([1, 0]);
  });

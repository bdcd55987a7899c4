/** Killed with SIGKILL under load: nothing acknowledged is lost, nothing is given twice, no waiter misses a member. */
import { expect, test } from "vitest";
import { SEED } from "#test/support/seed.ts";
import { byStore } from "#test/support/test-store.ts";
import { startDirect } from "./direct.ts";
import { startOverHttp } from "./over-http.ts";
import { torture } from "./torture.ts";

/** Kills in each of the two ways; `npm run torture` makes hundreds. With etcd, a kill cannot tear a write. */
const rounds = Number(process.env["QUORATE_TORTURE_ROUNDS"] ?? byStore({ sqlite: 20, etcd: 4 }));
const TIMEOUT_MS = 300_000 + 5000 * rounds;

test.concurrent("SIGKILL loses no acknowledged change (direct calls)", { timeout: TIMEOUT_MS }, async () => {
  const summary = await torture({ start: startDirect, seed: SEED, rounds });
  expect(summary.kills).toBe(rounds);
  expect(summary.registrations).toBeGreaterThan(rounds);
});

test.concurrent("SIGKILL loses no acknowledged change (over HTTP)", { timeout: TIMEOUT_MS }, async () => {
  const summary = await torture({ start: startOverHttp, seed: SEED + 1, rounds });
  expect(summary.kills).toBe(rounds);
  expect(summary.registrations).toBeGreaterThan(rounds);
});

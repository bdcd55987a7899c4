/**
 * Kills the service with SIGKILL under load. No acknowledged change may be lost, no index assigned twice, and no
 * waiting client may miss a member.
 */

import { expect, test } from "vitest";
import { torture } from "#test/rigs/torture/torture.ts";
import { startDirect, startOverHttp } from "#test/rigs/torture/transports.ts";
import { nothing } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { SEED } from "#test/support/seed.ts";
import { selectByStore } from "#test/support/test-store.ts";

/**
 * The number of kills for each of the two transports; `node scripts/torture.ts` makes hundreds. With etcd as the store, a kill
 * cannot tear a write, so fewer are needed.
 */
const rounds = Number(process.env["TEST_TORTURE_ROUNDS"] ?? selectByStore({ sqlite: 20, etcd: 4 }));
const TIMEOUT_MS = 300_000 + 5000 * rounds;

test.concurrent("SIGKILL loses no acknowledged change (direct calls)", {
  timeout: TIMEOUT_MS,
}, async (context) => {
  const [lab] = openLab(context, nothing);
  const summary = await torture(lab, { start: startDirect, seed: SEED, rounds });
  expect(summary.kills).toBe(rounds);
  expect(summary.registrations).toBeGreaterThan(rounds);
});

test.concurrent("SIGKILL loses no acknowledged change (over HTTP)", {
  timeout: TIMEOUT_MS,
}, async (context) => {
  const [lab] = openLab(context, nothing);
  const summary = await torture(lab, { start: startOverHttp, seed: SEED + 1, rounds });
  expect(summary.kills).toBe(rounds);
  expect(summary.registrations).toBeGreaterThan(rounds);
});

/** When the SQLite registry commits, and what it counts. */
import Database from "better-sqlite3";
import { expect, test, vi } from "vitest";
import type { Registry } from "#discovery/registry/registry.ts";
import { type TokenRow, toRow } from "#discovery/registry/sqlite/sqlite-rows.ts";
import type { Token, TokenRecord } from "#discovery/rules/cluster.ts";
import { getCluster } from "#discovery/rules/token-state.ts";
import { Random } from "#test/sim/random.ts";
import { SEED } from "#test/support/seed.ts";
import { FULL_RECORDS, OTHER_RECORDS } from "#test/unit/discovery/support/full-records.ts";
import { HOUR_MS, NOW, newCluster, request, withRegistrations } from "#test/unit/discovery/support/make.ts";
import { newNumberedCluster } from "#test/unit/discovery/support/numbered.ts";
import { createSqliteStore, putRecord } from "#test/unit/discovery/support/raw-store.ts";

test("a commit waits for a timer while many clusters are writing, but never for a lone cluster", async () => {
  const registry = await createSqliteStore().open();
  // With a stopped clock, no pause is over before the next change arrives.
  vi.spyOn(performance, "now").mockReturnValue(1000);
  const countTimers = () => process.getActiveResourcesInfo().filter((type) => type === "Timeout").length;
  const commit = async (records: readonly TokenRecord[]): Promise<string> => {
    const before = countTimers();
    const stored = Promise.all(records.map((record) => putRecord(registry, record)));
    const hasTimer = countTimers() > before;
    await stored;
    return hasTimer ? "paused" : "at once";
  };
  const lone = [1, 2, 3, 4, 5].map((n) => withRegistrations(newCluster(5), request(n)));
  const many = [2, 3, 4, 5, 6].map(newNumberedCluster);

  expect([await commit(lone), await commit(lone)]).toEqual(["at once", "at once"]);
  expect([await commit(many), await commit(many)]).toEqual(["at once", "paused"]);
  expect([await commit(lone), await commit(lone)]).toEqual(["paused", "at once"]);
});

test("after random changes, the usage equals what a restart counts, and every column follows from its record", async () => {
  const random = new Random(SEED);
  const store = createSqliteStore();
  const registry = await store.open();
  const samples = [FULL_RECORDS, OTHER_RECORDS].flatMap(({ open, dns, signed }) => [
    open,
    dns,
    signed,
    newCluster(3),
  ]);
  const change = (token: Token) =>
    registry.update(token, (state, nextIndex) => {
      const cluster = getCluster(state);
      const createdIndex = cluster?.createdIndex ?? nextIndex;
      const next =
        cluster && random.chance(300)
          ? FULL_RECORDS.tombstone
          : { ...random.pick(samples), createdIndex, settings: {} };
      const createdBy = random.chance(300) ? "team" : undefined;
      return {
        result: undefined,
        states: [{ ...next, token, createdBy, idempotencyHash: undefined }],
        events: 1,
      };
    });
  for (let batch = 0; batch < 20; batch++) {
    await Promise.all(Array.from({ length: 10 }, () => change(`custom/${random.below(12)}` as Token)));
    await registry.runHousekeeping(async (tokens) => void (await tokens.forget(NOW + 2 * HOUR_MS, 1)));
  }
  const counted = await readUsage(registry);
  await registry.close();
  const db = new Database(store.path);
  const rows = db.prepare<[], TokenRow>("SELECT * FROM tokens").all();
  db.close();
  expect(rows).toEqual(rows.map((row) => toRow(JSON.parse(row.record) as TokenRecord, row.created_index)));
  expect(await readUsage(await store.open())).toEqual(counted);
});

async function readUsage(registry: Registry): Promise<object> {
  const { clusters, complete, members } = await registry.stats();
  const { sums, health } = registry.usage;
  return { clusters, complete, members, sums, health: health.getCountsAt(NOW) };
}

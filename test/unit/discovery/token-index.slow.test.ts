import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import { openSqliteStore } from "#discovery/registry/sqlite/sqlite.ts";
import { newNumberedCluster, save } from "./support/numbered.ts";
import { createTemporaryFolder } from "./support/temporary-folder.ts";

describe("the SQLite token index", () => {
  /** Opens a registry with helpers that add tokens, look them up, and read how far the file's index has come. */
  async function openGrowingRegistry(path: string) {
    let store = await openSqliteStore(path);
    let made = 0;
    return {
      async create(count: number): Promise<void> {
        for (let left = count; left > 0; left -= 1000) {
          const changes = Array.from({ length: Math.min(left, 1000) }, (_change, at) =>
            save(newNumberedCluster(made + at + 1)),
          );
          made += changes.length;
          await store.commit(changes, made + 1);
        }
      },
      missing(): number[] {
        const gone: number[] = [];
        for (let n = 1; n <= made; n += 37) {
          const found = store.load(newNumberedCluster(n).token);
          if (found === undefined || !("size" in found) || found.createdIndex !== n + 1) gone.push(n);
        }
        return gone;
      },
      async restart(): Promise<{ readonly until: number; readonly entered: number }> {
        await store.close();
        const db = new Database(path);
        const state = db
          .prepare<[], { until: number; entered: number }>(
            "SELECT indexed_until AS until, (SELECT count(*) FROM token_index) AS entered FROM registry",
          )
          .get();
        db.close();
        store = await openSqliteStore(path);
        return state ?? { until: 0, entered: 0 };
      },
      close: () => store.close(),
    };
  }

  // 65,536 tokens fill a generation, which is then written to the index during the next 32,768 creations.
  test("is built during later creations, and tokens can be found throughout", async () => {
    const registry = await openGrowingRegistry(join(createTemporaryFolder(), "registry.db"));
    for (const count of [65_000, 1000, 15_000, 20_000, 30_000]) {
      await registry.create(count);
      expect(registry.missing()).toEqual([]);
    }
    const { until, entered } = await registry.restart();
    expect(until).toBeGreaterThan(65_536);
    expect(entered).toBeGreaterThan(65_536);
    expect(registry.missing()).toEqual([]);
    await registry.close();
  });

  test("makes progress across frequent restarts, and tokens can be found throughout", async () => {
    const registry = await openGrowingRegistry(join(createTemporaryFolder(), "registry.db"));
    const states: (readonly [until: number, entered: number])[] = [];
    for (const count of [40_000, 30_000, 10_000, 10_000, 50_000, 10_000]) {
      await registry.create(count);
      expect(registry.missing()).toEqual([]);
      const { until, entered } = await registry.restart();
      states.push([until, entered]);
      expect(registry.missing()).toEqual([]);
    }
    expect(states[0]).toEqual([0, 0]);
    expect(states.at(-1)?.[0]).toBeGreaterThan(70_000);
    // Token number n was created at index n + 1.
    expect(states.at(-1)?.[1]).toBeGreaterThanOrEqual((states.at(-1)?.[0] ?? 0) - 1);
    await registry.close();
  });
});

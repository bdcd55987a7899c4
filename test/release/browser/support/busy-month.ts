/** Stores a month of invented activity and outages in a SQLite registry, for the pages with charts. */
import { join } from "node:path";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import { HOUR_MS, HOURS_MAX, type Interval, toDurationClass } from "#discovery/rules/admin/activity.ts";

export async function storeBusyMonth(dataDir: string): Promise<void> {
  const store = await openSqliteRegistry(join(dataDir, "registry.db"));
  const now = Date.now();
  const ago = (from: number, to: number): Interval => [now - from * HOUR_MS, now - to * HOUR_MS];
  const outages = [ago(460, 400), ago(200.1, 200), ago(11, 7.8), ago(3.05, 3)];
  await store.changeActivity("uptime", () => ({ since: now - 900 * HOUR_MS, outages }));
  for (let at = 0; at < HOURS_MAX; at++) {
    const hour = Math.floor(now / HOUR_MS) - at;
    if (outages.some(([from, to]) => from <= hour * HOUR_MS && to >= (hour + 1) * HOUR_MS)) continue;
    const load = (1.2 + Math.sin(at / 3.8)) * (2 + Math.sin(at / 27)) * (1.5 - at / HOURS_MAX);
    const counts = {
      created: Math.round(30 * load),
      completed: Math.round(22 * load),
      refused: at % 97 === 5 ? 900 : at % 3,
      queries: Math.round(9000 * (2 + load)),
      [toDurationClass(40_000 + 9000 * load)]: Math.round(22 * load),
    };
    await store.changeActivity(String(hour % HOURS_MAX), () => ({ hour, counts, bytes: 9e8 - at * 8e5 }));
  }
  await store.close();
}

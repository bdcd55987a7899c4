import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { copyRegistry } from "#discovery/registry/copy/copy-registry.ts";
import { recordBackup } from "#discovery/registry/record-backup.ts";
import { readFormat } from "#discovery/registry/sqlite/migrations.ts";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { createLoggerWithSink, silentLogger } from "#lib/log/logger.ts";
import { convertRegistry } from "#migrations/sqlite-registry.ts";
import { LAYOUT } from "#test/sim/registry/deployment.ts";
import { crashAtEveryStep } from "#test/support/crash-at-every-step.ts";
import { ETCD, SQLITE } from "../discovery/support/crashable-store.ts";
import { listClusters, NOW, newCompleteCluster, TOKEN } from "../discovery/support/make.ts";
import { createSqliteStore, putRecord } from "../discovery/support/raw-store.ts";
import { getOldToken, writeOldSqlite } from "./support/old-registry.ts";

function createOldRegistry(count: number, changes?: string): string {
  const path = join(SQLITE.create(), "registry.db");
  writeOldSqlite(path, count, changes);
  return path;
}

function useFile<T>(path: string, work: (db: Database.Database) => T): T {
  const db = new Database(path);
  try {
    return work(db);
  } finally {
    db.close();
  }
}

async function readTokens(path: string, logger = silentLogger): Promise<Token[]> {
  const registry = await openSqliteRegistry(path, logger);
  const clusters = await listClusters(registry);
  await registry.close();
  return clusters.map(({ token }) => token);
}

const listOldTokens = (count: number) => Array.from({ length: count }, (_, at) => getOldToken(at + 1));

test("the first start converts an old registry and logs that, and older versions then reject it", async () => {
  const path = createOldRegistry(250);
  const logged: unknown[] = [];
  const logger = createLoggerWithSink("info", (entry) => logged.push(entry));
  expect(await readTokens(path, logger)).toEqual(listOldTokens(250));
  expect(logged).toContainEqual(
    expect.objectContaining({ msg: "converting the registry", done: 0, total: 250 }),
  );
  expect(logged).toContainEqual(expect.objectContaining({ msg: "converted the registry", from: 8, to: 22 }));
  logged.length = 0;
  await readTokens(path, logger);
  expect(logged).toEqual([]);
});

test("a conversion keeps the registry's index and time", async () => {
  const registry = await openSqliteRegistry(createOldRegistry(2));
  expect([registry.index, await registry.readSavedTime()]).toEqual([29, NOW]);
  await registry.close();
});

test("after a crash at any step of a conversion, the next start has all tokens", async () => {
  const path = createOldRegistry(3);
  const steps = await crashAtEveryStep({
    storage: SQLITE.storage(dirname(path)),
    model: () => [listOldTokens(3)],
    run: () => readTokens(path),
    crashed: { "the next start": (copy) => readTokens(join(copy, "registry.db")) },
  });
  expect(steps.join()).toContain("registry.db-wal");
});

test("wherever a conversion meets a full disk, the registry stays as it was", async () => {
  const path = createOldRegistry(120);
  const before = readFileSync(path);
  const db = new Database(path);
  let failures = 0;
  for (let pages = Number(db.pragma("page_count", { simple: true })); readFormat(db) === 8; pages += 6) {
    db.pragma(`max_page_count = ${pages}`);
    const error = await convertRegistry(db, silentLogger).catch((thrown: { code: string }) => thrown);
    if (error === undefined) continue;
    failures++;
    expect([error.code, readFileSync(path).equals(before)]).toEqual(["SQLITE_FULL", true]);
  }
  db.close();
  expect(failures).toBeGreaterThan(5);
  expect(await readTokens(path)).toEqual(listOldTokens(120));
});

test("a damaged token keeps its data and its domain, and the others are converted", async () => {
  const path = createOldRegistry(
    2,
    "UPDATE clusters SET refusals = '[{', domain_path = 'com.example' WHERE created_index = 10",
  );
  const registry = await openSqliteRegistry(path);
  await expect(registry.read(getOldToken(1))).rejects.toMatchObject({ code: "record_damaged" });
  expect(await registry.findDomainOwner("example.com")).toBe(getOldToken(1));
  expect(await listClusters(registry)).toMatchObject([{ token: getOldToken(2) }]);
  await registry.close();
  expect(useFile(path, (db) => db.prepare("SELECT record FROM tokens").pluck().get())).toContain("10.0.0.2");
});

test("a registry whose index hides a member is not converted", async () => {
  const path = createOldRegistry(2);
  useFile(path, (db) => {
    db.unsafeMode().exec(`PRAGMA writable_schema = ON;
      UPDATE sqlite_schema SET sql = 'CREATE INDEX members_by_cluster ON members (created_index)'
      WHERE name = 'members_by_cluster'`);
  });
  await expect(readTokens(path)).rejects.toMatchObject({ code: "registry_corrupt" });
  expect(useFile(path, readFormat)).toBe(8);
});

test("a custom token that was created again replaces its tombstone", async () => {
  const path = createOldRegistry(
    2,
    `UPDATE clusters SET token = 'discovery/blue', kind = 'custom';
     UPDATE clusters SET gone_reason = 'deleted', gone_at = 1, forget_at = 2 WHERE created_index = 10`,
  );
  expect(await readTokens(path)).toEqual(["discovery/blue"]);
});

test("a backup of an old registry keeps its format, and leaves the registry to the old version", async () => {
  const path = createOldRegistry(3);
  const backup = `${path}.backup`;
  expect(await backUpSqlite(path, backup)).toEqual({ clusters: 3, members: 6 });
  await recordBackup(path, NOW);
  expect([useFile(path, readFormat), useFile(backup, readFormat)]).toEqual([8, 8]);
  expect(await readTokens(backup)).toEqual(listOldTokens(3));
});

test.for([
  ["keeps its format", {}, 21, undefined],
  ["is converted if a founder is only reserved", { isReserved: true }, 22, true],
] as const)("a registry in format 21 %s", async ([, mark, format, isPermanent]) => {
  const store = createSqliteStore();
  const cluster = newCompleteCluster(1);
  const first = await store.open();
  await putRecord(first, { ...cluster, members: cluster.members.map((it) => Object.assign({}, it, mark)) });
  await first.close();
  // Version 0.7 counted every open token without an expiry as permanent.
  useFile(store.path, (db) => db.exec(`UPDATE tokens SET protected_until = ${Number.MAX_SAFE_INTEGER}`));
  await readTokens(store.path);
  expect(useFile(store.path, readFormat)).toBe(format);
  expect(JSON.parse(store.readText(TOKEN))).toEqual({ ...cluster, isPermanent });
});

test.for([
  ["has the format that older versions reject if a token needs it", "", 22, 3],
  [
    "can be used by older versions if no token has a converted field",
    "UPDATE clusters SET kind = 'custom'",
    21,
    2,
  ],
] as const)("a copy of an old registry %s", async ([, changes, sqliteFormat, etcdFormat]) => {
  const source = dirname(createOldRegistry(2, changes));
  const folder = SQLITE.create();
  const etcd = ETCD.create();
  for (const openTarget of [() => SQLITE.openTarget(folder), () => ETCD.openTarget(etcd)])
    await copyRegistry({ isLive: false, openSource: () => SQLITE.openSource(source), openTarget });
  expect(useFile(join(source, "registry.db"), readFormat)).toBe(8);
  expect(useFile(join(folder, "registry.db"), readFormat)).toBe(sqliteFormat);
  expect(etcd.range({ key: LAYOUT.meta }).pairs[0]?.value).toContain(`"format":${etcdFormat}`);
});

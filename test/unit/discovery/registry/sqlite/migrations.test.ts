/** The registry's format: what version 0.6 wrote, what is older, and later migrations. */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { migrate, readMigrations } from "#discovery/registry/sqlite/migrations.ts";
import { packServiceFiles, unpackServiceFiles } from "#discovery/registry/sqlite/service-files.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import { openSqliteRegistry, type SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import { toStoreChange } from "#discovery/registry/store.ts";
import { computeFootprint } from "#discovery/rules/footprint.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { DUMPED_TOKEN, writeDumpedRegistry } from "#test/unit/discovery/support/dumped-registry.ts";
import { newCluster } from "#test/unit/discovery/support/make.ts";
import { getTokenLabel } from "#test/unit/discovery/support/token-label.ts";

function createRegistry(changes = ""): string {
  const path = join(createTemporaryFolder(), "registry.db");
  writeDumpedRegistry(path, changes);
  return path;
}

function openDatabase(path: string): Database.Database {
  const db = new Database(path);
  onTestFinished(() => {
    db.close();
  });
  return db;
}

async function openStore(path: string): Promise<SqliteRegistry> {
  const store = await openSqliteRegistry(path);
  onTestFinished(() => store.close());
  return store;
}

/** Returns the header, and the SQL of all tables and indexes without comments, quotes around names and spacing. */
function readStructure(db: Database.Database): { application: unknown; format: unknown; sql: string[] } {
  const statements = db.prepare<[], string>("SELECT sql FROM sqlite_schema WHERE sql NOTNULL ORDER BY name");
  return {
    application: db.pragma("application_id", { simple: true }),
    format: db.pragma("user_version", { simple: true }),
    sql: statements
      .pluck()
      .all()
      .map((sql) => sql.replaceAll(/--.*|["\s]/g, "")),
  };
}

describe("a registry of version 0.6", () => {
  test("gets the structure of a new one, including the order of columns", async () => {
    const created = openDatabase(":memory:");
    const converted = openDatabase(createRegistry());
    for (const db of [created, converted]) await migrate(db, silentLogger);
    expect(readStructure(converted)).toEqual(readStructure(created));
  });

  test("opens with every kind of token", async () => {
    const store = await openStore(createRegistry());
    expect((await store.scan(undefined)).states).toMatchObject([
      {
        token: DUMPED_TOKEN,
        kind: "open",
        isCustom: false,
        settings: { label: "blue" },
        members: [{ name: "m1" }],
        removed: [{ id: "a2" }],
        refusals: [{ code: "name_taken" }],
      },
      {
        kind: "dns",
        settings: { domain: "etcd.example.com", clientPort: 4001, srvName: "prod" },
        members: [{ name: "infra1", peerUrl: "http://10.0.1.1:2380", hostLabel: "294963979c5e02d6" }],
      },
      { kind: "tombstone", reason: "deleted" },
      { kind: "open", isCustom: true, token: "discovery/my-cluster" },
      { kind: "signed" },
    ]);
  });

  test("finds every token by its name and its DNS label", async () => {
    const store = await openStore(createRegistry());
    const { states } = await store.scan(undefined);
    expect(states.map(({ token }) => store.load(token))).toEqual(states);
    expect(await store.findTokenByLabel(getTokenLabel(DUMPED_TOKEN))).toBe(DUMPED_TOKEN);
  });

  test("keeps its index, its times and its activity", async () => {
    const store = await openStore(createRegistry("UPDATE registry SET saved_time = 5, system_time = 6"));
    expect([store.index, await store.readSavedTime(), await store.saveTime(7)]).toEqual([11, 5, 6]);
    expect((await store.readActivity()).get("438")).toContain('"created":5');
  });

  test("keeps the data and the claims of a damaged token, and all other tokens", async () => {
    const path =
      createRegistry(`UPDATE clusters SET refusals = '[broken', domain_path = 'com.example.a', idempotency_hash = 'hash'
       WHERE token = '${DUMPED_TOKEN}'`);
    const lines: string[] = [];
    const db = openDatabase(path);
    await migrate(
      db,
      createLogger("error", (line) => lines.push(line)),
    );
    expect(lines).toEqual([expect.stringMatching(/kept a damaged token.*row 2/)]);
    const kept = db
      .prepare("SELECT record -> 'unconverted' FROM tokens WHERE token = ?")
      .pluck()
      .get(DUMPED_TOKEN);
    expect(JSON.parse(String(kept))).toMatchObject({
      label: "blue",
      refusals: "[broken",
      members: [{ value: "m1=http://10.0.0.1:2380" }],
      removed: [{ id: "a2" }],
    });
    db.close();

    const store = await openStore(path);
    await expect(store.read(DUMPED_TOKEN)).rejects.toMatchObject({ code: "record_damaged" });
    expect(await store.findDomainOwner("a.example.com")).toBe(DUMPED_TOKEN);
    expect(await store.findTokenByIdempotencyHash("hash")).toBe(DUMPED_TOKEN);
    expect((await store.scan(undefined)).states).toHaveLength(4);
  });

  test("serves a damaged token again once the operator has corrected it", async () => {
    const path = createRegistry("UPDATE clusters SET refusals = '[broken' WHERE created_index = 2");
    const db = openDatabase(path);
    await migrate(db, silentLogger);
    db.exec("UPDATE tokens SET record = json_remove(record, '$.unconverted.refusals')").close();
    const store = await openStore(path);
    expect(store.load(DUMPED_TOKEN)).toMatchObject({ kind: "open", members: [{ name: "m1" }] });
  });

  test("is not converted if a damaged index hides its members", async () => {
    const path = createRegistry();
    const db = openDatabase(path);
    const page = db
      .prepare("SELECT rootpage FROM sqlite_schema WHERE name = 'sqlite_autoindex_members_1'")
      .pluck()
      .get();
    // The number of entries, in the page's header (https://sqlite.org/fileformat.html §1.6).
    const countAt = (Number(page) - 1) * Number(db.pragma("page_size", { simple: true })) + 3;
    db.close();
    writeFileSync(path, readFileSync(path).fill(0, countAt, countAt + 2));
    await expect(openSqliteRegistry(path)).rejects.toMatchObject({ code: "registry_corrupt" });
    expect(openDatabase(path).prepare("SELECT value FROM members").all()).toHaveLength(2);
  });

  test("never loses a token to a new one with the same name", async () => {
    const store = await openStore(createRegistry());
    const before = store.load(DUMPED_TOKEN);
    const after = { ...newCluster(3), token: DUMPED_TOKEN, createdIndex: 12 };
    expect(() => store.commit([toStoreChange(undefined, after)], 12)).toThrow("would replace the live one");
    expect((await store.scan(undefined)).states[0]).toEqual(before);
  });

  test("stays unchanged if the disk fills up during the conversion, which can then be repeated", async () => {
    // The new tables and the first tokens fit, but this one does not.
    const path = createRegistry("UPDATE clusters SET label = hex(zeroblob(200000)) WHERE created_index = 10");
    const before = readFileSync(path);
    const db = openDatabase(path);
    db.pragma(`max_page_count = ${Number(db.pragma("page_count", { simple: true })) + 50}`);
    await expect(migrate(db, silentLogger)).rejects.toMatchObject({ code: "SQLITE_FULL" });
    db.close();
    expect(readFileSync(path).equals(before)).toBe(true);
    expect(await (await openStore(path)).stats()).toMatchObject({ clusters: 4 });
  });

  test("counts the storage of every token", async () => {
    const store = await openStore(createRegistry());
    const { states } = await store.scan(undefined);
    expect(store.usage.sums.total.baseBytes).toBe(
      states.reduce((sum, state) => sum + computeFootprint(state).baseBytes, 0),
    );
    expect(await store.stats()).toMatchObject({ clusters: 4, complete: 1, members: 2 });
  });
});

test("a registry with an older format is rejected and stays unchanged", async () => {
  const path = createRegistry("PRAGMA user_version = 19");
  packServiceFiles(openDatabase(path), [{ path: "admin.key", content: Buffer.from("secret") }]);
  const before = readFileSync(path);
  const message = `registry ${path}: it has format 19`;
  expect(() => unpackServiceFiles(path)).toThrow(message);
  await expect(openSqliteRegistry(path)).rejects.toThrow(message);
  await expect(backUpSqlite(path, `${path}.backup`)).rejects.toThrow(message);
  expect(readFileSync(path).equals(before)).toBe(true);
  expect(readdirSync(dirname(path))).toEqual(["registry.db"]);
});

describe("migrations", () => {
  const next = { version: 22, sql: "CREATE TABLE more (a INTEGER)" };
  const migrations = [...readMigrations().slice(0, 1), next];

  test("run once, and give an existing registry the structure of a new one", async () => {
    const existing = openDatabase(createRegistry());
    await migrate(existing, silentLogger, migrations);
    await migrate(existing, silentLogger, migrations);
    const created = openDatabase(":memory:");
    await migrate(created, silentLogger, migrations);
    expect(readStructure(existing)).toEqual({ ...readStructure(created), format: 22 });
    expect(existing.prepare("SELECT * FROM more").all()).toEqual([]);
  });

  test("are rolled back together if one fails", async () => {
    const db = openDatabase(createRegistry());
    const before = readStructure(db);
    const broken = { version: 23, sql: "SELECT * FROM nowhere" };
    await expect(migrate(db, silentLogger, [...migrations, broken])).rejects.toThrow("nowhere");
    expect(readStructure(db)).toEqual(before);
  });

  test("with a gap in their numbers are rejected", () => {
    const folder = createTemporaryFolder();
    for (const name of ["0021_schema.sql", "0022_next.sql"]) writeFileSync(join(folder, name), "");
    expect(readMigrations(folder).map(({ version }) => version)).toEqual([21, 22]);
    writeFileSync(join(folder, "0024_late.sql"), "");
    expect(() => readMigrations(folder)).toThrow("gap");
  });
});

/** The registry's format: its schema, and later migrations. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { migrate, readMigrations } from "#discovery/registry/sqlite/migrations.ts";
import { openSqliteRegistry } from "#discovery/registry/sqlite/open-sqlite.ts";
import type { SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import { toStoreChange } from "#discovery/registry/store.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { newCluster } from "#test/unit/discovery/support/make.ts";

function createRegistry(changes = ""): string {
  const path = join(createTemporaryFolder(), "registry.db");
  const db = new Database(path);
  migrate(db, silentLogger);
  db.exec(changes).close();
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

test("a new token never replaces a live one with the same name", async () => {
  const store = await openStore(createRegistry());
  const before = newCluster(3);
  store.commit([toStoreChange(undefined, before)], before.createdIndex);
  const after = { ...before, createdIndex: 12 };
  expect(() => store.commit([toStoreChange(undefined, after)], 12)).toThrow("would replace the live one");
  expect((await store.scan(undefined)).states).toEqual([before]);
});

describe("migrations", () => {
  const next = { version: 23, sql: "CREATE TABLE more (a INTEGER)" };
  const migrations = [...readMigrations().slice(0, 1), next];

  test("run once, and give an existing registry the structure of a new one", () => {
    const existing = openDatabase(createRegistry());
    migrate(existing, silentLogger, migrations);
    migrate(existing, silentLogger, migrations);
    const created = openDatabase(":memory:");
    migrate(created, silentLogger, migrations);
    expect(readStructure(existing)).toEqual({ ...readStructure(created), format: 23 });
    expect(existing.prepare("SELECT * FROM more").all()).toEqual([]);
  });

  test("are rolled back together if one fails", () => {
    const db = openDatabase(createRegistry());
    const before = readStructure(db);
    const broken = { version: 24, sql: "SELECT * FROM nowhere" };
    expect(() => migrate(db, silentLogger, [...migrations, broken])).toThrow("nowhere");
    expect(readStructure(db)).toEqual(before);
  });

  test("with a gap in their numbers are rejected", () => {
    const folder = createTemporaryFolder();
    for (const name of ["0021_schema.sql", "0023_next.sql"]) writeFileSync(join(folder, name), "");
    expect(readMigrations(folder).map(({ version }) => version)).toEqual([21, 23]);
    writeFileSync(join(folder, "0025_late.sql"), "");
    expect(() => readMigrations(folder)).toThrow("gap");
  });
});

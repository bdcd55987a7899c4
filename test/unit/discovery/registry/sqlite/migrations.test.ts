/** The registry's format: what version 0.5 wrote, what is older, and later migrations. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { migrate, readMigrations } from "#discovery/registry/sqlite/migrations.ts";
import { packServiceFiles, unpackServiceFiles } from "#discovery/registry/sqlite/service-files.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import { openSqliteRegistry, type SqliteRegistry } from "#discovery/registry/sqlite/sqlite-registry.ts";
import { computeFootprint } from "#discovery/rules/footprint.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { DUMPED_TOKEN, writeDumpedRegistry } from "#test/unit/discovery/support/dumped-registry.ts";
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

describe("a registry of version 0.5", () => {
  test("has the structure that the first migration creates, including the order of columns", () => {
    const created = openDatabase(":memory:");
    migrate(created, readMigrations().slice(0, 1));
    expect(readStructure(created)).toEqual(readStructure(openDatabase(createRegistry())));
  });

  test("opens with every kind of token", async () => {
    const store = await openStore(createRegistry());
    expect((await store.scan(undefined)).states).toMatchObject([
      {
        token: DUMPED_TOKEN,
        label: "blue",
        members: [{ name: "m1" }],
        removed: [{ id: "a2" }],
        refusals: [{ code: "name_taken" }],
      },
      { domain: "etcd.example.com", clientPort: 4001, srvName: "prod", members: [{ name: "infra1" }] },
      { reason: "deleted" },
      { kind: "custom", token: "discovery/my-cluster" },
      { kind: "signed" },
    ]);
  });

  test("finds every token by its name and its DNS label, including those that it had not indexed yet", async () => {
    const store = await openStore(createRegistry());
    const { states } = await store.scan(undefined);
    expect(states.map(({ token }) => store.load(token))).toEqual(states);
    expect(await store.findTokenByLabel(getTokenLabel(DUMPED_TOKEN))).toBe(DUMPED_TOKEN);
  });

  test("loses only the old tombstone of a token that was created again", async () => {
    const store = await openStore(
      createRegistry(
        "UPDATE clusters SET token = 'discovery/my-cluster', kind = 'custom' WHERE gone_at NOTNULL",
      ),
    );
    const { states } = await store.scan(undefined);
    expect(states).toMatchObject([2, 6, 10, 11].map((createdIndex) => ({ createdIndex })));
    expect(store.usage.sums.total.baseBytes).toBe(
      states.reduce((sum, state) => sum + computeFootprint(state).baseBytes, 0),
    );
  });

  test("opens once its tokens of version 0.2 are deleted", async () => {
    const store = await openStore(
      createRegistry("UPDATE clusters SET is_token_label = 1 WHERE gone_at NOTNULL"),
    );
    expect(await store.stats()).toMatchObject({ clusters: 4 });
  });
});

test.for([
  ["an older format", "PRAGMA user_version = 18", "it has format 18"],
  [
    "a token of version 0.2",
    `UPDATE clusters SET is_token_label = 1 WHERE token = '${DUMPED_TOKEN}'`,
    `the token with the hash ${hashToken(DUMPED_TOKEN)} has a DNS name of quorate 0.2`,
  ],
] as const)("a registry with %s is rejected and stays unchanged", async ([, changes, problem]) => {
  const path = createRegistry(changes);
  packServiceFiles(openDatabase(path), [{ path: "admin.key", content: Buffer.from("secret") }]);
  const before = readFileSync(path);
  const message = `registry ${path}: ${problem}`;
  expect(() => unpackServiceFiles(path)).toThrow(message);
  await expect(openSqliteRegistry(path)).rejects.toThrow(message);
  await expect(backUpSqlite(path, `${path}.backup`)).rejects.toThrow(message);
  expect(readFileSync(path).equals(before)).toBe(true);
  expect(readdirSync(dirname(path))).toEqual(["registry.db"]);
});

describe("migrations", () => {
  const next = { version: 20, sql: "CREATE TABLE more (a INTEGER)" };
  const migrations = [...readMigrations().slice(0, 1), next];

  test("run once, and give an existing registry the structure of a new one", () => {
    const existing = openDatabase(createRegistry());
    migrate(existing, migrations);
    migrate(existing, migrations);
    const created = openDatabase(":memory:");
    migrate(created, migrations);
    expect(readStructure(existing)).toEqual({ ...readStructure(created), format: 20 });
    expect(existing.prepare("SELECT * FROM more").all()).toEqual([]);
  });

  test("are rolled back together if one fails", () => {
    const db = openDatabase(createRegistry());
    const before = readStructure(db);
    const broken = { version: 21, sql: "SELECT * FROM nowhere" };
    expect(() => migrate(db, [...migrations, broken])).toThrow("nowhere");
    expect(readStructure(db)).toEqual(before);
  });

  test("with a gap in their numbers are rejected", () => {
    const folder = createTemporaryFolder();
    for (const name of ["0019_schema.sql", "0020_next.sql"]) writeFileSync(join(folder, name), "");
    expect(readMigrations(folder).map(({ version }) => version)).toEqual([19, 20]);
    writeFileSync(join(folder, "0022_late.sql"), "");
    expect(() => readMigrations(folder)).toThrow("gap");
  });

  test("can empty the footprints, which are then counted again, also after a start that was cut short", async () => {
    const path = createRegistry(
      `WITH RECURSIVE n (i) AS (VALUES (101) UNION SELECT i + 1 FROM n WHERE i < 350)
       INSERT INTO clusters (created_index, token, kind, size, created_at, created_from)
         SELECT i, printf('%032x', i), 'minted', 1, 50, iif(i % 5, '192.0.2.1', NULL) FROM n;
       UPDATE registry SET last_index = 350;
       DELETE FROM footprints`,
    );
    const first = await openStore(path);
    expect([...first.usage.sums.networks].map(([network, sum]) => [network, sum.permanentTokens])).toEqual([
      ["", 0],
      ["127.0.0.0/24", 1],
      ["192.0.2.0/24", 200],
    ]);
    await first.close();
    new Database(path).exec("DELETE FROM footprints WHERE cluster > 220").close();
    expect((await openStore(path)).usage.sums).toEqual(first.usage.sums);
  });
});

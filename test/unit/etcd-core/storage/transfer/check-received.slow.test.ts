/** The checks of an SQLite file from another member. */
import { appendFileSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { encodeUint64 } from "#etcd-core/storage/revision-key.ts";
import { createFile, PAGE_BYTES } from "#etcd-core/storage/sqlite/sqlite-file.ts";
import { checkReceived, findDefect } from "#etcd-core/storage/transfer/check-received.ts";
import { createSnapFolder } from "#test/unit/etcd-core/storage/support/files.ts";

const INDEX = 40;
const MANY_VIEWS = ["a", "b", "c"]
  .map((name) => `CREATE VIEW ${name} AS SELECT '${"x".repeat(2000)}'`)
  .join(";");

function change(path: string, sql: string): void {
  const db = new Database(path).unsafeMode();
  db.exec(`PRAGMA synchronous = OFF; ${sql}`);
  db.close();
}

function createValid(): string {
  const path = join(createSnapFolder(), "received");
  createFile(path);
  change(
    path,
    `INSERT INTO revision VALUES (1, 2, 0, 0, zeroblob(9000)), (2, 3, 0, 0, x'01'), (5, 3, 1, 1, x'02');
     INSERT INTO item VALUES ('meta', CAST('consistent_index' AS BLOB), x'${Buffer.from(encodeUint64(INDEX)).toString("hex")}')`,
  );
  return path;
}

test("a received file passes unchanged if it has reached its snapshot's index", async () => {
  const path = createValid();
  const before = readFileSync(path);
  expect(findDefect({ path, index: INDEX })).toBeUndefined();
  await expect(checkReceived({ path, index: INDEX + 1 })).rejects.toMatchObject({
    code: "database_invalid",
    message: "the database received with the snapshot at index 41 is at entry 40",
  });
  expect(readFileSync(path).equals(before)).toBe(true);
});

test.for([
  ["a trigger", "CREATE TRIGGER t AFTER INSERT ON item BEGIN DELETE FROM revision; END", "unexpected schema"],
  ["a view", "CREATE VIEW v AS SELECT 1", "unexpected schema"],
  ["another column", "ALTER TABLE item ADD COLUMN more ANY", "unexpected schema"],
  ["no index", "DROP INDEX revision_by_id", "unexpected schema"],
  ["another format", "PRAGMA user_version = 99", "unexpected schema"],
  ["another application", "PRAGMA application_id = 1", "unexpected schema"],
  ["another page size", "PRAGMA page_size = 8192; VACUUM", "unexpected schema"],
  ["a schema of several pages", MANY_VIEWS, "unexpected header"],
  ["a log", "PRAGMA journal_mode = WAL", "unexpected header"],
  ["an unknown bucket", "INSERT INTO item VALUES ('other', x'01', x'')", "invalid item"],
  ["an empty key", "INSERT INTO item VALUES ('lease', x'', x'')", "invalid item"],
  ["a row that scans would miss", "UPDATE revision SET number = -1 WHERE number = 1", "invalid revision"],
  ["a huge revision", "UPDATE revision SET main = 1 << 53 WHERE number = 5", "invalid revision"],
  ["a negative position", "UPDATE revision SET sub = -1 WHERE number = 2", "invalid revision"],
  ["a tombstone flag of 2", "UPDATE revision SET tombstone = 2 WHERE number = 5", "invalid revision"],
  ["revisions out of order", "UPDATE revision SET main = 9 WHERE number = 1", "revision 3/0 after 9/0"],
] as const)("a received file with %s is rejected", ([, sql, defect]) => {
  const path = createValid();
  change(path, sql);
  expect(findDefect({ path, index: INDEX })).toContain(defect);
});

/** The third page is the index of the revisions, and its last byte belongs to the first entry. */
function damageIndex(path: string): void {
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.fill(7, 3 * PAGE_BYTES - 1, 3 * PAGE_BYTES));
}

test.for<[string, (path: string) => void, RegExp]>([
  ["is empty", (path) => truncateSync(path, 0), /unexpected header/],
  ["is no database", (path) => writeFileSync(path, readFileSync(path).fill(0, 0, 16)), /cannot be read/],
  [
    "lacks a page",
    (path) => truncateSync(path, statSync(path).size - PAGE_BYTES),
    /cannot be read|bytes instead/,
  ],
  ["has bytes after its end", (path) => appendFileSync(path, "more"), /bytes instead of/],
  ["has an index that differs from its table", damageIndex, /is damaged/],
])("a received file that %s is rejected", ([, damage, defect]) => {
  const path = createValid();
  damage(path);
  expect(findDefect({ path, index: INDEX })).toMatch(defect);
});

/** Applies the schema migrations, `migrations/NNNN_NAME.sql`, at startup. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type Database from "better-sqlite3";
import { assert } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { PACKAGE_FOLDER } from "#lib/files/package-folder.ts";

const MIGRATIONS = join(PACKAGE_FOLDER, "migrations");

/** "quor" in ASCII. It identifies the file as a registry (https://www.sqlite.org/fileformat.html §1.3.9). */
const APPLICATION_ID = 0x71_75_6f_72;

export interface Migration {
  /** The number in the file's name, from 1. */
  readonly version: number;
  readonly sql: string;
}

/** Reads all migrations. Their versions must start at 1 and have no gaps. */
export function readMigrations(folder = MIGRATIONS): readonly Migration[] {
  const files = readdirSync(folder)
    .filter((file) => /^\d{4}_.*\.sql$/.test(file))
    .toSorted();
  return files.map((file, at) => {
    const version = Number(file.slice(0, 4));
    assert(version === at + 1, () => `migration ${file} is at position ${at + 1}: the numbers have a gap`);
    return { version, sql: readFileSync(join(folder, file), "utf8") };
  });
}

/**
 * Throws if the database belongs to another program or a newer quorate. It does not modify the file.
 * @throws EnvironmentError registry_newer, registry_foreign.
 */
export function checkRegistryFormat(
  db: Database.Database,
  path: string,
  migrations: readonly Migration[] = readMigrations(),
): void {
  const newest = migrations.length;
  const version = readSchemaVersion(db);
  const application = Number(db.pragma("application_id", { simple: true }));
  const empty = db.prepare("SELECT 1 FROM sqlite_schema LIMIT 1").get() === undefined;
  if (!empty && application !== APPLICATION_ID)
    throw new EnvironmentError(
      "registry_foreign",
      `registry ${path}: it is an SQLite database of another program`,
      { advice: "choose another --data-dir" },
    );
  if (version > newest)
    throw new EnvironmentError(
      "registry_newer",
      `registry ${path}: it has format ${version}, but this version supports formats up to ${newest}`,
      { advice: "upgrade quorate or choose another --data-dir" },
    );
}

/**
 * Brings the file to the newest version in one transaction.
 * @throws EnvironmentError registry_newer, registry_foreign.
 */
export function migrate(
  db: Database.Database,
  path: string,
  migrations: readonly Migration[] = readMigrations(),
): void {
  const newest = migrations.length;
  const work = db.transaction(() => {
    checkRegistryFormat(db, path, migrations);
    const version = readSchemaVersion(db);
    if (version === newest) return;
    for (const { sql } of migrations.slice(version)) db.exec(sql);
    db.pragma(`application_id = ${APPLICATION_ID}`);
    db.pragma(`user_version = ${newest}`);
  });
  work.immediate();
}

function readSchemaVersion(db: Database.Database): number {
  return Number(db.pragma("user_version", { simple: true }));
}

/**
 * Converts a SQLite registry of an earlier version, in one transaction. If that is cut short, the file stays as it was.
 *
 * Formats 1 to 20 (quorate 0.1 to 0.6) had a column for each field of a token, and tables of members. They differ almost
 * only in added columns, so one reader takes the columns that it finds. Replaying their own SQL files would be wrong,
 * because number 9 dropped the reports of 0.2.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type Database from "better-sqlite3";
import type { Logger } from "pino";
import {
  CONVERTED_FORMAT,
  FIRST_FORMAT,
  readFormat,
  readMigrations,
} from "#discovery/registry/sqlite/migrations.ts";
import {
  createRowError,
  parseRow,
  prepareUpsert,
  type RecordRow,
  reverseLabels,
  SELECT_RECORD,
  type TokenRow,
  toRow,
} from "#discovery/registry/sqlite/sqlite-rows.ts";
import type { DnsCluster, Token } from "#discovery/rules/cluster.ts";
import { upgradeRecord, upgradeReservations } from "./old-record.ts";
import { createProgressLog } from "./progress.ts";

const FIRST_WITH_HASHED_LABELS = 10;
const FIRST_WITH_RIGHT_EXPIRY = 16;

/** The columns of today's table `tokens` that the check of a backup reads. */
const OLD_TOKENS = `(
  SELECT created_index, iif(gone_at IS NULL, 'live', NULL) AS state,
    (SELECT count(*) FROM members WHERE cluster = clusters.created_index) AS member_count
  FROM clusters)`;

/** Version 0.7 counted these tokens as permanent, so an index finds them without reading the other records. */
const SELECT_RESERVED = `${SELECT_RECORD} INDEXED BY tokens_by_network
  WHERE protected_until = ${Number.MAX_SAFE_INTEGER} AND instr(record, '"isReserved":true')`;

const FIRST_PAGE = "FROM clusters ORDER BY created_index LIMIT 100";
const UNUSED_COLUMNS = new Set(["cluster", "token_key", "founder_key"]);
/** The other fields have the name of their column, in camel case. */
const FIELD_NAMES = new Map([
  ["member_id", "id"],
  ["client", "from"],
  ["gone_reason", "reason"],
  ["gone_at", "at"],
]);
const JSON_COLUMNS = new Set(["peer_urls", "refusals", "signed", "report"]);
const BOOLEAN_COLUMNS = new Set(["answered", "is_evicted", "is_token_label"]);

type OldRow = Readonly<Record<string, unknown>>;

interface OldToken extends OldRow {
  readonly token: Token;
  readonly createdIndex: number;
  readonly domainPath?: string;
  readonly idempotencyHash?: string;
}

function hasOldTables(db: Database.Database): boolean {
  const format = readFormat(db);
  return format > 0 && format < FIRST_FORMAT;
}

/** A backup keeps its format, so that it allows a rollback. In a query, the result stands for the table `tokens`. */
export function getTokensTable(db: Database.Database): string {
  return hasOldTables(db) ? OLD_TOKENS : "tokens";
}

export function needsConversion(db: Database.Database): boolean {
  if (readFormat(db) !== FIRST_FORMAT) return hasOldTables(db);
  return listReservedRows(db).length > 0;
}

/** Takes a registry that `needsConversion` to CONVERTED_FORMAT. Nothing else may use `db` meanwhile. */
export async function convertRegistry(db: Database.Database, logger: Logger): Promise<void> {
  const from = readFormat(db);
  db.exec("BEGIN IMMEDIATE");
  try {
    if (hasOldTables(db)) await replaceTables(db, from, logger);
    else listReservedRows(db).forEach(prepareUpsert(db));
    db.pragma(`user_version = ${CONVERTED_FORMAT}`);
    db.exec("COMMIT");
  } catch (error) {
    logger.error(
      "the registry was not converted, and is unchanged; a conversion needs free space of four times its size",
    );
    throw error;
  } finally {
    if (db.inTransaction) db.exec("ROLLBACK");
  }
  logger.info({ from, to: CONVERTED_FORMAT }, "converted the registry");
}

/** Returns the new rows of the tokens that `upgradeReservations` changes. */
function listReservedRows(db: Database.Database): TokenRow[] {
  return db
    .prepare<[], RecordRow>(SELECT_RESERVED)
    .all()
    .flatMap((row) => {
      const old = parseRow(row);
      const record = old && upgradeReservations(old);
      return record === undefined ? [] : toRow(record, row.created_index);
    });
}

/** The journal starts again, as it does with every new version. */
async function replaceTables(db: Database.Database, format: number, logger: Logger): Promise<void> {
  const registry = db.prepare<[], OldRow>("SELECT * FROM registry").get();
  for (const table of ["registry", "probe", "journal", "footprints", "token_index"])
    db.exec(`DROP TABLE IF EXISTS ${table}`);
  db.exec(`CREATE TABLE IF NOT EXISTS activity (name TEXT, value TEXT);
    ALTER TABLE activity RENAME TO old_activity;
    ${readMigrations()[0]?.sql}
    INSERT INTO activity SELECT name, value FROM old_activity`);
  db.prepare("UPDATE registry SET last_index = ?, saved_time = ?, system_time = ?").run(
    ["last_index", "saved_time", "system_time"].map((column) => registry?.[column] ?? null),
  );

  const upsert = prepareUpsert(db);
  // Before format 20, a custom token that was created again left its old tombstone behind.
  const deleteOlder = db.prepare("DELETE FROM tokens WHERE token_key = ?");
  const logProgress = createProgressLog(
    logger,
    Number(db.prepare("SELECT count(*) FROM clusters").pluck().get()),
  );
  let done = 0;
  for (const page of takePages(db)) {
    logProgress(done);
    // The log is only written between two turns of the event loop.
    await nextTurn();
    for (const old of page) {
      const record = upgradeRecord(old.token, toOldRecord(old), {
        isTokenLabel: format < FIRST_WITH_HASHED_LABELS || old["isTokenLabel"] === true,
        hasRightExpiry: format >= FIRST_WITH_RIGHT_EXPIRY,
      });
      const row = record === undefined ? toDamagedRow(old) : toRow(record, old.createdIndex);
      if (record === undefined)
        logger.error({ error: createRowError(db, row) }, "kept a damaged token as it is");
      deleteOlder.run(row.token_key);
      upsert(row);
    }
    done += page.length;
  }
  for (const table of ["members", "removed_members", "clusters", "old_activity"])
    db.exec(`DROP TABLE ${table}`);
}

/** Yields the rows of `clusters` with their members. It deletes them as it goes, so that the new table reuses their space. */
function* takePages(db: Database.Database): Generator<OldToken[]> {
  const readPage = prepareRead(db, FIRST_PAGE) as () => OldToken[];
  const readMembers = prepareRead(db, "FROM members WHERE cluster = ? ORDER BY created_index");
  const readRemoved = prepareRead(db, "FROM removed_members WHERE cluster = ? ORDER BY removed_index");
  // The members follow through their foreign key.
  const deletePage = db.prepare(`DELETE FROM clusters WHERE rowid IN (SELECT rowid ${FIRST_PAGE})`);
  for (let page = readPage(); page.length > 0; page = readPage()) {
    yield page.map((row) =>
      Object.assign(row, {
        // A signed token's kind was "custom", because a client chose its name.
        kind: "signed" in row ? "signed" : row["kind"],
        members: readMembers(row.createdIndex).map((member) => Object.assign({ protocol: "v2" }, member)),
        removed: readRemoved(row.createdIndex),
      }),
    );
    deletePage.run();
  }
}

/** Prepares a query whose rows have the fields of a record, and no field for NULL. */
function prepareRead(db: Database.Database, from: string): (...values: number[]) => OldRow[] {
  const statement = db.prepare<number[], unknown[]>(`SELECT * ${from}`).raw();
  const columns = statement.columns().map(({ name }) => ({
    name,
    field: FIELD_NAMES.get(name) ?? name.replaceAll(/_(.)/g, (_, letter: string) => letter.toUpperCase()),
  }));
  const decodeRow = (values: readonly unknown[]): OldRow => {
    const row: Record<string, unknown> = {};
    for (const [at, { name, field }] of columns.entries())
      if (values[at] !== null && !UNUSED_COLUMNS.has(name)) row[field] = decodeValue(name, values[at]);
    return row;
  };
  return (...values) => statement.all(...values).map(decodeRow);
}

function decodeValue(column: string, value: unknown): unknown {
  if (BOOLEAN_COLUMNS.has(column)) return value === 1;
  try {
    return JSON_COLUMNS.has(column) ? JSON.parse(String(value)) : value;
  } catch {
    // Invalid JSON stays a string, which makes its record a damaged one.
    return value;
  }
}

/** A tombstone kept the columns of its former cluster, which do not belong in its record. */
function toOldRecord({ domainPath, ...fields }: OldToken): object {
  const { token, createdBy, createdFrom, idempotencyHash, reason, at, forgetAt, isEvicted } = fields;
  if (reason !== undefined)
    return { token, createdBy, createdFrom, idempotencyHash, reason, at, forgetAt, isEvicted };
  return { ...fields, domain: domainPath && reverseLabels(domainPath) };
}

/** Keeps all of a damaged token's data, and its claims on its name, its domain and its idempotency key. It never expires. */
function toDamagedRow(old: OldToken): TokenRow {
  const { token, createdIndex, idempotencyHash, domainPath = null } = old;
  const identity = { token, createdIndex, createdAt: 0, idempotencyHash };
  const standIn: DnsCluster = { kind: "dns", ...identity, settings: {}, members: [] };
  const record = JSON.stringify({ unconverted: toOldRecord(old) });
  return { ...toRow(standIn, createdIndex), domain_path: domainPath, record };
}

/** Converts the registry of quorate 0.6, which had a column for each field of a token, and tables of members. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type Database from "better-sqlite3";
import type { Logger } from "pino";
import type { DnsCluster, Token } from "#discovery/rules/cluster.ts";
import { upgradeRecord } from "../upgrade-record.ts";
import { createRowError, prepareUpsert, reverseLabels, type TokenRow, toRow } from "./sqlite-rows.ts";

export const FORMAT_20 = 20;

/** A backup keeps its format, so that it allows a rollback. This stands in for the table `tokens` while one is checked. */
export const FORMAT_20_TOKENS = `(
  SELECT created_index, iif(gone_at IS NULL, 'live', NULL) AS state,
    (SELECT count(*) FROM members WHERE cluster = clusters.created_index) AS member_count
  FROM clusters)`;

const PROGRESS_INTERVAL_MS = 2000;
const FIRST_CLUSTERS = "FROM clusters ORDER BY created_index LIMIT 50";

type OldRow = Readonly<Record<string, unknown>>;

interface ClusterRow extends OldRow {
  readonly token: Token;
  readonly createdIndex: number;
  readonly domainPath?: string;
  readonly idempotencyHash?: string;
}

/**
 * Replaces the old tables with those of `schema`. Call it inside a transaction. The journal starts again, as it does with
 * every new version.
 */
export async function convertFormat20(db: Database.Database, schema: string, logger: Logger): Promise<void> {
  db.exec(`DROP TABLE probe; DROP TABLE journal; DROP TABLE footprints;
    ALTER TABLE registry RENAME TO old_registry;
    ALTER TABLE activity RENAME TO old_activity;
    ${schema}
    UPDATE registry SET (last_index, saved_time, system_time) = (SELECT last_index, saved_time, system_time FROM old_registry);
    INSERT INTO activity SELECT name, value FROM old_activity`);
  const upsert = prepareUpsert(db);
  const total = db.prepare("SELECT count(*) FROM clusters").pluck().get();
  let done = 0;
  let loggedAt = Number.NEGATIVE_INFINITY;
  for (const old of takeTokens(db)) {
    if (performance.now() - loggedAt >= PROGRESS_INTERVAL_MS) {
      logger.info({ done, total }, "upgrading the registry");
      loggedAt = performance.now();
      // The log is only written between two turns of the event loop.
      await nextTurn();
    }
    const record = upgradeRecord(old.token, toOldRecord(old));
    const row = record === undefined ? toDamagedRow(old) : toRow(record, old.createdIndex);
    if (record === undefined)
      logger.error({ error: createRowError(db, row) }, "kept a damaged token as it is");
    upsert(row);
    done++;
  }
  for (const table of ["members", "removed_members", "clusters", "old_registry", "old_activity"])
    db.exec(`DROP TABLE ${table}`);
}

/**
 * Yields each row of `clusters` with its members, under the names that these fields had in a record. It deletes the rows
 * as it goes, so that the new table reuses their space.
 */
function* takeTokens(db: Database.Database): Generator<ClusterRow> {
  const first = db.prepare<[], ClusterRow>(
    `SELECT token, iif(signed IS NULL, kind, 'signed') AS kind, size, created_index AS createdIndex, created_at AS createdAt,
       expires_at AS expiresAt, sealed_index AS sealedIndex, label, domain_path AS domainPath, client_port AS clientPort,
       srv_name AS srvName, created_by AS createdBy, created_from AS createdFrom, owner_key_hash AS ownerKeyHash,
       idempotency_hash AS idempotencyHash, parameters_hash AS parametersHash, refusals, signed,
       gone_reason AS reason, gone_at AS at, forget_at AS forgetAt, is_evicted AS isEvicted
     ${FIRST_CLUSTERS}`,
  );
  const members = db.prepare<[number], OldRow>(
    `SELECT member_id AS id, protocol, value, name, peer_urls AS peerUrls, created_index AS createdIndex,
       registered_at AS registeredAt, client AS "from", discovery_url AS discoveryUrl, answered, connection
     FROM members WHERE cluster = ? ORDER BY created_index`,
  );
  const removed = db.prepare<[number], OldRow>(
    `SELECT member_id AS id, created_index AS createdIndex, removed_index AS removedIndex, client AS "from"
     FROM removed_members WHERE cluster = ? ORDER BY removed_index`,
  );
  // The members follow through their foreign key.
  const deleteFirst = db.prepare(`DELETE FROM clusters WHERE rowid IN (SELECT rowid ${FIRST_CLUSTERS})`);
  for (let page = first.all(); page.length > 0; page = first.all()) {
    for (const row of page)
      yield {
        members: members.all(row.createdIndex).map(decodeColumns),
        removed: removed.all(row.createdIndex).map(decodeColumns),
        ...decodeColumns(row),
      };
    deleteFirst.run();
  }
}

/** Omits NULL, and decodes the columns that hold JSON or a boolean. */
function decodeColumns<Row extends OldRow>(row: Row): Row {
  const fields: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(row)) {
    if (value === null) continue;
    if (["peerUrls", "refusals", "signed"].includes(name)) fields[name] = parseOrKeep(value as string);
    else fields[name] = ["answered", "isEvicted"].includes(name) ? value === 1 : value;
  }
  return fields as Row;
}

/** Invalid JSON stays a string, which makes its record a damaged one. */
function parseOrKeep(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** A tombstone kept the columns of its former cluster, which do not belong in its record. */
function toOldRecord({ domainPath, ...fields }: ClusterRow): object {
  const { token, createdBy, createdFrom, idempotencyHash, reason, at, forgetAt, isEvicted } = fields;
  if (reason !== undefined)
    return { token, createdBy, createdFrom, idempotencyHash, reason, at, forgetAt, isEvicted };
  return { domain: domainPath && reverseLabels(domainPath), ...fields };
}

/** Keeps all of a damaged token's data, and its claims on its name, its domain and its idempotency key. It never expires. */
function toDamagedRow(old: ClusterRow): TokenRow {
  const { token, createdIndex, idempotencyHash, domainPath = null } = old;
  const standIn: DnsCluster = {
    kind: "dns",
    token,
    createdIndex,
    createdAt: 0,
    idempotencyHash,
    settings: {},
    members: [],
  };
  const record = JSON.stringify({ unconverted: toOldRecord(old) });
  return { ...toRow(standIn, createdIndex), domain_path: domainPath, record };
}

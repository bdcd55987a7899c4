/** Narrows a search inside SQLite, which is much cheaper than loading every cluster with its members. */
import type Database from "better-sqlite3";
import type { Token } from "#discovery/rules/cluster.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import type { TokenQuery } from "#discovery/rules/requests.ts";
import type { ClusterRow } from "./sqlite-rows.ts";

/**
 * The number of rows that one call examines. Tombstones count too, so that a long run of them cannot block the service.
 */
const WINDOW_ROWS = 200;
/** The number of rows per call for a zone transfer. It is lower, because a transfer loads every row. */
const WALK_ROWS = 50;
/**
 * The text that `hasWords` searches, in SQL. It omits the hash, and also the domain, whose labels are stored in
 * reverse.
 */
const SEARCHED_FIELDS =
  "ifnull(' label:' || label, '') || ifnull(' key:' || created_by, '') || ifnull(' from:' || created_from, '') || ' '";

/**
 * Searches the rows after the creation index `after`, which is 0 at the start, in either direction. `until` is the last
 * examined index, or undefined at the end of the table.
 */
export type SqliteSearch = (
  after: number,
  query: Partial<TokenQuery>,
) => { readonly rows: readonly ClusterRow[]; readonly until: number | undefined };

export function prepareSearch(db: Database.Database): SqliteSearch {
  db.function("token_hash", (token: Token) => hashToken(token));
  const oldestFirst = prepareDirection(db, false);
  const newestFirst = prepareDirection(db, true);
  return (after, query) =>
    query.isNewestFirst === true
      ? newestFirst(after || Number.MAX_SAFE_INTEGER, query)
      : oldestFirst(after, query);
}

function prepareDirection(db: Database.Database, isDescending: boolean): SqliteSearch {
  const beyond = isDescending ? "<" : ">";
  const upTo = isDescending ? ">=" : "<=";
  const order = `ORDER BY created_index ${isDescending ? "DESC" : "ASC"}`;
  const windowEnd = db
    .prepare<[number, number], number>(
      `SELECT created_index FROM clusters WHERE created_index ${beyond} ? ${order} LIMIT 1 OFFSET ?`,
    )
    .pluck();
  const candidates = db.prepare<[object], ClusterRow>(
    `SELECT * FROM clusters WHERE created_index ${beyond} :after AND created_index ${upTo} :end AND gone_at IS NULL
       AND (:label IS NULL OR label = :label)
       AND (:createdBy IS NULL OR created_by = :createdBy)
       AND (:state IS NULL OR (:state = 'waiting') = (sealed_index IS NULL))
       AND (NOT :refused OR refusals IS NOT NULL)
       AND (NOT :skipsOrdinary OR refusals IS NOT NULL OR signed IS NOT NULL
         OR (SELECT count(*) FROM members WHERE cluster = clusters.created_index) BETWEEN 1 AND size - 1)
       AND (:hash IS NULL OR token_hash(token) = :hash)
       AND (:word IS NULL OR domain_path IS NOT NULL OR instr(lower(${SEARCHED_FIELDS}), :word)
         OR (:word NOT GLOB '*[^0-9a-f]*' AND instr(token_hash(token), :word)))
     ${order}`,
  );
  return (
    after,
    { label = null, createdBy = null, state = null, hash = null, refused, skipsOrdinary, limit, words = [] },
  ) => {
    const until = windowEnd.get(after, (limit === undefined ? WALK_ROWS : WINDOW_ROWS) - 1);
    const end = until ?? (isDescending ? 0 : Number.MAX_SAFE_INTEGER);
    // The longest word is likely to exclude the most rows. The caller checks the others.
    const word = words.toSorted((a, b) => b.length - a.length)[0] ?? null;
    const flags = { refused: refused ? 1 : 0, skipsOrdinary: skipsOrdinary ? 1 : 0 };
    return { rows: candidates.all({ after, end, label, createdBy, state, hash, word, ...flags }), until };
  };
}

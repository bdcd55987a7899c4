/** Narrows a search inside SQLite, which is much cheaper than loading every cluster with its members. */
import type Database from "better-sqlite3";
import type { Token } from "#discovery/rules/cluster.ts";
import type { TokenQuery } from "#discovery/rules/requests.ts";
import { tokenHash } from "#discovery/rules/token-hash.ts";
import type { ClusterRow } from "./sqlite-rows.ts";

/** The rows that one call examines. Tombstones count, so that a long run of them cannot block the service. */
const WINDOW_ROWS = 200;
/** The same for a walk, which loads every row and runs outside the lanes. */
const WALK_ROWS = 50;

/** `until` is the last examined index, or undefined at the end of the table. */
export type SqliteSearch = (
  after: number,
  query: Partial<TokenQuery>,
) => { readonly rows: readonly ClusterRow[]; readonly until: number | undefined };

export function prepareSearch(db: Database.Database): SqliteSearch {
  db.function("token_hash", (token: Token) => tokenHash(token));
  const windowEnd = db
    .prepare<[number, number], number>(
      "SELECT created_index FROM clusters WHERE created_index > ? ORDER BY created_index LIMIT 1 OFFSET ?",
    )
    .pluck();
  const candidates = db.prepare<[object], ClusterRow>(
    `SELECT * FROM clusters WHERE created_index > :after AND created_index <= :end AND gone_at IS NULL
       AND (:label IS NULL OR label = :label)
       AND (:createdBy IS NULL OR created_by = :createdBy)
       AND (:state IS NULL OR (:state = 'waiting') = (sealed_index IS NULL))
       AND (NOT :refused OR refusals IS NOT NULL)
       AND (:hash IS NULL OR token_hash(token) = :hash)
     ORDER BY created_index`,
  );
  return (after, { label = null, createdBy = null, state = null, hash = null, refused, limit }) => {
    const until = windowEnd.get(after, (limit === undefined ? WALK_ROWS : WINDOW_ROWS) - 1);
    const end = until ?? Number.MAX_SAFE_INTEGER;
    return {
      rows: candidates.all({ after, end, label, createdBy, state, hash, refused: refused ? 1 : 0 }),
      until,
    };
  };
}

/** Narrows a search inside SQLite, which is much cheaper than parsing every record. */
import type Database from "better-sqlite3";
import type { TokenQuery } from "#discovery/rules/requests.ts";
import { type RecordRow, SELECT_RECORD } from "./sqlite-rows.ts";

/**
 * The number of rows that one call examines. Tombstones count too, so that a long run of them cannot block the service.
 */
const WINDOW_ROWS = 200;
/** The number of rows per call for a zone transfer. It is lower, because a transfer loads every row. */
const WALK_ROWS = 50;

/**
 * Searches the rows after the creation index `after`, which is 0 at the start, in either direction. `until` is the last
 * examined index, or undefined at the end of the table.
 */
export type SqliteSearch = (
  after: number,
  query: Partial<TokenQuery>,
) => { readonly rows: Iterable<RecordRow>; readonly until: number | undefined };

export function prepareSearch(db: Database.Database): SqliteSearch {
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
      `SELECT created_index FROM tokens WHERE created_index ${beyond} ? ${order} LIMIT 1 OFFSET ?`,
    )
    .pluck();
  const candidates = db.prepare<[object], RecordRow>(
    `${SELECT_RECORD} WHERE created_index ${beyond} :after AND created_index ${upTo} :end
       AND state = ifnull(:state, state) AND NOT (:skipsOrdinary AND is_ordinary) AND instr(search_text, :word)
     ${order}`,
  );
  return (after, query) => {
    const until = windowEnd.get(after, (query.limit === undefined ? WALK_ROWS : WINDOW_ROWS) - 1);
    const end = until ?? (isDescending ? 0 : Number.MAX_SAFE_INTEGER);
    const skipsOrdinary = query.skipsOrdinary || query.refused ? 1 : 0;
    const filters = { state: query.state ?? null, skipsOrdinary, word: chooseWord(query) };
    return { rows: candidates.iterate({ after, end, ...filters }), until };
  };
}

/** The longest word is likely to exclude the most rows. The caller applies the exact filters to the others. */
function chooseWord({ label, createdBy, hash = "", words = [] }: Partial<TokenQuery>): string {
  const fields = [label ? ` label:${label} ` : "", createdBy ? ` key:${createdBy} ` : ""];
  const longest = [hash, ...fields, ...words].reduce((most, word) =>
    word.length > most.length ? word : most,
  );
  return longest.toLowerCase();
}

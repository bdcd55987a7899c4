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
const SCANNED_BYTES_MAX = 8192;
/** The record of an ordinary token has this text if its cluster is in that state. */
const OBSERVED_TEXTS: Partial<Record<NonNullable<TokenQuery["state"]>, string>> = {
  healthy: '"state":"seen"',
  degraded: '"state":"seen"',
  silent: '"state":"silent"',
  superseded: '"state":"superseded"',
};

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
       AND state = ifnull(:state, state) AND NOT (:skipsOrdinary AND is_ordinary) AND ${formatWordCondition(":word")}
       AND NOT EXISTS (SELECT 1 FROM json_each(:others) WHERE NOT ${formatWordCondition("value")})
       AND (:recordText IS NULL OR instr(record, :recordText))
       AND (:observedText IS NULL OR NOT is_ordinary OR instr(record, :observedText))
     ${order}`,
  );
  return (after, query) => {
    const until = windowEnd.get(after, (query.limit === undefined ? WALK_ROWS : WINDOW_ROWS) - 1);
    const end = until ?? (isDescending ? 0 : Number.MAX_SAFE_INTEGER);
    const skipsOrdinary = query.skipsOrdinary || query.refused ? 1 : 0;
    const [word = "", ...others] = listWords(query);
    const state = query.state === "waiting" || query.state === "complete" ? query.state : null;
    const observedText = (query.state && OBSERVED_TEXTS[query.state]) ?? null;
    const scansRecord = query.words?.length ? 1 : 0;
    const filters = { state, observedText, skipsOrdinary, scansRecord, word, others: JSON.stringify(others) };
    return {
      rows: candidates.iterate({ after, end, recordText: query.recordText ?? null, ...filters }),
      until,
    };
  };
}

/** A word that is no field may also be in the record (`hasWords`). A long record passes unread, to keep each call short. */
function formatWordCondition(word: string): string {
  const isInRecord = `(octet_length(record) > ${SCANNED_BYTES_MAX} OR instr(lower(record), ${word}))`;
  return `(instr(search_text, ${word}) OR (:scansRecord AND ${word} NOT LIKE ' %' AND ${isInRecord}))`;
}

/**
 * Returns the texts that a matching row must have. The longest comes first, because it is likely to exclude the most rows,
 * and the query checks it faster than the others. The caller applies the exact filters.
 */
function listWords({ label, createdBy, hash = "", words = [] }: Partial<TokenQuery>): readonly string[] {
  const fields = [label ? ` label:${label} ` : "", createdBy ? ` key:${createdBy} ` : ""];
  const given = [hash, ...fields, ...words].filter((word) => word !== "");
  return given.map((word) => word.toLowerCase()).toSorted((a, b) => b.length - a.length);
}

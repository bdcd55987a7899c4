/**
 * The first bytes of an SQLite file, which a sender changes and a receiver checks. Pure.
 * Source: https://sqlite.org/fileformat.html, sections 1.3 and 1.6.
 */

const MODE_OFFSET = 18;
/** The file is written and read without a log, and its pages have no reserved bytes. */
const STANDALONE = [1, 1, 0];

/** The file's header is followed by the type of the schema's root page. */
const SCHEMA_PAGE_TYPE_OFFSET = 100;
const TABLE_LEAF = 0x0d;

export const SQLITE_HEADER_BYTES = SCHEMA_PAGE_TYPE_OFFSET + 1;

/** Marks a streamed file as having no log. SQLite can then read it without creating further files. */
export async function* markStandalone(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let isFirst = true;
  for await (const chunk of chunks) {
    if (isFirst) chunk.set(STANDALONE, MODE_OFFSET);
    isFirst = false;
    yield chunk;
  }
}

export function isStandalone(header: Uint8Array): boolean {
  return STANDALONE.every((byte, at) => header[MODE_OFFSET + at] === byte);
}

/**
 * Whether the schema fits into one page, as ours does. SQLite loads the schema before it can check the file, and a
 * crafted tree whose branches all lead to the same pages would take practically forever to load.
 */
export function hasOneSchemaPage(header: Uint8Array): boolean {
  return header[SCHEMA_PAGE_TYPE_OFFSET] === TABLE_LEAF;
}

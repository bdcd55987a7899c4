/** The part of SQLite's file header that a transfer changes. Pure. Source: https://sqlite.org/fileformat.html, section 1.3. */

const MODE_OFFSET = 18;
/** The file is written and read without a log, and its pages have no reserved bytes. */
const STANDALONE = [1, 1, 0];

export const HEADER_BYTES = 100;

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

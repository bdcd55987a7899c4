/**
 * Examines a database without SQLite, which creates files beside it even if it only reads.
 * Source: https://www.sqlite.org/fileformat.html#the_database_header
 */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { RefusedError } from "#lib/errors.ts";
import { APPLICATION_ID, PAGE_BYTES } from "./sqlite-file.ts";

const HEADER_BYTES = 100;
const PAGE_COUNT_AT = 28;
const APPLICATION_ID_AT = 68;

/** @throws RefusedError backend_damaged if the file is not ours or lacks its end; a system error. */
export function checkHeader(path: string): void {
  const header = Buffer.alloc(HEADER_BYTES);
  const file = openSync(path, "r");
  try {
    readSync(file, header);
  } finally {
    closeSync(file);
  }
  if (header.readUInt32BE(APPLICATION_ID_AT) !== APPLICATION_ID)
    throw new RefusedError("backend_damaged", "it is not a quorate database");
  // A crash during a checkpoint leaves the new header in the file, and the last pages in SQLite's log.
  const logBytes = statSync(`${path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  const { size } = statSync(path);
  const wholeBytes = header.readUInt32BE(PAGE_COUNT_AT) * PAGE_BYTES;
  if (size + logBytes < wholeBytes)
    throw new RefusedError("backend_damaged", `it has only ${size} of its ${wholeBytes} bytes`);
}

/**
 * The two formats of a snapshot request. etcd's format carries a bbolt file. Between quorate nodes, the request carries
 * the SQLite file instead, and ends with the CRC-32 of the rest of the body.
 *
 * Each format has its own path, so a program that does not know a format responds with 404 and stores nothing. This is
 * safe even if the member was replaced by another program after the sender asked which formats it accepts.
 */
import { crc32 } from "@node-rs/crc32";
import { SQLITE_FORMAT } from "#etcd-core/storage/backend.ts";
import { BodyError } from "./request-body.ts";

export type DatabaseFormat = "bbolt" | "sqlite";

/** A member that accepts the SQLite format responds to a GET of its path with 204. */
export const SNAPSHOT_PATHS: Readonly<Record<DatabaseFormat, string>> = {
  bbolt: "/raft/snapshot",
  sqlite: `/raft/snapshot/sqlite-${SQLITE_FORMAT}`,
};

const CHECKSUM_BYTES = 4;

function encodeChecksum(checksum: number): Buffer {
  const bytes = Buffer.alloc(CHECKSUM_BYTES);
  bytes.writeUInt32BE(checksum);
  return bytes;
}

export async function* appendChecksum(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let checksum = 0;
  for await (const chunk of chunks) {
    checksum = crc32(chunk, checksum);
    yield chunk;
  }
  yield encodeChecksum(checksum);
}

/** Yields the body without its checksum. @throws BodyError at the end if the checksum is wrong. */
export async function* verifyChecksum(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let checksum = 0;
  // The last bytes are held back, because the body may end after any chunk. They are copied, because chunks are freed.
  let tail: Uint8Array = new Uint8Array(0);
  for await (const chunk of chunks) {
    const isShort = chunk.length < CHECKSUM_BYTES;
    const last = isShort ? Buffer.concat([tail, chunk]) : chunk;
    const cut = Math.max(0, last.length - CHECKSUM_BYTES);
    const pieces = isShort ? [last.subarray(0, cut)] : [tail, last.subarray(0, cut)];
    tail = Uint8Array.from(last.subarray(cut));
    for (const piece of pieces) {
      if (piece.length === 0) continue;
      checksum = crc32(piece, checksum);
      yield piece;
    }
  }
  if (!encodeChecksum(checksum).equals(tail)) throw new BodyError("broken", "the checksum does not match");
}

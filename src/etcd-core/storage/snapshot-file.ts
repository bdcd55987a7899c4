/**
 * The format of `etcdctl snapshot save`: a bbolt file followed by its SHA-256. Page sizes are multiples of 512 bytes,
 * so the file length shows whether the hash is present.
 */
import { createHash } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { RefusedError } from "#lib/errors.ts";

export const HASH_BYTES = 32;
const SECTOR_BYTES = 512;
/** Each read is a round trip to a thread. */
const READ_BYTES = 512 * 1024;

/**
 * Checks the SHA-256 at the end of a snapshot file.
 * @throws RefusedError snapshot_hash, with etcd's message; a system error if the file is missing.
 */
export async function checkSnapshotHash(path: string): Promise<void> {
  const { size } = statSync(path);
  if (size % SECTOR_BYTES !== HASH_BYTES) {
    throw new RefusedError(
      "snapshot_hash",
      `snapshot missing hash but --skip-hash-check=false: ${path} has ${size} bytes and was not saved by ` +
        "`snapshot save`",
      { advice: "if it is a copy of member/snap/db, use --skip-hash-check" },
    );
  }
  const hash = createHash("sha256");
  const expected: Uint8Array[] = [];
  const end = size - HASH_BYTES;
  for await (const chunk of createReadStream(path, { end: end - 1, highWaterMark: READ_BYTES }))
    hash.update(chunk as Uint8Array);
  for await (const chunk of createReadStream(path, { start: end })) expected.push(chunk as Uint8Array);
  const given = Buffer.concat(expected).toString("hex");
  const actual = hash.digest("hex");
  if (given === actual) return;
  throw new RefusedError(
    "snapshot_hash",
    `expected sha256 ${given}, got ${actual}: ${path} is damaged or incomplete`,
    { advice: "use another copy or snapshot" },
  );
}

/** Yields the chunks, followed by their hash. */
export function* withHash(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  const hash = createHash("sha256");
  for (const chunk of chunks) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}

/**
 * Saved snapshots: a bbolt file and 32 bytes after it, the SHA-256 of all before (`etcdctl snapshot save`). A database
 * consists of pages of 512 bytes or a multiple, so the length says whether the hash is there.
 */
import { createHash } from "node:crypto";
import { createReadStream, statSync } from "node:fs";
import { RefusedError } from "../../../lib/errors.ts";

const HASH_BYTES = 32;
const SECTOR_BYTES = 512;

/** @throws RefusedError snapshot_hash, in etcd's words; the system's error where there is no such file. */
export async function checkSnapshotHash(path: string): Promise<void> {
  const { size } = statSync(path);
  if (size % SECTOR_BYTES !== HASH_BYTES) {
    throw new RefusedError(
      "snapshot_hash",
      `snapshot missing hash but --skip-hash-check=false: ${path} has ${size} bytes and was not saved by \`snapshot save\`; ` +
        "if it is a copy of member/snap/db, say --skip-hash-check",
    );
  }
  const hash = createHash("sha256");
  const expected: Uint8Array[] = [];
  const end = size - HASH_BYTES;
  for await (const chunk of createReadStream(path, { end: end - 1 })) hash.update(chunk as Uint8Array);
  for await (const chunk of createReadStream(path, { start: end })) expected.push(chunk as Uint8Array);
  const [given, actual] = [Buffer.concat(expected).toString("hex"), hash.digest("hex")];
  if (given === actual) return;
  throw new RefusedError(
    "snapshot_hash",
    `expected sha256 ${given}, got ${actual}: ${path} is damaged, or not all of it; take another copy or snapshot`,
  );
}

/** The same bytes, and their hash after them. */
export function* withHash(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  const hash = createHash("sha256");
  for (const chunk of chunks) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}

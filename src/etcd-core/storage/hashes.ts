/**
 * etcd's hashes of a backend: CRC-32C over bucket names, keys and values. Pure.
 * Source: etcd `server/mvcc/backend/backend.go` (Hash), `server/mvcc/{hash,kvstore,key_index}.go` (HashKV).
 */

import { Reader } from "#etcd-api/proto/wire.ts";
import { Crc } from "#lib/bytes/crc.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { type BackendBucket, BUCKETS, KEY_BUCKET, type StoredRevision } from "./backend.ts";
import type { BackendContents } from "./contents.ts";
import { borrowRevisionKey, decodeRevisionKey, FINISHED_COMPACTION } from "./revision-key.ts";

type Revisions = Pick<BackendContents, "revisions" | "entries">;

/**
 * These items are not hashed, because members with equal data may be at different log positions (etcd
 * `DefaultIgnores`).
 */
const IGNORED_META: ReadonlySet<string> = new Set(["consistent_index", "term", "storageVersion"]);

/** Implements `BackendView.hash`. */
export function computeBackendHash(contents: BackendContents): number {
  const crc = new Crc();
  const names: (BackendBucket | typeof KEY_BUCKET)[] = [...BUCKETS, KEY_BUCKET];
  for (const bucket of names.toSorted()) {
    crc.add(utf8Encode(bucket));
    for (const [key, value] of readItems(contents, bucket)) {
      crc.add(key);
      crc.add(value);
    }
  }
  return crc.value();
}

function* readItems(
  contents: BackendContents,
  bucket: BackendBucket | typeof KEY_BUCKET,
): Generator<readonly [key: Uint8Array, value: Uint8Array]> {
  if (bucket === KEY_BUCKET) {
    for (const { main, sub, isTombstone, value } of contents.revisions(0, "borrowed"))
      yield [borrowRevisionKey(main, sub, isTombstone), value];
    return;
  }
  for (const [key, value] of contents.entries(bucket))
    if (bucket !== "meta" || !IGNORED_META.has(key)) yield [encodeLatin1(key), value];
}

/**
 * Implements `BackendView.hashKv`. Members with the same compact revision get the same hash, even if some have not
 * finished deleting the compacted revisions.
 */
export function computeKvHash(
  contents: Revisions,
  revision: number,
  compactRevision: number,
  isCompaction = false,
): number {
  const isCompacted = compactRevision >= 1;
  // The newer revisions decide which older ones count, so they are read first, although they come last in the hash.
  const newer = new Crc();
  const changed = new Map<string, boolean>();
  for (const stored of contents.revisions(compactRevision + 1, "borrowed")) {
    const { main, isTombstone, value } = stored;
    if (main > revision) break;
    addRevision(newer, stored);
    // A compaction keeps a tombstone at exactly its revision, so etcd counts that key as live.
    if (isCompacted) changed.set(readKey(value), !isTombstone || (isCompaction && main === revision));
  }
  const older = new Crc();
  older.add(utf8Encode(KEY_BUCKET));
  if (isCompacted) {
    const isKept = createKeptFilter(contents, compactRevision, changed);
    for (const stored of contents.revisions(0, "borrowed")) {
      if (stored.main > Math.min(revision, compactRevision)) break;
      if (isKept(stored)) addRevision(older, stored);
    }
  }
  return older.combine(newer);
}

function addRevision(crc: Crc, { main, sub, isTombstone, value }: StoredRevision): void {
  crc.add(borrowRevisionKey(main, sub, isTombstone));
  crc.add(value);
}

/**
 * Returns a filter for the revisions up to `compactRevision`, which must be called with each of them in order. It
 * passes a revision that is its key's newest and not a tombstone, because other members may already have removed the
 * rest.
 *
 * If no key is live at the hashed revision, etcd hashes everything that the compaction kept.
 * @param changed The keys that have changed between the compaction and the hashed revision, and whether each is still
 * live.
 */
function createKeptFilter(
  contents: Revisions,
  compactRevision: number,
  changed: Map<string, boolean>,
): (stored: StoredRevision) => boolean {
  const isAnyLive = [...changed.values()].includes(true);
  // A finished compaction leaves one revision of each key. In this usual case, we need neither another scan nor a list
  // of all keys.
  const finished = contents.entries("meta").find(([name]) => name === FINISHED_COMPACTION)?.[1];
  const isFinished = finished !== undefined && decodeRevisionKey(finished).main === compactRevision;
  if (isFinished && (isAnyLive || changed.size === 0))
    return ({ isTombstone, value }) => !isTombstone && !changed.has(readKey(value));
  const newest = findNewestOrdinals(contents, compactRevision);
  if (!isAnyLive && [...newest.keys()].every((key) => changed.has(key))) changed.clear();
  let ordinal = 0;
  return ({ value }) => {
    const isNewest = newest.get(readKey(value)) === ordinal;
    ordinal += 1;
    return isNewest && !changed.has(readKey(value));
  };
}

/** Returns the ordinal of each live key's newest revision up to `revision`. */
function findNewestOrdinals(contents: Revisions, revision: number): ReadonlyMap<string, number> {
  const ordinals = new Map<string, number>();
  let ordinal = 0;
  for (const { main, isTombstone, value } of contents.revisions(0, "borrowed")) {
    if (main > revision) break;
    if (isTombstone) ordinals.delete(readKey(value));
    else ordinals.set(readKey(value), ordinal);
    ordinal += 1;
  }
  return ordinals;
}

const KEY_TAG = 0x0a;

/** Returns the key of an encoded mvccpb.KeyValue. */
function readKey(value: StoredRevision["value"]): string {
  const length = value[1] ?? 0;
  // Fast path: the key is the first field, and usually has a one-byte length.
  if (value[0] === KEY_TAG && length < 0x80)
    return decodeLatin1(value, 2, Math.min(2 + length, value.length));
  const reader = new Reader(value, "key value");
  while (reader.next()) {
    if (reader.field === 1) return decodeLatin1(reader.bytes());
    reader.skip();
  }
  return "";
}

/**
 * etcd's hashes of a backend: CRC-32C over bucket names, keys and values. Pure.
 * Source: etcd `server/mvcc/backend/backend.go` (Hash), `server/mvcc/{hash,kvstore,key_index}.go` (HashKV).
 */

import { crc32c } from "@node-rs/crc32";
import { bytesOfLatin1, latin1Of } from "#lib/bytes/latin1.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { Reader } from "#wire/proto/wire.ts";
import { BUCKETS, type Bucket, KEY_BUCKET, type StoredRevision } from "./backend.ts";
import type { Contents } from "./contents.ts";
import { decodeRevisionKey, encodeRevisionKey, FINISHED_COMPACTION } from "./revision-key.ts";

type Revisions = Pick<Contents, "revisions" | "entries">;

/** Members with equal data may be at different log positions (etcd `DefaultIgnores`). */
const IGNORED_META: ReadonlySet<string> = new Set(["consistent_index", "term", "storageVersion"]);

/** Implements `BackendView.hash`. */
export function hashOf(contents: Contents): number {
  const crc = new Crc();
  const names: (Bucket | typeof KEY_BUCKET)[] = [...BUCKETS, KEY_BUCKET];
  for (const bucket of names.toSorted()) {
    crc.add(utf8Encode(bucket));
    for (const [key, value] of itemsOf(contents, bucket)) {
      crc.add(key);
      crc.add(value);
    }
  }
  return crc.value();
}

function* itemsOf(
  contents: Contents,
  bucket: Bucket | typeof KEY_BUCKET,
): Generator<readonly [key: Uint8Array, value: Uint8Array]> {
  if (bucket === KEY_BUCKET) {
    for (const { main, sub, isTombstone, value } of contents.revisions(0, "borrowed"))
      yield [encodeRevisionKey(main, sub, isTombstone), value];
    return;
  }
  for (const [key, value] of contents.entries(bucket))
    if (bucket !== "meta" || !IGNORED_META.has(key)) yield [bytesOfLatin1(key), value];
}

/**
 * Implements `BackendView.hashKv`. Members with the same compact revision get the same hash, even if some have not
 * finished deleting the compacted revisions.
 */
export function hashKvOf(
  contents: Revisions,
  revision: number,
  compactRevision: number,
  isCompaction = false,
): number {
  const isKept = keptOf(contents, revision, compactRevision, isCompaction);
  const crc = new Crc();
  crc.add(utf8Encode(KEY_BUCKET));
  for (const stored of contents.revisions(0, "borrowed")) {
    const { main, sub, isTombstone, value } = stored;
    if (main > revision) break;
    if (main <= compactRevision && !isKept(stored)) continue;
    crc.add(encodeRevisionKey(main, sub, isTombstone));
    crc.add(value);
  }
  return crc.value();
}

/**
 * Returns a filter for the revisions up to `compactRevision`, to be called with each in order. It passes a revision
 * that is its key's newest at `revision` and not a tombstone. Other members may already have removed the others.
 *
 * If no key is left at `revision`, etcd hashes everything that the compaction kept. For a compaction's hash, a key
 * deleted exactly at `revision` is still left, because its tombstone is kept.
 */
function keptOf(
  contents: Revisions,
  revision: number,
  compactRevision: number,
  isCompaction: boolean,
): (stored: StoredRevision) => boolean {
  if (compactRevision < 1) return () => false;
  /** The keys that have changed since the compaction, and whether each is left. */
  const changed = new Map<string, boolean>();
  for (const { main, isTombstone, value } of contents.revisions(compactRevision + 1, "borrowed")) {
    if (main > revision) break;
    changed.set(keyOf(value), !isTombstone || (isCompaction && main === revision));
  }
  const isAnyLeft = [...changed.values()].includes(true);
  // A finished compaction leaves one revision of each key. This usual case needs no further scan, and no list of all keys.
  const finished = contents.entries("meta").find(([name]) => name === FINISHED_COMPACTION)?.[1];
  const isFinished = finished !== undefined && decodeRevisionKey(finished).main === compactRevision;
  if (isFinished && (isAnyLeft || changed.size === 0))
    return ({ isTombstone, value }) => !isTombstone && !changed.has(keyOf(value));
  const newest = newestAt(contents, compactRevision);
  if (!isAnyLeft && [...newest.keys()].every((key) => changed.has(key))) changed.clear();
  let ordinal = 0;
  return ({ value }) => newest.get(keyOf(value)) === ordinal++ && !changed.has(keyOf(value));
}

/** Returns the ordinal of each live key's newest revision up to `revision`. */
function newestAt(contents: Revisions, revision: number): ReadonlyMap<string, number> {
  const ordinals = new Map<string, number>();
  let ordinal = 0;
  for (const { main, isTombstone, value } of contents.revisions(0, "borrowed")) {
    if (main > revision) break;
    if (isTombstone) ordinals.delete(keyOf(value));
    else ordinals.set(keyOf(value), ordinal);
    ordinal += 1;
  }
  return ordinals;
}

const KEY_TAG = 0x0a;

/** Returns the key of an encoded mvccpb.KeyValue. */
function keyOf(value: StoredRevision["value"]): string {
  const length = value[1] ?? 0;
  // Fast path: the key is the first field, and usually has a one-byte length.
  if (value[0] === KEY_TAG && length < 0x80) return latin1Of(value, 2, Math.min(2 + length, value.length));
  const reader = new Reader(value, "key value");
  while (reader.next()) {
    if (reader.field === 1) return latin1Of(reader.bytes());
    reader.skip();
  }
  return "";
}

/** Buffers short inputs, because a call to crc32c costs more than hashing a few bytes. */
class Crc {
  static readonly #bytes = 64 * 1024;
  readonly #buffer = new Uint8Array(Crc.#bytes);
  #length = 0;
  #crc = 0;

  add(bytes: Uint8Array): void {
    if (this.#length + bytes.length > Crc.#bytes) this.#flush();
    if (bytes.length >= Crc.#bytes) {
      this.#crc = crc32c(bytes, this.#crc);
      return;
    }
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  value(): number {
    this.#flush();
    return this.#crc;
  }

  #flush(): void {
    if (this.#length === 0) return;
    this.#crc = crc32c(this.#buffer.subarray(0, this.#length), this.#crc);
    this.#length = 0;
  }
}

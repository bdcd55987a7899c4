/**
 * etcd's hashes of what a backend holds: CRC-32C over names, keys and values. Pure.
 * Source: etcd `server/mvcc/backend/backend.go` (Hash), `server/mvcc/{hash,kvstore,key_index}.go` (HashKV).
 */
import { crc32c } from "@node-rs/crc32";
import { bytesOfLatin1, latin1Of } from "../../../lib/latin1.ts";
import { utf8Encode } from "../../../lib/utf8.ts";
import { Reader } from "../../../wire/proto/wire.ts";
import { BUCKETS, type Bucket, type StoredRevision } from "./backend.ts";
import type { Contents } from "./contents.ts";
import { encodeRevisionKey } from "./revision-key.ts";

type Revisions = Pick<Contents, "revisions">;

const KEY_BUCKET = "key";

/** Where a member stands in the log says nothing of what it holds (etcd `DefaultIgnores`). */
const IGNORED_META: ReadonlySet<string> = new Set(["consistent_index", "term"]);

/** Of everything, as Maintenance.Hash has it. */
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
    for (const { main, sub, isTombstone, value } of contents.revisions())
      yield [encodeRevisionKey(main, sub, isTombstone), value];
    return;
  }
  for (const [key, value] of contents.entries(bucket))
    if (bucket !== "meta" || !IGNORED_META.has(key)) yield [bytesOfLatin1(key), value];
}

/**
 * Of the keyspace at `revision`, as Maintenance.HashKV has it: equal on members that have compacted to the same revision,
 * however far each is with removing what it has compacted.
 * @param isCompaction As it is counted by a compaction to `revision`, and not by who asks.
 */
export function hashKvOf(
  contents: Revisions,
  revision: number,
  compactRevision: number,
  isCompaction: boolean = false,
): number {
  const kept = keptOf(contents, revision, compactRevision, isCompaction);
  const crc = new Crc();
  crc.add(utf8Encode(KEY_BUCKET));
  let ordinal = 0;
  for (const { main, sub, isTombstone, value } of contents.revisions()) {
    if (main > revision) break;
    if (main <= compactRevision && kept[ordinal++] !== 1) continue;
    crc.add(encodeRevisionKey(main, sub, isTombstone));
    crc.add(value);
  }
  return crc.value();
}

/**
 * For each revision up to the compacted one, by its place: 1 if at `revision` it is its key's newest, and no tombstone.
 * The others are kept from before the compaction, and other members may have removed them.
 *
 * When no key at all is left at `revision`, etcd counts everything that the compaction has kept. For a
 * compaction, a key that was deleted at that very revision is left: its tombstone is kept.
 */
function keptOf(
  contents: Revisions,
  revision: number,
  compactRevision: number,
  isCompaction: boolean,
): Uint8Array {
  const places = new Map<string, number>();
  const after = revisionsAfter(contents, compactRevision, revision);
  const count = newestAt(contents, compactRevision, places);
  const compacted = placesIn(places, count);
  if (places.size === 0) return compacted;
  for (const { value } of after()) {
    places.delete(keyOf(value));
    if (places.size === 0)
      return isAnyLeft(after(), isCompaction ? revision : undefined) ? placesIn(places, count) : compacted;
  }
  return placesIn(places, count);
}

/** The place of each key's newest revision up to `revision`, but for keys that are deleted. @returns how many there are. */
function newestAt(contents: Revisions, revision: number, places: Map<string, number>): number {
  let place = 0;
  for (const { main, isTombstone, value } of contents.revisions()) {
    if (main > revision) break;
    if (isTombstone) places.delete(keyOf(value));
    else places.set(keyOf(value), place);
    place += 1;
  }
  return place;
}

function placesIn(places: ReadonlyMap<string, number>, count: number): Uint8Array {
  const marked = new Uint8Array(count);
  for (const place of places.values()) marked[place] = 1;
  return marked;
}

function revisionsAfter(contents: Revisions, after: number, to: number): () => Generator<StoredRevision> {
  return function* revisions() {
    for (const revision of contents.revisions(after + 1)) {
      if (revision.main > to) return;
      yield revision;
    }
  };
}

/**
 * Whether a key is left of those that these revisions are about.
 * @param last Keys that were deleted at this revision are left, too.
 */
function isAnyLeft(revisions: Iterable<StoredRevision>, last: number | undefined): boolean {
  const left = new Set<string>();
  for (const { main, isTombstone, value } of revisions) {
    if (isTombstone && main !== last) left.delete(keyOf(value));
    else left.add(keyOf(value));
  }
  return left.size > 0;
}

const KEY_TAG = 0x0a;

/** Of a stored mvccpb.KeyValue. */
function keyOf(value: StoredRevision["value"]): string {
  const length = value[1] ?? 0;
  // As it is written: the key first, and rarely long.
  if (value[0] === KEY_TAG && length < 0x80) return latin1Of(value.subarray(2, 2 + length));
  const reader = new Reader(value, "key value");
  while (reader.next()) {
    if (reader.field === 1) return latin1Of(reader.bytes());
    reader.skip();
  }
  return "";
}

/** Gathers what is short: a call for each few bytes would take longer than the bytes. */
class Crc {
  static readonly #bytes = 64 * 1024;
  readonly #gathered = new Uint8Array(Crc.#bytes);
  #length = 0;
  #crc = 0;

  add(bytes: Uint8Array): void {
    if (this.#length + bytes.length > Crc.#bytes) this.#flush();
    if (bytes.length >= Crc.#bytes) {
      this.#crc = crc32c(bytes, this.#crc);
      return;
    }
    this.#gathered.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  value(): number {
    this.#flush();
    return this.#crc;
  }

  #flush(): void {
    if (this.#length === 0) return;
    this.#crc = crc32c(this.#gathered.subarray(0, this.#length), this.#crc);
    this.#length = 0;
  }
}

/**
 * The keys of etcd's bucket `key`: main and sub as eight big-endian bytes each, with `_` between them, and a final `t`
 * for a tombstone. In byte order, the keys sort by revision. Pure. Source: etcd `server/mvcc/revision.go`.
 */
import { RefusedError } from "#lib/errors.ts";
import type { RevisionId, StoredRevision } from "./backend.ts";

const SEPARATOR = 0x5f;
const TOMBSTONE = 0x74;
const KEY_BYTES = 17;

export function encodeRevisionKey(main: number, sub: number, isTombstone: boolean): Uint8Array {
  return fillKey(new Uint8Array(isTombstone ? KEY_BYTES + 1 : KEY_BYTES), main, sub);
}

const BORROWED = { put: new Uint8Array(KEY_BYTES), tombstone: new Uint8Array(KEY_BYTES + 1) };

/** Like `encodeRevisionKey`, for a scan: it allocates nothing, so the key is valid only until the next call. */
export function borrowRevisionKey(main: number, sub: number, isTombstone: boolean): Uint8Array {
  return fillKey(isTombstone ? BORROWED.tombstone : BORROWED.put, main, sub);
}

function fillKey(key: Uint8Array, main: number, sub: number): Uint8Array {
  writeNumber(key, 0, main);
  key[8] = SEPARATOR;
  writeNumber(key, 9, sub);
  if (key.length > KEY_BYTES) key[KEY_BYTES] = TOMBSTONE;
  return key;
}

/** @throws RefusedError revision_key */
export function decodeRevisionKey(key: Uint8Array): Omit<StoredRevision, "value"> {
  const isTombstone = key.length === KEY_BYTES + 1 && key[KEY_BYTES] === TOMBSTONE;
  if ((key.length !== KEY_BYTES && !isTombstone) || key[8] !== SEPARATOR) throw malformedKeyError(key);
  const main = readNumber(key, 0);
  const sub = readNumber(key, 9);
  if (!Number.isSafeInteger(main) || !Number.isSafeInteger(sub)) throw malformedKeyError(key);
  return { main, sub, isTombstone };
}

/** A comparator for `sort` that puts older revisions first. */
export function compareRevisions(a: RevisionId, b: RevisionId): number {
  return a.main - b.main || a.sub - b.sub;
}

/** Encodes a number as 8 big-endian bytes. */
export function encodeUint64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  writeNumber(bytes, 0, value);
  return bytes;
}

/** Decodes 8 big-endian bytes. The result may exceed Number.MAX_SAFE_INTEGER. */
export function decodeUint64(bytes: Uint8Array): number {
  return readNumber(bytes, 0);
}

function writeNumber(bytes: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / 0x1_0000_0000);
  bytes[at] = high >>> 24;
  bytes[at + 1] = high >>> 16;
  bytes[at + 2] = high >>> 8;
  bytes[at + 3] = high;
  bytes[at + 4] = value >>> 24;
  bytes[at + 5] = value >>> 16;
  bytes[at + 6] = value >>> 8;
  bytes[at + 7] = value;
}

function readNumber(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let i = at; i < at + 8; i += 1) value = value * 256 + (bytes[i] ?? 0);
  return value;
}

const malformedKeyError = (key: Uint8Array): RefusedError =>
  new RefusedError("revision_key", `invalid revision key ${[...key.subarray(0, 32)].join(" ")}`);

/** The items in the bucket `meta` whose values are the revision keys of the last requested and completed compactions. */
export const SCHEDULED_COMPACTION = "scheduledCompactRev";
export const FINISHED_COMPACTION = "finishedCompactRev";

/**
 * A revision as a key for maps and sets. It is usually a number with the sub in its fraction, which avoids a string for
 * each revision.
 */
export type RevisionKey = number | string;
const SUBS_IN_NUMBER = 2 ** 20;
const MAINS_IN_NUMBER = 2 ** 32;

export function toMapKey(main: number, sub: number): RevisionKey {
  if (sub === 0) return main;
  return sub < SUBS_IN_NUMBER && main < MAINS_IN_NUMBER ? main + sub / SUBS_IN_NUMBER : `${main}/${sub}`;
}

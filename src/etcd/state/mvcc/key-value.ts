/** Reads parts of an encoded mvccpb.KeyValue without decoding all of it. Pure. Source: etcd `api/mvccpb/kv.proto`. */
import { must } from "#lib/assert.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { decodeKeyValue, type KeyValue } from "#wire/proto/gen/kv.ts";
import { Reader } from "#wire/proto/wire.ts";

/** The tag of field 5, value, of wire type 2. */
const VALUE_TAG = (5 << 3) | 2;
const KEY_TAG = (1 << 3) | 2;
const CREATE_TAG = 2 << 3;
const MOD_TAG = 3 << 3;
const VERSION_TAG = 4 << 3;
const VARINT_WIRE_TYPE = 0;

/** Removes the value field, for `keys_only`. */
export function withoutValue(stored: Uint8Array): Uint8Array {
  let at = 0;
  // We or etcd encoded these bytes, so the fields are in order and have one-byte tags.
  while (at < stored.length) {
    const tag = byteAt(stored, at);
    const start = at;
    at += 1;
    if ((tag & 7) === VARINT_WIRE_TYPE) {
      while (byteAt(stored, at) >= 0x80) at += 1;
      at += 1;
      continue;
    }
    let length = 0;
    let scale = 1;
    for (; byteAt(stored, at) >= 0x80; at += 1, scale *= 0x80) length += (byteAt(stored, at) & 0x7f) * scale;
    length += byteAt(stored, at) * scale;
    at += 1 + length;
    if (tag !== VALUE_TAG) continue;
    const rest = new Uint8Array(start + stored.length - at);
    rest.set(stored.subarray(0, start));
    rest.set(stored.subarray(at), start);
    return rest;
  }
  return stored;
}

/** The fields needed to build the index. */
export interface IndexedFields {
  readonly key: string;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
}

/**
 * Decodes only the fields that the index needs. This is three times as fast as decodeKeyValue, which matters because
 * start-up reads every revision.
 * @throws RefusedError malformed_message
 */
export function decodeIndexedFields(stored: Uint8Array): IndexedFields {
  let key = "";
  let createRevision = 0;
  let version = 0;
  let at = 0;
  while (at < stored.length) {
    const tag = stored[at] ?? 0;
    let number = 0;
    let scale = 1;
    let byte: number;
    do {
      at += 1;
      // Truncated or oversized input falls through to the full decoder below, which rejects it.
      byte = stored[at] ?? 0;
      number += (byte & 0x7f) * scale;
      scale *= 0x80;
    } while (byte >= 0x80);
    at += 1;
    if (tag === KEY_TAG || tag === VALUE_TAG) {
      const from = at;
      at += number;
      if (at > stored.length) break;
      if (tag === KEY_TAG) key = decodeLatin1(stored, from, at);
    } else if (tag === CREATE_TAG) createRevision = number;
    else if (tag === VERSION_TAG) version = number;
    else if (tag !== MOD_TAG) return pickIndexedFields(decodeKeyValue(stored));
  }
  if (at !== stored.length) return pickIndexedFields(decodeKeyValue(stored));
  return { key, createRevision, version, lease: 0n };
}

/** The slow path, mainly for keys with a lease. */
function pickIndexedFields({ key, createRevision, version, lease }: KeyValue): IndexedFields {
  return { key: decodeLatin1(key), createRevision, version, lease };
}

/** Returns the key as a view into `stored`. */
export function getStoredKey(stored: Uint8Array): Uint8Array {
  // Only a restore with a revision bump stores an empty key.
  if (stored[0] !== KEY_TAG) return stored.subarray(0, 0);
  const reader = new Reader(stored, "KeyValue");
  reader.next();
  return reader.bytes();
}

const byteAt = (bytes: Uint8Array, at: number): number =>
  must(bytes[at], () => "a stored KeyValue ends within a field");

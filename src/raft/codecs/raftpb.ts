/**
 * Encodes messages and entries byte for byte as etcd does. raft.proto defines them, but they are written by hand,
 * because every write passes through them on each member (docs/internals/libraries.md). Pure.
 *
 * gogo's proto2 encoding always writes numbers, even 0, but omits empty bytes. Absent fields read as 0. Decoders reject
 * terms and indexes beyond 2^53, and return views of their input, not copies.
 */

import { getVarintSize, getVarintSize64, Reader, Writer } from "#etcd-api/proto/wire.ts";
import { assert } from "#lib/assert.ts";
import { EMPTY_CONF_STATE } from "../conf.ts";
import {
  type Entry,
  EntryType,
  entrySize,
  type Message,
  MessageType,
  NO_BYTES,
  raftMessage,
  type Snapshot,
} from "../message.ts";
import { decodeSnapshot, encodeSnapshot, snapshotSize } from "./state-codec.ts";

/** The highest type that etcd 3.4 and 3.5 know. Higher types are never sent. */
const LAST_TYPE = MessageType.preVoteResp;

/** Every type up to LAST_TYPE is in use. */
const isMessageType = (type: number): type is MessageType => type <= LAST_TYPE;

const isEntryType = (type: number): type is EntryType => type <= EntryType.confChangeV2;

export function encodeEntry(entry: Entry): Uint8Array {
  const writer = new Writer(entrySize(entry));
  writeEntry(writer, entry);
  return writer.take();
}

/** Writes an entry's fields, which take `entrySize` bytes. */
export function writeEntry(writer: Writer, entry: Entry): void {
  writer.uint(1, entry.type);
  writer.uint(2, entry.term);
  writer.uint(3, entry.index);
  if (entry.data.length > 0) writer.bytes(4, entry.data);
}

/** @throws RefusedError malformed_message */
export function decodeEntry(bytes: Uint8Array): Entry {
  return readEntry(new Reader(bytes, "entry"));
}

function readEntry(reader: Reader): Entry {
  let type: EntryType = EntryType.normal;
  let term = 0;
  let index = 0;
  let data: Uint8Array = NO_BYTES;
  while (reader.next()) {
    switch (reader.field) {
      case 1: {
        const number = reader.uint();
        if (!isEntryType(number)) throw reader.createError(`unknown type ${number}`);
        type = number;
        break;
      }
      case 2:
        term = reader.uint();
        break;
      case 3:
        index = reader.uint();
        break;
      case 4:
        data = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return { type, term, index, data };
}

/** The size of a length-delimited field, including its tag and length. */
const delimitedSize = (length: number): number => 1 + getVarintSize(length) + length;

/** The empty snapshot that a message without one carries. */
const NO_SNAPSHOT = encodeSnapshot({ index: 0, term: 0, confState: EMPTY_CONF_STATE, data: NO_BYTES });

/** The encoded size of a message in bytes. */
export function messageSize(m: Message): number {
  let size = 2 + 1 + getVarintSize64(m.to) + 1 + getVarintSize64(m.from);
  size += 1 + getVarintSize(m.term) + 1 + getVarintSize(m.logTerm) + 1 + getVarintSize(m.index);
  for (const entry of m.entries) size += delimitedSize(entrySize(entry));
  size += 1 + getVarintSize(m.commit);
  size += delimitedSize(m.snapshot === undefined ? NO_SNAPSHOT.length : snapshotSize(m.snapshot));
  size += 2 + 1 + getVarintSize(m.rejectHint);
  return m.context.length === 0 ? size : size + delimitedSize(m.context.length);
}

/** @throws InvariantError for a type above `LAST_TYPE`. */
export function encodeMessage(m: Message): Uint8Array {
  const writer = new Writer(messageSize(m));
  writeMessage(writer, m);
  return writer.take();
}

/** @throws InvariantError for a local message, which has no wire form. */
export function writeMessage(writer: Writer, m: Message): void {
  assert(isMessageType(m.type), () => `a message of type ${m.type} is local and cannot be encoded`);
  writer.uint(1, m.type);
  writer.uint64(2, m.to);
  writer.uint64(3, m.from);
  writer.uint(4, m.term);
  writer.uint(5, m.logTerm);
  writer.uint(6, m.index);
  for (const entry of m.entries) {
    writer.head(7, entrySize(entry));
    writeEntry(writer, entry);
  }
  writer.uint(8, m.commit);
  writer.bytes(9, m.snapshot === undefined ? NO_SNAPSHOT : encodeSnapshot(m.snapshot));
  writer.bool(10, m.reject);
  writer.uint(11, m.rejectHint);
  if (m.context.length > 0) writer.bytes(12, m.context);
}

/**
 * Decodes a message. The result holds views of `bytes`, which must not change afterwards. Callers must still check it
 * with `isWellFormed` and `isLocalType`.
 * @throws RefusedError malformed_message
 */
export function decodeMessage(bytes: Uint8Array): Message {
  const reader = new Reader(bytes, "raft message");
  let type: MessageType = MessageType.hup;
  let to = 0n;
  let from = 0n;
  let term = 0;
  let logTerm = 0;
  let index = 0;
  const entries: Entry[] = [];
  let commit = 0;
  let snapshot = NO_SNAPSHOT;
  let reject = false;
  let rejectHint = 0;
  let context: Uint8Array = NO_BYTES;
  while (reader.next()) {
    switch (reader.field) {
      case 1: {
        const number = reader.uint();
        if (!isMessageType(number)) throw reader.createError(`unknown type ${number}`);
        type = number;
        break;
      }
      case 2:
        to = reader.uint64();
        break;
      case 3:
        from = reader.uint64();
        break;
      case 4:
        term = reader.uint();
        break;
      case 5:
        logTerm = reader.uint();
        break;
      case 6:
        index = reader.uint();
        break;
      case 7:
        entries.push(readEntry(reader.message("entry")));
        break;
      case 8:
        commit = reader.uint();
        break;
      case 9:
        snapshot = reader.bytes();
        break;
      case 10:
        reject = reader.bool();
        break;
      case 11:
        rejectHint = reader.uint();
        break;
      case 12:
        context = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return raftMessage(type, from, to, term, {
    logTerm,
    index,
    entries,
    commit,
    snapshot: decodeUnlessEmpty(snapshot),
    reject,
    rejectHint,
    context,
  });
}

/** Every message carries a snapshot. Index 0 marks it as empty (etcd `raft.IsEmptySnap`). */
function decodeUnlessEmpty(bytes: Uint8Array): Snapshot | undefined {
  if (Buffer.compare(bytes, NO_SNAPSHOT) === 0) return undefined;
  const snapshot = decodeSnapshot(bytes);
  return snapshot.index === 0 ? undefined : snapshot;
}

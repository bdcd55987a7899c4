/**
 * Encodes messages, entries, hard states and snapshots byte for byte as etcd 3.4 and 3.5 do. Pure.
 *
 * gogo's proto2 encoding always writes numbers, even 0, but omits empty bytes. Absent fields read as 0. Decoders reject
 * terms and indexes beyond 2^53, and return views of their input, not copies. Source: etcd `raft/raftpb/raft.proto`.
 */

import { getVarintSize, getVarintSize64, Reader, Writer } from "#etcd-api/proto/wire.ts";
import { assert } from "#lib/assert.ts";
import { type ConfState, EMPTY_CONF_STATE } from "./conf.ts";
import {
  type Entry,
  EntryType,
  entrySize,
  type HardState,
  type Message,
  MessageType,
  NO_BYTES,
  raftMessage,
  type Snapshot,
} from "./message.ts";

/** The highest type that etcd 3.4 and 3.5 know. Higher types are never sent. */
const LAST_TYPE = MessageType.preVoteResp;

/** Every type up to LAST_TYPE is in use. */
const isMessageType = (type: number): type is MessageType => type <= LAST_TYPE;

const isEntryType = (type: number): type is EntryType => type <= EntryType.confChangeV2;

// Entry: 1 Type, 2 Term, 3 Index, 4 Data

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

// HardState: 1 term, 2 vote, 3 commit

export function encodeHardState({ term, vote, commit }: HardState): Uint8Array {
  const writer = new Writer(33);
  writer.uint(1, term);
  writer.uint64(2, vote);
  writer.uint(3, commit);
  return writer.take();
}

/** @throws RefusedError malformed_message */
export function decodeHardState(bytes: Uint8Array): HardState {
  const reader = new Reader(bytes, "hard state");
  let term = 0;
  let vote = 0n;
  let commit = 0;
  while (reader.next()) {
    if (reader.field === 1) term = reader.uint();
    else if (reader.field === 2) vote = reader.uint64();
    else if (reader.field === 3) commit = reader.uint();
    else reader.skip();
  }
  return { term, vote, commit };
}

// ConfState: 1 voters, 2 learners, 3 voters_outgoing, 4 learners_next (all repeated, not packed), 5 auto_leave

export function encodeConfState(state: ConfState): Uint8Array {
  const writer = new Writer(confStateSize(state));
  writeConfState(writer, state);
  return writer.take();
}

function writeConfState(writer: Writer, state: ConfState): void {
  for (const id of state.voters) writer.uint64(1, id);
  for (const id of state.learners) writer.uint64(2, id);
  for (const id of state.votersOutgoing) writer.uint64(3, id);
  for (const id of state.learnersNext) writer.uint64(4, id);
  writer.bool(5, state.autoLeave);
}

function confStateSize(state: ConfState): number {
  let size = 2;
  for (const ids of [state.voters, state.learners, state.votersOutgoing, state.learnersNext])
    for (const id of ids) size += 1 + getVarintSize64(id);
  return size;
}

/** @throws RefusedError malformed_message */
export function decodeConfState(bytes: Uint8Array): ConfState {
  return readConfState(new Reader(bytes, "configuration"));
}

function readConfState(reader: Reader): ConfState {
  const voters: bigint[] = [];
  const learners: bigint[] = [];
  const votersOutgoing: bigint[] = [];
  const learnersNext: bigint[] = [];
  let autoLeave = false;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        voters.push(reader.uint64());
        break;
      case 2:
        learners.push(reader.uint64());
        break;
      case 3:
        votersOutgoing.push(reader.uint64());
        break;
      case 4:
        learnersNext.push(reader.uint64());
        break;
      case 5:
        autoLeave = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { voters, votersOutgoing, learners, learnersNext, autoLeave };
}

// Snapshot: 1 data, 2 metadata{1 conf_state, 2 index, 3 term}

export function encodeSnapshot(snapshot: Snapshot): Uint8Array {
  const writer = new Writer(snapshotSize(snapshot));
  writeSnapshot(writer, snapshot);
  return writer.take();
}

function writeSnapshot(writer: Writer, snapshot: Snapshot): void {
  if (snapshot.data.length > 0) writer.bytes(1, snapshot.data);
  writer.head(2, snapshotMetadataSize(snapshot));
  writer.head(1, confStateSize(snapshot.confState));
  writeConfState(writer, snapshot.confState);
  writer.uint(2, snapshot.index);
  writer.uint(3, snapshot.term);
}

function snapshotMetadataSize({ confState, index, term }: Snapshot): number {
  return delimitedSize(confStateSize(confState)) + 1 + getVarintSize(index) + 1 + getVarintSize(term);
}

function snapshotSize(snapshot: Snapshot): number {
  const data = snapshot.data.length === 0 ? 0 : delimitedSize(snapshot.data.length);
  return data + delimitedSize(snapshotMetadataSize(snapshot));
}

/** The size of a length-delimited field, including its tag and length. */
const delimitedSize = (length: number): number => 1 + getVarintSize(length) + length;

/** @throws RefusedError malformed_message */
export function decodeSnapshot(bytes: Uint8Array): Snapshot {
  return readSnapshot(new Reader(bytes, "snapshot"));
}

function readSnapshot(reader: Reader): Snapshot {
  let data: Uint8Array = NO_BYTES;
  let metadata = new Reader(NO_BYTES, "snapshot");
  while (reader.next()) {
    if (reader.field === 1) data = reader.bytes();
    else if (reader.field === 2) metadata = reader.message("snapshot's metadata");
    else reader.skip();
  }
  let confState = new Reader(NO_BYTES, "configuration");
  let index = 0;
  let term = 0;
  while (metadata.next()) {
    if (metadata.field === 1) confState = metadata.message("configuration");
    else if (metadata.field === 2) index = metadata.uint();
    else if (metadata.field === 3) term = metadata.uint();
    else metadata.skip();
  }
  return { index, term, confState: readConfState(confState), data };
}

// Message: 1 type, 2 to, 3 from, 4 term, 5 logTerm, 6 index, 7 entries, 8 commit, 9 snapshot, 10 reject,
// 11 rejectHint, 12 context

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
  if (m.snapshot === undefined) writer.bytes(9, NO_SNAPSHOT);
  else {
    writer.head(9, snapshotSize(m.snapshot));
    writeSnapshot(writer, m.snapshot);
  }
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
  let snapshot: Snapshot | undefined;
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
        snapshot = readSnapshot(reader.message("snapshot"));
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
    // Every message carries a snapshot. Index 0 marks it as empty (etcd `raft.IsEmptySnap`).
    snapshot: snapshot?.index === 0 ? undefined : snapshot,
    reject,
    rejectHint,
    context,
  });
}

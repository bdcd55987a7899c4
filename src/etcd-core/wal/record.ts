/** Codecs for WAL records (walpb.Record) and snapshot marks (walpb.Snapshot). Pure. */

import { Reader, Writer } from "#etcd-api/proto/wire.ts";
import { decodeConfState, encodeConfState } from "#raft/raftpb.ts";
import type { SnapshotMark } from "./interfaces.ts";

/** Wire numbers of a record's type (etcd `wal.go`). */
export const RecordType = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;
export type RecordType = (typeof RecordType)[keyof typeof RecordType];

const isRecordType = (type: number): type is RecordType =>
  type >= RecordType.metadata && type <= RecordType.snapshot;

export interface WalRecord {
  readonly type: RecordType;
  /** CRC-32C of all data so far, this record's included; in a record of type crc, of all data before it. */
  readonly crc: number;
  /** A view into the decoded bytes. It is empty in a record of type crc. */
  readonly data: Uint8Array;
}

/** @throws RefusedError malformed_message */
export function decodeRecord(bytes: Uint8Array): WalRecord {
  const reader = new Reader(bytes, "record");
  let type = 0;
  let crc = 0;
  let data: Uint8Array = new Uint8Array(0);
  while (reader.next()) {
    if (reader.field === 1) type = reader.uint();
    else if (reader.field === 2) crc = reader.uint();
    else if (reader.field === 3) data = reader.bytes();
    else reader.skip();
  }
  if (!isRecordType(type)) throw reader.createError(`unknown type ${type}`);
  return { type, crc, data };
}

/** Encodes a snapshot mark. etcd 3.5 requires `confState` for every index above 0. */
export function encodeMark({ index, term, confState }: SnapshotMark): Uint8Array {
  const writer = new Writer();
  writer.uint(1, index);
  writer.uint(2, term);
  if (confState !== undefined) writer.bytes(3, encodeConfState(confState));
  return writer.finish();
}

/** @throws RefusedError malformed_message */
export function decodeMark(bytes: Uint8Array): SnapshotMark {
  const reader = new Reader(bytes, "snapshot mark");
  let index = 0;
  let term = 0;
  let confState: Uint8Array | undefined;
  while (reader.next()) {
    if (reader.field === 1) index = reader.uint();
    else if (reader.field === 2) term = reader.uint();
    else if (reader.field === 3) confState = reader.bytes();
    else reader.skip();
  }
  return { index, term, confState: confState === undefined ? undefined : decodeConfState(confState) };
}

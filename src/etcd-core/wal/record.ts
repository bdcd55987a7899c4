/** Converts WAL records and snapshot marks to and from the messages of disk.proto. encoder.ts writes the records. Pure. */

import { decodeMessage, encodeMessage, toExactNumber } from "#etcd-api/proto/codec.ts";
import { SnapshotMarkSchema, WalRecordSchema } from "#etcd-api/proto/gen/disk_pb.ts";
import { RefusedError } from "#lib/errors.ts";
import { toConfState, toConfStateMessage } from "#raft/codecs/state-codec.ts";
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
  const record = decodeMessage(WalRecordSchema, bytes);
  const type = toExactNumber(record.type);
  if (!isRecordType(type))
    throw new RefusedError("malformed_message", `malformed record: unknown type ${type}`);
  return { type, crc: toExactNumber(record.crc), data: record.data };
}

/** Encodes a snapshot mark. etcd 3.5 requires `confState` for every index above 0. */
export function encodeMark({ index, term, confState }: SnapshotMark): Uint8Array {
  return encodeMessage(SnapshotMarkSchema, {
    index: BigInt(index),
    term: BigInt(term),
    confState: confState && toConfStateMessage(confState),
  });
}

/** @throws RefusedError malformed_message */
export function decodeMark(bytes: Uint8Array): SnapshotMark {
  const { index, term, confState } = decodeMessage(SnapshotMarkSchema, bytes);
  return {
    index: toExactNumber(index),
    term: toExactNumber(term),
    confState: confState && toConfState(confState),
  };
}

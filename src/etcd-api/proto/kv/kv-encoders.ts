/**
 * Encodes the most frequent messages like `encodeMessage`, but into shared buffers. The library allocates up to three
 * buffers for each message, which costs more speed than we allow (docs/internals/libraries.md). Pure. The field numbers
 * are those of the .proto files.
 */
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { encodeMessage } from "../codec.ts";
import { Event_EventType, type KeyValue } from "../gen/kv_pb.ts";
import { type InternalRaftRequest, InternalRaftRequestSchema } from "../gen/raft_internal_pb.ts";
import {
  DeleteRangeResultSchema,
  type OpResult,
  type PutResult,
  type RangeResult,
  type TxnResult,
} from "../gen/results_pb.ts";
import {
  type Compare,
  DeleteRangeRequestSchema,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  type ResponseHeader,
  type TxnRequest,
} from "../gen/rpc_pb.ts";
import { Pieces } from "../pieces.ts";
import { Slab } from "../slab.ts";
import { getFieldSize, Writer } from "../wire.ts";
import type { KeyFields } from "./kv-decoders.ts";

const writer = new Writer();
/** Each result keeps its whole block alive, so messages with different lifetimes have different slabs. */
const SLABS = { values: new Slab(), entries: new Slab(), responses: new Slab() };

export function encodeKeyValue(kv: Omit<KeyValue, "$typeName">): Uint8Array {
  writeBytes(1, kv.key);
  writeNumber(2, kv.createRevision);
  writeNumber(3, kv.modRevision);
  writeNumber(4, kv.version);
  writeBytes(5, kv.value);
  writeNumber(6, kv.lease);
  return SLABS.values.copy(writer.view());
}

/** Encodes a KeyValue that has no value, for a response. */
export function encodeKeyFields({ key, created, main, version, lease }: KeyFields): Uint8Array {
  if (key !== "") writer.latin1(1, key);
  if (created !== 0) writer.uint(2, created);
  if (main !== 0) writer.uint(3, main);
  if (version !== 0) writer.uint(4, version);
  writeNumber(6, lease);
  return SLABS.responses.copy(writer.view());
}

/** Encodes an event as a field of a WatchResponse. @param kv Already encoded, like `prevKv`. */
export function encodeEventField(
  type: Event_EventType,
  kv: Uint8Array,
  prevKv: Uint8Array | undefined,
): Uint8Array {
  // With `begin` and `end`, the writer would have to move the values.
  writer.head(
    11,
    (type === Event_EventType.PUT ? 0 : 2) +
      getFieldSize(kv.length) +
      (prevKv === undefined ? 0 : getFieldSize(prevKv.length)),
  );
  writeEnum(1, type);
  writer.bytes(2, kv);
  if (prevKv !== undefined) writer.bytes(3, prevKv);
  return SLABS.responses.copy(writer.view());
}

/** Encodes a part of a range's response that has only values. */
export function encodeRangeValues(kvs: readonly Uint8Array[]): Uint8Array {
  writeRangeValues(kvs);
  return SLABS.responses.copy(writer.view());
}

/** Encodes a SnapshotResponse, which refers to a long blob. The library would copy the blob three times. */
export function encodeSnapshotPart(remainingBytes: number, blob: Uint8Array, version: string): Pieces {
  const pieces = new Pieces();
  if (remainingBytes !== 0) writer.uint(2, remainingBytes);
  pieces.appendRaw(writer.view());
  if (blob.length > 0) pieces.appendField(3, blob);
  if (version !== "") pieces.appendField(4, encodeRawText(version));
  return pieces;
}

/** Encodes any log entry that has a header and one request. */
export function encodeEntry(entry: InternalRaftRequest): Uint8Array {
  const { header, put, txn } = entry;
  if (header === undefined || (put ?? txn) === undefined)
    return encodeMessage(InternalRaftRequestSchema, entry);
  if (put !== undefined) writePut(4, put);
  if (txn !== undefined) writeTxn(6, txn);
  const start = writer.begin(100);
  writeNumber(1, header.ID);
  if (header.username !== "") writer.bytes(2, encodeRawText(header.username));
  writeNumber(3, header.authRevision);
  writer.end(start);
  return SLABS.entries.copy(writer.view());
}

/** @param header Replaces the result's header, here and in the next two functions. */
export function encodeRangeResult(result: RangeResult, header: ResponseHeader): Uint8Array {
  writeRangeResult(result, header);
  return SLABS.responses.copy(writer.view());
}

export function encodePutResult(result: PutResult, header: ResponseHeader): Uint8Array {
  writePutResult(result, header);
  return SLABS.responses.copy(writer.view());
}

export function encodeTxnResult(result: TxnResult, header: ResponseHeader): Uint8Array {
  writeTxnResult(result, header);
  return SLABS.responses.copy(writer.view());
}

function writeRange(field: number, range: RangeRequest): void {
  const start = writer.begin(field);
  writeBytes(1, range.key);
  writeBytes(2, range.rangeEnd);
  writeNumber(3, range.limit);
  writeNumber(4, range.revision);
  writeEnum(5, range.sortOrder);
  writeEnum(6, range.sortTarget);
  if (range.serializable) writer.bool(7, true);
  if (range.keysOnly) writer.bool(8, true);
  if (range.countOnly) writer.bool(9, true);
  writeNumber(10, range.minModRevision);
  writeNumber(11, range.maxModRevision);
  writeNumber(12, range.minCreateRevision);
  writeNumber(13, range.maxCreateRevision);
  writer.end(start);
}

function writePut(field: number, put: PutRequest): void {
  const start = writer.begin(field);
  writeBytes(1, put.key);
  writeBytes(2, put.value);
  writeNumber(3, put.lease);
  if (put.prevKv) writer.bool(4, true);
  if (put.ignoreValue) writer.bool(5, true);
  if (put.ignoreLease) writer.bool(6, true);
  writer.end(start);
}

function writeTxn(field: number, txn: TxnRequest): void {
  const start = writer.begin(field);
  for (const compare of txn.compare) writeCompare(compare);
  for (const op of txn.success) writeOp(2, op);
  for (const op of txn.failure) writeOp(3, op);
  writer.end(start);
}

const OPERAND_FIELDS = { version: 4, createRevision: 5, modRevision: 6, lease: 8 };

function writeCompare({ result, target, key, targetUnion, rangeEnd }: Compare): void {
  const start = writer.begin(1);
  writeEnum(1, result);
  writeEnum(2, target);
  writeBytes(3, key);
  // A member of a oneof is written even if it has its default value.
  if (targetUnion.case === "value") writer.bytes(7, targetUnion.value);
  else if (targetUnion.case !== undefined) writer.uint64(OPERAND_FIELDS[targetUnion.case], targetUnion.value);
  writeBytes(64, rangeEnd);
  writer.end(start);
}

function writeOp(field: number, { request }: RequestOp): void {
  const start = writer.begin(field);
  if (request.case === "requestRange") writeRange(1, request.value);
  else if (request.case === "requestPut") writePut(2, request.value);
  else if (request.case === "requestDeleteRange")
    writer.bytes(3, encodeMessage(DeleteRangeRequestSchema, request.value));
  else if (request.case === "requestTxn") writeTxn(4, request.value);
  writer.end(start);
}

function writeRangeResult({ kvs, more, count }: RangeResult, header: ResponseHeader | undefined): void {
  writeHeader(header);
  writeRangeValues(kvs);
  if (more) writer.bool(3, true);
  writeNumber(4, count);
}

function writeRangeValues(kvs: readonly Uint8Array[]): void {
  for (const kv of kvs) writer.bytes(2, kv);
}

function writePutResult({ prevKv }: PutResult, header: ResponseHeader | undefined): void {
  writeHeader(header);
  if (prevKv !== undefined) writer.bytes(2, prevKv);
}

function writeTxnResult({ succeeded, responses }: TxnResult, header: ResponseHeader | undefined): void {
  writeHeader(header);
  if (succeeded) writer.bool(2, true);
  for (const { response } of responses) {
    const start = writer.begin(3);
    writeOpResult(response);
    writer.end(start);
  }
}

const RESULT_FIELDS = { responseRange: 1, responsePut: 2, responseDeleteRange: 3, responseTxn: 4 };

function writeOpResult({ case: kind, value }: OpResult["response"]): void {
  if (kind === undefined) return;
  const start = writer.begin(RESULT_FIELDS[kind]);
  if (kind === "responseRange") writeRangeResult(value, value.header);
  else if (kind === "responsePut") writePutResult(value, value.header);
  else if (kind === "responseTxn") writeTxnResult(value, value.header);
  else writer.raw(encodeMessage(DeleteRangeResultSchema, value));
  writer.end(start);
}

function writeHeader(header: ResponseHeader | undefined): void {
  if (header === undefined) return;
  const start = writer.begin(1);
  writeNumber(1, header.clusterId);
  writeNumber(2, header.memberId);
  writeNumber(3, header.revision);
  writeNumber(4, header.raftTerm);
  writer.end(start);
}

function writeBytes(field: number, value: Uint8Array): void {
  if (value.length > 0) writer.bytes(field, value);
}

function writeNumber(field: number, value: bigint): void {
  if (value !== 0n) writer.uint64(field, value);
}

function writeEnum(field: number, value: number): void {
  if (value !== 0) writer.uint64(field, BigInt(value));
}

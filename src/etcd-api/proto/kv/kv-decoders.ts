/**
 * Decodes values, ranges, puts and transactions like `decodeMessage`, but several times as fast. The library alone
 * would cost more speed than we allow (docs/internals/libraries.md). Pure. The field numbers are those of the .proto
 * files. Every function throws RefusedError `malformed_message` for invalid input.
 */
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { DEPTH_MAX } from "../codec.ts";
import type { KeyValue } from "../gen/kv_pb.ts";
import type { InternalRaftRequest, RequestHeader } from "../gen/raft_internal_pb.ts";
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../gen/rpc_pb.ts";
import { Reader } from "../wire.ts";

export function decodeKeyValue(bytes: Uint8Array): KeyValue {
  const reader = new Reader(bytes, "KeyValue");
  const kv: KeyValue = {
    $typeName: "mvccpb.KeyValue",
    key: EMPTY_BYTES,
    createRevision: 0n,
    modRevision: 0n,
    version: 0n,
    value: EMPTY_BYTES,
    lease: 0n,
  };
  while (reader.next()) {
    const { field } = reader;
    if (field === 1) kv.key = reader.bytes();
    else if (field === 2) kv.createRevision = reader.int64();
    else if (field === 3) kv.modRevision = reader.int64();
    else if (field === 4) kv.version = reader.int64();
    else if (field === 5) kv.value = reader.bytes();
    else if (field === 6) kv.lease = reader.int64();
    else reader.skip();
  }
  return kv;
}

/** The fields of a KeyValue except its value, in the form that an index keeps them. */
export interface KeyFields {
  /** A latin1 string. */
  readonly key: string;
  readonly created: number;
  /** The mod revision. */
  readonly main: number;
  readonly version: number;
  readonly lease: bigint;
}

/** Like `decodeKeyValue`, for scans of all revisions, which would spend most of their time on views and bigints. */
export function decodeKeyFields(bytes: Uint8Array): KeyFields {
  const reader = new Reader(bytes, "KeyValue");
  const fields = { key: "", created: 0, main: 0, version: 0, lease: 0n };
  while (reader.next()) {
    const { field } = reader;
    if (field === 1) fields.key = reader.latin1();
    else if (field === 2) fields.created = reader.uint();
    else if (field === 3) fields.main = reader.uint();
    else if (field === 4) fields.version = reader.uint();
    else if (field === 6) fields.lease = reader.int64();
    else reader.skip();
  }
  return fields;
}

export function decodeRangeRequest(bytes: Uint8Array): RangeRequest {
  return readRange(new Reader(bytes, "RangeRequest"));
}

export function decodePutRequest(bytes: Uint8Array): PutRequest {
  return readPut(new Reader(bytes, "PutRequest"));
}

/** @param onPart Called before each condition and each operation. It may throw to limit their number. */
export function decodeTxnRequest(bytes: Uint8Array, onPart?: () => void): TxnRequest {
  return readTxn(new Reader(bytes, "TxnRequest"), 1, onPart);
}

/** Decodes a log entry with a put or a transaction. Returns undefined for any other entry. */
export function decodeKvEntry(bytes: Uint8Array): InternalRaftRequest | undefined {
  const reader = new Reader(bytes, "InternalRaftRequest");
  if (!reader.next()) return undefined;
  const put = reader.field === 4 ? readPut(reader.message("PutRequest")) : undefined;
  const txn = reader.field === 6 ? readTxn(reader.message("TxnRequest"), 2, undefined) : undefined;
  if ((put ?? txn) === undefined || !reader.next() || reader.field !== 100) return undefined;
  const header = readRequestHeader(reader.message("RequestHeader"));
  return reader.next()
    ? undefined
    : { $typeName: "etcdserverpb.InternalRaftRequest", ID: 0n, header, put, txn };
}

function readRequestHeader(reader: Reader): RequestHeader {
  const header: RequestHeader = {
    $typeName: "etcdserverpb.RequestHeader",
    ID: 0n,
    username: "",
    authRevision: 0n,
  };
  while (reader.next()) {
    if (reader.field === 1) header.ID = reader.uint64();
    else if (reader.field === 2) header.username = decodeRawText(reader.bytes());
    else if (reader.field === 3) header.authRevision = reader.uint64();
    else reader.skip();
  }
  return header;
}

function readRange(reader: Reader): RangeRequest {
  const range: RangeRequest = {
    $typeName: "etcdserverpb.RangeRequest",
    key: EMPTY_BYTES,
    rangeEnd: EMPTY_BYTES,
    limit: 0n,
    revision: 0n,
    sortOrder: 0,
    sortTarget: 0,
    serializable: false,
    keysOnly: false,
    countOnly: false,
    minModRevision: 0n,
    maxModRevision: 0n,
    minCreateRevision: 0n,
    maxCreateRevision: 0n,
  };
  while (reader.next()) {
    const { field } = reader;
    if (field === 1) range.key = reader.bytes();
    else if (field === 2) range.rangeEnd = reader.bytes();
    else if (field === 3) range.limit = reader.int64();
    else if (field === 4) range.revision = reader.int64();
    else if (field === 5) range.sortOrder = reader.int32() as RangeRequest["sortOrder"];
    else if (field === 6) range.sortTarget = reader.int32() as RangeRequest["sortTarget"];
    else if (field === 7) range.serializable = reader.bool();
    else if (field === 8) range.keysOnly = reader.bool();
    else if (field === 9) range.countOnly = reader.bool();
    else if (field === 10) range.minModRevision = reader.int64();
    else if (field === 11) range.maxModRevision = reader.int64();
    else if (field === 12) range.minCreateRevision = reader.int64();
    else if (field === 13) range.maxCreateRevision = reader.int64();
    else reader.skip();
  }
  return range;
}

function readPut(reader: Reader): PutRequest {
  const put: PutRequest = {
    $typeName: "etcdserverpb.PutRequest",
    key: EMPTY_BYTES,
    value: EMPTY_BYTES,
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
  };
  while (reader.next()) {
    const { field } = reader;
    if (field === 1) put.key = reader.bytes();
    else if (field === 2) put.value = reader.bytes();
    else if (field === 3) put.lease = reader.int64();
    else if (field === 4) put.prevKv = reader.bool();
    else if (field === 5) put.ignoreValue = reader.bool();
    else if (field === 6) put.ignoreLease = reader.bool();
    else reader.skip();
  }
  return put;
}

function readDeletion(reader: Reader): DeleteRangeRequest {
  const deletion: DeleteRangeRequest = {
    $typeName: "etcdserverpb.DeleteRangeRequest",
    key: EMPTY_BYTES,
    rangeEnd: EMPTY_BYTES,
    prevKv: false,
  };
  while (reader.next()) {
    if (reader.field === 1) deletion.key = reader.bytes();
    else if (reader.field === 2) deletion.rangeEnd = reader.bytes();
    else if (reader.field === 3) deletion.prevKv = reader.bool();
    else reader.skip();
  }
  return deletion;
}

function readTxn(reader: Reader, depth: number, onPart: (() => void) | undefined): TxnRequest {
  if (depth > DEPTH_MAX) throw reader.createError(`messages are nested ${DEPTH_MAX} deep`);
  const txn: TxnRequest = { $typeName: "etcdserverpb.TxnRequest", compare: [], success: [], failure: [] };
  while (reader.next()) {
    const { field } = reader;
    if (field <= 3) onPart?.();
    if (field === 1) txn.compare.push(readCompare(reader.message("Compare")));
    else if (field === 2) txn.success.push(readOp(reader.message("RequestOp"), depth + 1, onPart));
    else if (field === 3) txn.failure.push(readOp(reader.message("RequestOp"), depth + 1, onPart));
    else reader.skip();
  }
  return txn;
}

function readCompare(reader: Reader): Compare {
  const compare: Compare = {
    $typeName: "etcdserverpb.Compare",
    result: 0,
    target: 0,
    key: EMPTY_BYTES,
    targetUnion: { case: undefined },
    rangeEnd: EMPTY_BYTES,
  };
  while (reader.next()) {
    const { field } = reader;
    if (field === 1) compare.result = reader.int32() as Compare["result"];
    else if (field === 2) compare.target = reader.int32() as Compare["target"];
    else if (field === 3) compare.key = reader.bytes();
    else if (field === 4) compare.targetUnion = { case: "version", value: reader.int64() };
    else if (field === 5) compare.targetUnion = { case: "createRevision", value: reader.int64() };
    else if (field === 6) compare.targetUnion = { case: "modRevision", value: reader.int64() };
    else if (field === 7) compare.targetUnion = { case: "value", value: reader.bytes() };
    else if (field === 8) compare.targetUnion = { case: "lease", value: reader.int64() };
    else if (field === 64) compare.rangeEnd = reader.bytes();
    else reader.skip();
  }
  return compare;
}

function readOp(reader: Reader, depth: number, onPart: (() => void) | undefined): RequestOp {
  let request: RequestOp["request"] = { case: undefined };
  while (reader.next()) {
    const { field } = reader;
    // An operation may repeat its request. As in etcd, only the last one counts, but each one is decoded.
    if (field <= 4 && request.case !== undefined) onPart?.();
    if (field === 1) request = { case: "requestRange", value: readRange(reader.message("RangeRequest")) };
    else if (field === 2) request = { case: "requestPut", value: readPut(reader.message("PutRequest")) };
    else if (field === 3)
      request = {
        case: "requestDeleteRange",
        value: readDeletion(reader.message("DeleteRangeRequest")),
      };
    else if (field === 4)
      request = { case: "requestTxn", value: readTxn(reader.message("TxnRequest"), depth + 1, onPart) };
    else reader.skip();
  }
  return { $typeName: "etcdserverpb.RequestOp", request };
}

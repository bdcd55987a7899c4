/** Messages of `rpc.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import type { RpcMethod } from "../rpc-method.ts";
import { Slab } from "../slab.ts";
import { decoded, EMPTY_BYTES, type Encoded, emptyWriter, Reader, type Writer } from "../wire.ts";
import {
  type Permission,
  PERMISSION,
  readPermission,
  readUserAddOptions,
  USER_ADD_OPTIONS,
  type UserAddOptions,
  writePermission,
  writeUserAddOptions,
} from "./auth.ts";
import {
  type Event,
  EVENT,
  KEY_VALUE,
  type KeyValue,
  readEvent,
  readKeyValue,
  writeEvent,
  writeKeyValue,
} from "./kv.ts";

// Each file has its own slab, because its messages have similar lifetimes.
const slab = new Slab();

export interface ResponseHeader {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly revision: number;
  readonly raftTerm: number;
}

export const RESPONSE_HEADER: ResponseHeader = {
  clusterId: 0n,
  memberId: 0n,
  revision: 0,
  raftTerm: 0,
};

export function newResponseHeader(fields: Partial<ResponseHeader> = {}): ResponseHeader {
  return {
    clusterId: fields.clusterId ?? 0n,
    memberId: fields.memberId ?? 0n,
    revision: fields.revision ?? 0,
    raftTerm: fields.raftTerm ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeResponseHeader(bytes: Uint8Array): ResponseHeader {
  return readResponseHeader(new Reader(bytes, "ResponseHeader"), RESPONSE_HEADER);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readResponseHeader(reader: Reader, base: ResponseHeader): ResponseHeader {
  let clusterId = base.clusterId;
  let memberId = base.memberId;
  let revision = base.revision;
  let raftTerm = base.raftTerm;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        clusterId = reader.uint64();
        break;
      case 2:
        memberId = reader.uint64();
        break;
      case 3:
        revision = reader.safeInt();
        break;
      case 4:
        raftTerm = reader.safeUint();
        break;
      default:
        reader.skip();
    }
  }
  return { clusterId, memberId, revision, raftTerm };
}

export function encodeResponseHeader(message: ResponseHeader): Uint8Array {
  const writer = emptyWriter();
  writeResponseHeader(writer, message);
  return slab.copy(writer.view());
}

export function writeResponseHeader(writer: Writer, message: ResponseHeader): void {
  if (message.clusterId !== 0n) writer.uint64(1, message.clusterId);
  if (message.memberId !== 0n) writer.uint64(2, message.memberId);
  if (message.revision !== 0) writer.int(3, message.revision);
  if (message.raftTerm !== 0) writer.uint(4, message.raftTerm);
}

export const SortOrder = {
  none: 0,
  ascend: 1,
  descend: 2,
} as const;
/** A value of SortOrder, or an unknown value from a later version. */
export type SortOrder = number;

export const SortTarget = {
  key: 0,
  version: 1,
  create: 2,
  mod: 3,
  value: 4,
} as const;
/** A value of SortTarget, or an unknown value from a later version. */
export type SortTarget = number;

export interface RangeRequest {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly limit: number;
  readonly revision: number;
  readonly sortOrder: SortOrder;
  readonly sortTarget: SortTarget;
  readonly serializable: boolean;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
  readonly minModRevision: number;
  readonly maxModRevision: number;
  readonly minCreateRevision: number;
  readonly maxCreateRevision: number;
}

export const RANGE_REQUEST: RangeRequest = {
  key: EMPTY_BYTES,
  rangeEnd: EMPTY_BYTES,
  limit: 0,
  revision: 0,
  sortOrder: 0,
  sortTarget: 0,
  serializable: false,
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
};

export function newRangeRequest(fields: Partial<RangeRequest> = {}): RangeRequest {
  return {
    key: fields.key ?? EMPTY_BYTES,
    rangeEnd: fields.rangeEnd ?? EMPTY_BYTES,
    limit: fields.limit ?? 0,
    revision: fields.revision ?? 0,
    sortOrder: fields.sortOrder ?? 0,
    sortTarget: fields.sortTarget ?? 0,
    serializable: fields.serializable ?? false,
    keysOnly: fields.keysOnly ?? false,
    countOnly: fields.countOnly ?? false,
    minModRevision: fields.minModRevision ?? 0,
    maxModRevision: fields.maxModRevision ?? 0,
    minCreateRevision: fields.minCreateRevision ?? 0,
    maxCreateRevision: fields.maxCreateRevision ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeRangeRequest(bytes: Uint8Array): RangeRequest {
  return readRangeRequest(new Reader(bytes, "RangeRequest"), RANGE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readRangeRequest(reader: Reader, base: RangeRequest): RangeRequest {
  let key = base.key;
  let rangeEnd = base.rangeEnd;
  let limit = base.limit;
  let revision = base.revision;
  let sortOrder = base.sortOrder;
  let sortTarget = base.sortTarget;
  let serializable = base.serializable;
  let keysOnly = base.keysOnly;
  let countOnly = base.countOnly;
  let minModRevision = base.minModRevision;
  let maxModRevision = base.maxModRevision;
  let minCreateRevision = base.minCreateRevision;
  let maxCreateRevision = base.maxCreateRevision;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        key = reader.bytes();
        break;
      case 2:
        rangeEnd = reader.bytes();
        break;
      case 3:
        limit = reader.safeInt();
        break;
      case 4:
        revision = reader.safeInt();
        break;
      case 5:
        sortOrder = reader.int32();
        break;
      case 6:
        sortTarget = reader.int32();
        break;
      case 7:
        serializable = reader.bool();
        break;
      case 8:
        keysOnly = reader.bool();
        break;
      case 9:
        countOnly = reader.bool();
        break;
      case 10:
        minModRevision = reader.safeInt();
        break;
      case 11:
        maxModRevision = reader.safeInt();
        break;
      case 12:
        minCreateRevision = reader.safeInt();
        break;
      case 13:
        maxCreateRevision = reader.safeInt();
        break;
      default:
        reader.skip();
    }
  }
  return { key, rangeEnd, limit, revision, sortOrder, sortTarget, serializable, keysOnly, countOnly, minModRevision, maxModRevision, minCreateRevision, maxCreateRevision };
}

export function encodeRangeRequest(message: RangeRequest): Uint8Array {
  const writer = emptyWriter();
  writeRangeRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeRangeRequest(writer: Writer, message: RangeRequest): void {
  if (message.key.length !== 0) writer.bytes(1, message.key);
  if (message.rangeEnd.length !== 0) writer.bytes(2, message.rangeEnd);
  if (message.limit !== 0) writer.int(3, message.limit);
  if (message.revision !== 0) writer.int(4, message.revision);
  if (message.sortOrder !== 0) writer.int(5, message.sortOrder);
  if (message.sortTarget !== 0) writer.int(6, message.sortTarget);
  if (message.serializable) writer.bool(7, message.serializable);
  if (message.keysOnly) writer.bool(8, message.keysOnly);
  if (message.countOnly) writer.bool(9, message.countOnly);
  if (message.minModRevision !== 0) writer.int(10, message.minModRevision);
  if (message.maxModRevision !== 0) writer.int(11, message.maxModRevision);
  if (message.minCreateRevision !== 0) writer.int(12, message.minCreateRevision);
  if (message.maxCreateRevision !== 0) writer.int(13, message.maxCreateRevision);
}

export interface RangeResponse {
  readonly header: ResponseHeader | undefined;
  readonly kvs: readonly (KeyValue | Encoded)[];
  readonly more: boolean;
  readonly count: number;
}

export const RANGE_RESPONSE: RangeResponse = {
  header: undefined,
  kvs: [],
  more: false,
  count: 0,
};

export function newRangeResponse(fields: Partial<RangeResponse> = {}): RangeResponse {
  return {
    header: fields.header,
    kvs: fields.kvs ?? [],
    more: fields.more ?? false,
    count: fields.count ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeRangeResponse(bytes: Uint8Array): RangeResponse {
  return readRangeResponse(new Reader(bytes, "RangeResponse"), RANGE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readRangeResponse(reader: Reader, base: RangeResponse): RangeResponse {
  let header = base.header;
  const kvs = base.kvs.slice();
  let more = base.more;
  let count = base.count;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        kvs.push(readKeyValue(reader.message("KeyValue"), KEY_VALUE));
        break;
      case 3:
        more = reader.bool();
        break;
      case 4:
        count = reader.safeInt();
        break;
      default:
        reader.skip();
    }
  }
  return { header, kvs, more, count };
}

export function encodeRangeResponse(message: RangeResponse): Uint8Array {
  const writer = emptyWriter();
  writeRangeResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeRangeResponse(writer: Writer, message: RangeResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.kvs) {
    if ("encoded" in item) writer.bytes(2, item.encoded);
    else {
      const body = writer.begin(2);
      writeKeyValue(writer, item);
      writer.end(body);
    }
  }
  if (message.more) writer.bool(3, message.more);
  if (message.count !== 0) writer.int(4, message.count);
}

export interface RangeStreamResponse {
  readonly rangeResponse: RangeResponse | undefined;
}

export const RANGE_STREAM_RESPONSE: RangeStreamResponse = {
  rangeResponse: undefined,
};

export function newRangeStreamResponse(fields: Partial<RangeStreamResponse> = {}): RangeStreamResponse {
  return {
    rangeResponse: fields.rangeResponse,
  };
}

/** @throws RefusedError malformed_message */
export function decodeRangeStreamResponse(bytes: Uint8Array): RangeStreamResponse {
  return readRangeStreamResponse(new Reader(bytes, "RangeStreamResponse"), RANGE_STREAM_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readRangeStreamResponse(reader: Reader, base: RangeStreamResponse): RangeStreamResponse {
  let rangeResponse = base.rangeResponse;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        rangeResponse = readRangeResponse(reader.message("RangeResponse"), rangeResponse ?? RANGE_RESPONSE);
        break;
      default:
        reader.skip();
    }
  }
  return { rangeResponse };
}

export function encodeRangeStreamResponse(message: RangeStreamResponse): Uint8Array {
  const writer = emptyWriter();
  writeRangeStreamResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeRangeStreamResponse(writer: Writer, message: RangeStreamResponse): void {
  if (message.rangeResponse !== undefined) {
    const body = writer.begin(1);
    writeRangeResponse(writer, message.rangeResponse);
    writer.end(body);
  }
}

export interface PutRequest {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly lease: bigint;
  readonly prevKv: boolean;
  readonly ignoreValue: boolean;
  readonly ignoreLease: boolean;
}

export const PUT_REQUEST: PutRequest = {
  key: EMPTY_BYTES,
  value: EMPTY_BYTES,
  lease: 0n,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
};

export function newPutRequest(fields: Partial<PutRequest> = {}): PutRequest {
  return {
    key: fields.key ?? EMPTY_BYTES,
    value: fields.value ?? EMPTY_BYTES,
    lease: fields.lease ?? 0n,
    prevKv: fields.prevKv ?? false,
    ignoreValue: fields.ignoreValue ?? false,
    ignoreLease: fields.ignoreLease ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodePutRequest(bytes: Uint8Array): PutRequest {
  return readPutRequest(new Reader(bytes, "PutRequest"), PUT_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readPutRequest(reader: Reader, base: PutRequest): PutRequest {
  let key = base.key;
  let value = base.value;
  let lease = base.lease;
  let prevKv = base.prevKv;
  let ignoreValue = base.ignoreValue;
  let ignoreLease = base.ignoreLease;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        key = reader.bytes();
        break;
      case 2:
        value = reader.bytes();
        break;
      case 3:
        lease = reader.int64();
        break;
      case 4:
        prevKv = reader.bool();
        break;
      case 5:
        ignoreValue = reader.bool();
        break;
      case 6:
        ignoreLease = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { key, value, lease, prevKv, ignoreValue, ignoreLease };
}

export function encodePutRequest(message: PutRequest): Uint8Array {
  const writer = emptyWriter();
  writePutRequest(writer, message);
  return slab.copy(writer.view());
}

export function writePutRequest(writer: Writer, message: PutRequest): void {
  if (message.key.length !== 0) writer.bytes(1, message.key);
  if (message.value.length !== 0) writer.bytes(2, message.value);
  if (message.lease !== 0n) writer.uint64(3, message.lease);
  if (message.prevKv) writer.bool(4, message.prevKv);
  if (message.ignoreValue) writer.bool(5, message.ignoreValue);
  if (message.ignoreLease) writer.bool(6, message.ignoreLease);
}

export interface PutResponse {
  readonly header: ResponseHeader | undefined;
  readonly prevKv: KeyValue | Encoded | undefined;
}

export const PUT_RESPONSE: PutResponse = {
  header: undefined,
  prevKv: undefined,
};

export function newPutResponse(fields: Partial<PutResponse> = {}): PutResponse {
  return {
    header: fields.header,
    prevKv: fields.prevKv,
  };
}

/** @throws RefusedError malformed_message */
export function decodePutResponse(bytes: Uint8Array): PutResponse {
  return readPutResponse(new Reader(bytes, "PutResponse"), PUT_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readPutResponse(reader: Reader, base: PutResponse): PutResponse {
  let header = base.header;
  let prevKv = base.prevKv;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        prevKv = readKeyValue(reader.message("KeyValue"), decoded(prevKv) ?? KEY_VALUE);
        break;
      default:
        reader.skip();
    }
  }
  return { header, prevKv };
}

export function encodePutResponse(message: PutResponse): Uint8Array {
  const writer = emptyWriter();
  writePutResponse(writer, message);
  return slab.copy(writer.view());
}

export function writePutResponse(writer: Writer, message: PutResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.prevKv !== undefined) {
    if ("encoded" in message.prevKv) writer.bytes(2, message.prevKv.encoded);
    else {
      const body = writer.begin(2);
      writeKeyValue(writer, message.prevKv);
      writer.end(body);
    }
  }
}

export interface DeleteRangeRequest {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly prevKv: boolean;
}

export const DELETE_RANGE_REQUEST: DeleteRangeRequest = {
  key: EMPTY_BYTES,
  rangeEnd: EMPTY_BYTES,
  prevKv: false,
};

export function newDeleteRangeRequest(fields: Partial<DeleteRangeRequest> = {}): DeleteRangeRequest {
  return {
    key: fields.key ?? EMPTY_BYTES,
    rangeEnd: fields.rangeEnd ?? EMPTY_BYTES,
    prevKv: fields.prevKv ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodeDeleteRangeRequest(bytes: Uint8Array): DeleteRangeRequest {
  return readDeleteRangeRequest(new Reader(bytes, "DeleteRangeRequest"), DELETE_RANGE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readDeleteRangeRequest(reader: Reader, base: DeleteRangeRequest): DeleteRangeRequest {
  let key = base.key;
  let rangeEnd = base.rangeEnd;
  let prevKv = base.prevKv;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        key = reader.bytes();
        break;
      case 2:
        rangeEnd = reader.bytes();
        break;
      case 3:
        prevKv = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { key, rangeEnd, prevKv };
}

export function encodeDeleteRangeRequest(message: DeleteRangeRequest): Uint8Array {
  const writer = emptyWriter();
  writeDeleteRangeRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeDeleteRangeRequest(writer: Writer, message: DeleteRangeRequest): void {
  if (message.key.length !== 0) writer.bytes(1, message.key);
  if (message.rangeEnd.length !== 0) writer.bytes(2, message.rangeEnd);
  if (message.prevKv) writer.bool(3, message.prevKv);
}

export interface DeleteRangeResponse {
  readonly header: ResponseHeader | undefined;
  readonly deleted: number;
  readonly prevKvs: readonly (KeyValue | Encoded)[];
}

export const DELETE_RANGE_RESPONSE: DeleteRangeResponse = {
  header: undefined,
  deleted: 0,
  prevKvs: [],
};

export function newDeleteRangeResponse(fields: Partial<DeleteRangeResponse> = {}): DeleteRangeResponse {
  return {
    header: fields.header,
    deleted: fields.deleted ?? 0,
    prevKvs: fields.prevKvs ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeDeleteRangeResponse(bytes: Uint8Array): DeleteRangeResponse {
  return readDeleteRangeResponse(new Reader(bytes, "DeleteRangeResponse"), DELETE_RANGE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readDeleteRangeResponse(reader: Reader, base: DeleteRangeResponse): DeleteRangeResponse {
  let header = base.header;
  let deleted = base.deleted;
  const prevKvs = base.prevKvs.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        deleted = reader.safeInt();
        break;
      case 3:
        prevKvs.push(readKeyValue(reader.message("KeyValue"), KEY_VALUE));
        break;
      default:
        reader.skip();
    }
  }
  return { header, deleted, prevKvs };
}

export function encodeDeleteRangeResponse(message: DeleteRangeResponse): Uint8Array {
  const writer = emptyWriter();
  writeDeleteRangeResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeDeleteRangeResponse(writer: Writer, message: DeleteRangeResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.deleted !== 0) writer.int(2, message.deleted);
  for (const item of message.prevKvs) {
    if ("encoded" in item) writer.bytes(3, item.encoded);
    else {
      const body = writer.begin(3);
      writeKeyValue(writer, item);
      writer.end(body);
    }
  }
}

export interface RequestOp {
  readonly requestRange: RangeRequest | undefined;
  readonly requestPut: PutRequest | undefined;
  readonly requestDeleteRange: DeleteRangeRequest | undefined;
  readonly requestTxn: TxnRequest | undefined;
}

export const REQUEST_OP: RequestOp = {
  requestRange: undefined,
  requestPut: undefined,
  requestDeleteRange: undefined,
  requestTxn: undefined,
};

export function newRequestOp(fields: Partial<RequestOp> = {}): RequestOp {
  return {
    requestRange: fields.requestRange,
    requestPut: fields.requestPut,
    requestDeleteRange: fields.requestDeleteRange,
    requestTxn: fields.requestTxn,
  };
}

/** @throws RefusedError malformed_message */
export function decodeRequestOp(bytes: Uint8Array): RequestOp {
  return readRequestOp(new Reader(bytes, "RequestOp"), REQUEST_OP);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readRequestOp(reader: Reader, base: RequestOp): RequestOp {
  let requestRange = base.requestRange;
  let requestPut = base.requestPut;
  let requestDeleteRange = base.requestDeleteRange;
  let requestTxn = base.requestTxn;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        requestPut = undefined;
        requestDeleteRange = undefined;
        requestTxn = undefined;
        requestRange = readRangeRequest(reader.message("RangeRequest"), RANGE_REQUEST);
        break;
      case 2:
        requestRange = undefined;
        requestDeleteRange = undefined;
        requestTxn = undefined;
        requestPut = readPutRequest(reader.message("PutRequest"), PUT_REQUEST);
        break;
      case 3:
        requestRange = undefined;
        requestPut = undefined;
        requestTxn = undefined;
        requestDeleteRange = readDeleteRangeRequest(reader.message("DeleteRangeRequest"), DELETE_RANGE_REQUEST);
        break;
      case 4:
        requestRange = undefined;
        requestPut = undefined;
        requestDeleteRange = undefined;
        requestTxn = readTxnRequest(reader.message("TxnRequest"), TXN_REQUEST);
        break;
      default:
        reader.skip();
    }
  }
  return { requestRange, requestPut, requestDeleteRange, requestTxn };
}

export function encodeRequestOp(message: RequestOp): Uint8Array {
  const writer = emptyWriter();
  writeRequestOp(writer, message);
  return slab.copy(writer.view());
}

export function writeRequestOp(writer: Writer, message: RequestOp): void {
  if (message.requestRange !== undefined) {
    const body = writer.begin(1);
    writeRangeRequest(writer, message.requestRange);
    writer.end(body);
  }
  if (message.requestPut !== undefined) {
    const body = writer.begin(2);
    writePutRequest(writer, message.requestPut);
    writer.end(body);
  }
  if (message.requestDeleteRange !== undefined) {
    const body = writer.begin(3);
    writeDeleteRangeRequest(writer, message.requestDeleteRange);
    writer.end(body);
  }
  if (message.requestTxn !== undefined) {
    const body = writer.begin(4);
    writeTxnRequest(writer, message.requestTxn);
    writer.end(body);
  }
}

export interface ResponseOp {
  readonly responseRange: RangeResponse | undefined;
  readonly responsePut: PutResponse | undefined;
  readonly responseDeleteRange: DeleteRangeResponse | undefined;
  readonly responseTxn: TxnResponse | undefined;
}

export const RESPONSE_OP: ResponseOp = {
  responseRange: undefined,
  responsePut: undefined,
  responseDeleteRange: undefined,
  responseTxn: undefined,
};

export function newResponseOp(fields: Partial<ResponseOp> = {}): ResponseOp {
  return {
    responseRange: fields.responseRange,
    responsePut: fields.responsePut,
    responseDeleteRange: fields.responseDeleteRange,
    responseTxn: fields.responseTxn,
  };
}

/** @throws RefusedError malformed_message */
export function decodeResponseOp(bytes: Uint8Array): ResponseOp {
  return readResponseOp(new Reader(bytes, "ResponseOp"), RESPONSE_OP);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readResponseOp(reader: Reader, base: ResponseOp): ResponseOp {
  let responseRange = base.responseRange;
  let responsePut = base.responsePut;
  let responseDeleteRange = base.responseDeleteRange;
  let responseTxn = base.responseTxn;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        responsePut = undefined;
        responseDeleteRange = undefined;
        responseTxn = undefined;
        responseRange = readRangeResponse(reader.message("RangeResponse"), RANGE_RESPONSE);
        break;
      case 2:
        responseRange = undefined;
        responseDeleteRange = undefined;
        responseTxn = undefined;
        responsePut = readPutResponse(reader.message("PutResponse"), PUT_RESPONSE);
        break;
      case 3:
        responseRange = undefined;
        responsePut = undefined;
        responseTxn = undefined;
        responseDeleteRange = readDeleteRangeResponse(reader.message("DeleteRangeResponse"), DELETE_RANGE_RESPONSE);
        break;
      case 4:
        responseRange = undefined;
        responsePut = undefined;
        responseDeleteRange = undefined;
        responseTxn = readTxnResponse(reader.message("TxnResponse"), TXN_RESPONSE);
        break;
      default:
        reader.skip();
    }
  }
  return { responseRange, responsePut, responseDeleteRange, responseTxn };
}

export function encodeResponseOp(message: ResponseOp): Uint8Array {
  const writer = emptyWriter();
  writeResponseOp(writer, message);
  return slab.copy(writer.view());
}

export function writeResponseOp(writer: Writer, message: ResponseOp): void {
  if (message.responseRange !== undefined) {
    const body = writer.begin(1);
    writeRangeResponse(writer, message.responseRange);
    writer.end(body);
  }
  if (message.responsePut !== undefined) {
    const body = writer.begin(2);
    writePutResponse(writer, message.responsePut);
    writer.end(body);
  }
  if (message.responseDeleteRange !== undefined) {
    const body = writer.begin(3);
    writeDeleteRangeResponse(writer, message.responseDeleteRange);
    writer.end(body);
  }
  if (message.responseTxn !== undefined) {
    const body = writer.begin(4);
    writeTxnResponse(writer, message.responseTxn);
    writer.end(body);
  }
}

export const CompareResult = {
  equal: 0,
  greater: 1,
  less: 2,
  notEqual: 3,
} as const;
/** A value of CompareResult, or an unknown value from a later version. */
export type CompareResult = number;

export const CompareTarget = {
  version: 0,
  create: 1,
  mod: 2,
  value: 3,
  lease: 4,
} as const;
/** A value of CompareTarget, or an unknown value from a later version. */
export type CompareTarget = number;

export interface Compare {
  readonly result: CompareResult;
  readonly target: CompareTarget;
  readonly key: Uint8Array;
  readonly version: number | undefined;
  readonly createRevision: number | undefined;
  readonly modRevision: number | undefined;
  readonly value: Uint8Array | undefined;
  readonly lease: bigint | undefined;
  readonly rangeEnd: Uint8Array;
}

export const COMPARE: Compare = {
  result: 0,
  target: 0,
  key: EMPTY_BYTES,
  version: undefined,
  createRevision: undefined,
  modRevision: undefined,
  value: undefined,
  lease: undefined,
  rangeEnd: EMPTY_BYTES,
};

export function newCompare(fields: Partial<Compare> = {}): Compare {
  return {
    result: fields.result ?? 0,
    target: fields.target ?? 0,
    key: fields.key ?? EMPTY_BYTES,
    version: fields.version,
    createRevision: fields.createRevision,
    modRevision: fields.modRevision,
    value: fields.value,
    lease: fields.lease,
    rangeEnd: fields.rangeEnd ?? EMPTY_BYTES,
  };
}

/** @throws RefusedError malformed_message */
export function decodeCompare(bytes: Uint8Array): Compare {
  return readCompare(new Reader(bytes, "Compare"), COMPARE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readCompare(reader: Reader, base: Compare): Compare {
  let result = base.result;
  let target = base.target;
  let key = base.key;
  let version = base.version;
  let createRevision = base.createRevision;
  let modRevision = base.modRevision;
  let value = base.value;
  let lease = base.lease;
  let rangeEnd = base.rangeEnd;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        result = reader.int32();
        break;
      case 2:
        target = reader.int32();
        break;
      case 3:
        key = reader.bytes();
        break;
      case 4:
        createRevision = undefined;
        modRevision = undefined;
        value = undefined;
        lease = undefined;
        version = reader.safeInt();
        break;
      case 5:
        version = undefined;
        modRevision = undefined;
        value = undefined;
        lease = undefined;
        createRevision = reader.safeInt();
        break;
      case 6:
        version = undefined;
        createRevision = undefined;
        value = undefined;
        lease = undefined;
        modRevision = reader.safeInt();
        break;
      case 7:
        version = undefined;
        createRevision = undefined;
        modRevision = undefined;
        lease = undefined;
        value = reader.bytes();
        break;
      case 8:
        version = undefined;
        createRevision = undefined;
        modRevision = undefined;
        value = undefined;
        lease = reader.int64();
        break;
      case 64:
        rangeEnd = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return { result, target, key, version, createRevision, modRevision, value, lease, rangeEnd };
}

export function encodeCompare(message: Compare): Uint8Array {
  const writer = emptyWriter();
  writeCompare(writer, message);
  return slab.copy(writer.view());
}

export function writeCompare(writer: Writer, message: Compare): void {
  if (message.result !== 0) writer.int(1, message.result);
  if (message.target !== 0) writer.int(2, message.target);
  if (message.key.length !== 0) writer.bytes(3, message.key);
  if (message.version !== undefined) writer.int(4, message.version);
  if (message.createRevision !== undefined) writer.int(5, message.createRevision);
  if (message.modRevision !== undefined) writer.int(6, message.modRevision);
  if (message.value !== undefined) writer.bytes(7, message.value);
  if (message.lease !== undefined) writer.uint64(8, message.lease);
  if (message.rangeEnd.length !== 0) writer.bytes(64, message.rangeEnd);
}

export interface TxnRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
}

export const TXN_REQUEST: TxnRequest = {
  compare: [],
  success: [],
  failure: [],
};

export function newTxnRequest(fields: Partial<TxnRequest> = {}): TxnRequest {
  return {
    compare: fields.compare ?? [],
    success: fields.success ?? [],
    failure: fields.failure ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeTxnRequest(bytes: Uint8Array): TxnRequest {
  return readTxnRequest(new Reader(bytes, "TxnRequest"), TXN_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readTxnRequest(reader: Reader, base: TxnRequest): TxnRequest {
  const compare = base.compare.slice();
  const success = base.success.slice();
  const failure = base.failure.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        compare.push(readCompare(reader.message("Compare"), COMPARE));
        break;
      case 2:
        success.push(readRequestOp(reader.message("RequestOp"), REQUEST_OP));
        break;
      case 3:
        failure.push(readRequestOp(reader.message("RequestOp"), REQUEST_OP));
        break;
      default:
        reader.skip();
    }
  }
  return { compare, success, failure };
}

export function encodeTxnRequest(message: TxnRequest): Uint8Array {
  const writer = emptyWriter();
  writeTxnRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeTxnRequest(writer: Writer, message: TxnRequest): void {
  for (const item of message.compare) {
    const body = writer.begin(1);
    writeCompare(writer, item);
    writer.end(body);
  }
  for (const item of message.success) {
    const body = writer.begin(2);
    writeRequestOp(writer, item);
    writer.end(body);
  }
  for (const item of message.failure) {
    const body = writer.begin(3);
    writeRequestOp(writer, item);
    writer.end(body);
  }
}

export interface TxnResponse {
  readonly header: ResponseHeader | undefined;
  readonly succeeded: boolean;
  readonly responses: readonly ResponseOp[];
}

export const TXN_RESPONSE: TxnResponse = {
  header: undefined,
  succeeded: false,
  responses: [],
};

export function newTxnResponse(fields: Partial<TxnResponse> = {}): TxnResponse {
  return {
    header: fields.header,
    succeeded: fields.succeeded ?? false,
    responses: fields.responses ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeTxnResponse(bytes: Uint8Array): TxnResponse {
  return readTxnResponse(new Reader(bytes, "TxnResponse"), TXN_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readTxnResponse(reader: Reader, base: TxnResponse): TxnResponse {
  let header = base.header;
  let succeeded = base.succeeded;
  const responses = base.responses.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        succeeded = reader.bool();
        break;
      case 3:
        responses.push(readResponseOp(reader.message("ResponseOp"), RESPONSE_OP));
        break;
      default:
        reader.skip();
    }
  }
  return { header, succeeded, responses };
}

export function encodeTxnResponse(message: TxnResponse): Uint8Array {
  const writer = emptyWriter();
  writeTxnResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeTxnResponse(writer: Writer, message: TxnResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.succeeded) writer.bool(2, message.succeeded);
  for (const item of message.responses) {
    const body = writer.begin(3);
    writeResponseOp(writer, item);
    writer.end(body);
  }
}

export interface CompactionRequest {
  readonly revision: number;
  readonly physical: boolean;
}

export const COMPACTION_REQUEST: CompactionRequest = {
  revision: 0,
  physical: false,
};

export function newCompactionRequest(fields: Partial<CompactionRequest> = {}): CompactionRequest {
  return {
    revision: fields.revision ?? 0,
    physical: fields.physical ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodeCompactionRequest(bytes: Uint8Array): CompactionRequest {
  return readCompactionRequest(new Reader(bytes, "CompactionRequest"), COMPACTION_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readCompactionRequest(reader: Reader, base: CompactionRequest): CompactionRequest {
  let revision = base.revision;
  let physical = base.physical;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        revision = reader.safeInt();
        break;
      case 2:
        physical = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { revision, physical };
}

export function encodeCompactionRequest(message: CompactionRequest): Uint8Array {
  const writer = emptyWriter();
  writeCompactionRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeCompactionRequest(writer: Writer, message: CompactionRequest): void {
  if (message.revision !== 0) writer.int(1, message.revision);
  if (message.physical) writer.bool(2, message.physical);
}

export interface CompactionResponse {
  readonly header: ResponseHeader | undefined;
}

export const COMPACTION_RESPONSE: CompactionResponse = {
  header: undefined,
};

export function newCompactionResponse(fields: Partial<CompactionResponse> = {}): CompactionResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeCompactionResponse(bytes: Uint8Array): CompactionResponse {
  return readCompactionResponse(new Reader(bytes, "CompactionResponse"), COMPACTION_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readCompactionResponse(reader: Reader, base: CompactionResponse): CompactionResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeCompactionResponse(message: CompactionResponse): Uint8Array {
  const writer = emptyWriter();
  writeCompactionResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeCompactionResponse(writer: Writer, message: CompactionResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export type HashRequest = Readonly<Record<string, never>>;

export const HASH_REQUEST: HashRequest = {};

export function newHashRequest(_fields?: Partial<HashRequest>): HashRequest {
  return HASH_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeHashRequest(bytes: Uint8Array): HashRequest {
  return readHashRequest(new Reader(bytes, "HashRequest"), HASH_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readHashRequest(reader: Reader, base: HashRequest): HashRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeHashRequest(message: HashRequest): Uint8Array {
  const writer = emptyWriter();
  writeHashRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeHashRequest(_writer: Writer, _message: HashRequest): void {}

export interface HashKVRequest {
  readonly revision: number;
}

export const HASH_KV_REQUEST: HashKVRequest = {
  revision: 0,
};

export function newHashKVRequest(fields: Partial<HashKVRequest> = {}): HashKVRequest {
  return {
    revision: fields.revision ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeHashKVRequest(bytes: Uint8Array): HashKVRequest {
  return readHashKVRequest(new Reader(bytes, "HashKVRequest"), HASH_KV_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readHashKVRequest(reader: Reader, base: HashKVRequest): HashKVRequest {
  let revision = base.revision;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        revision = reader.safeInt();
        break;
      default:
        reader.skip();
    }
  }
  return { revision };
}

export function encodeHashKVRequest(message: HashKVRequest): Uint8Array {
  const writer = emptyWriter();
  writeHashKVRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeHashKVRequest(writer: Writer, message: HashKVRequest): void {
  if (message.revision !== 0) writer.int(1, message.revision);
}

export interface HashKVResponse {
  readonly header: ResponseHeader | undefined;
  readonly hash: number;
  readonly compactRevision: number;
  /** Since etcd 3.6. */
  readonly hashRevision: number;
}

export const HASH_KV_RESPONSE: HashKVResponse = {
  header: undefined,
  hash: 0,
  compactRevision: 0,
  hashRevision: 0,
};

export function newHashKVResponse(fields: Partial<HashKVResponse> = {}): HashKVResponse {
  return {
    header: fields.header,
    hash: fields.hash ?? 0,
    compactRevision: fields.compactRevision ?? 0,
    hashRevision: fields.hashRevision ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeHashKVResponse(bytes: Uint8Array): HashKVResponse {
  return readHashKVResponse(new Reader(bytes, "HashKVResponse"), HASH_KV_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readHashKVResponse(reader: Reader, base: HashKVResponse): HashKVResponse {
  let header = base.header;
  let hash = base.hash;
  let compactRevision = base.compactRevision;
  let hashRevision = base.hashRevision;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        hash = reader.uint32();
        break;
      case 3:
        compactRevision = reader.safeInt();
        break;
      case 4:
        hashRevision = reader.safeInt();
        break;
      default:
        reader.skip();
    }
  }
  return { header, hash, compactRevision, hashRevision };
}

export function encodeHashKVResponse(message: HashKVResponse): Uint8Array {
  const writer = emptyWriter();
  writeHashKVResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeHashKVResponse(writer: Writer, message: HashKVResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.hash !== 0) writer.uint(2, message.hash);
  if (message.compactRevision !== 0) writer.int(3, message.compactRevision);
  if (message.hashRevision !== 0) writer.int(4, message.hashRevision);
}

export interface HashResponse {
  readonly header: ResponseHeader | undefined;
  readonly hash: number;
}

export const HASH_RESPONSE: HashResponse = {
  header: undefined,
  hash: 0,
};

export function newHashResponse(fields: Partial<HashResponse> = {}): HashResponse {
  return {
    header: fields.header,
    hash: fields.hash ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeHashResponse(bytes: Uint8Array): HashResponse {
  return readHashResponse(new Reader(bytes, "HashResponse"), HASH_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readHashResponse(reader: Reader, base: HashResponse): HashResponse {
  let header = base.header;
  let hash = base.hash;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        hash = reader.uint32();
        break;
      default:
        reader.skip();
    }
  }
  return { header, hash };
}

export function encodeHashResponse(message: HashResponse): Uint8Array {
  const writer = emptyWriter();
  writeHashResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeHashResponse(writer: Writer, message: HashResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.hash !== 0) writer.uint(2, message.hash);
}

export type SnapshotRequest = Readonly<Record<string, never>>;

export const SNAPSHOT_REQUEST: SnapshotRequest = {};

export function newSnapshotRequest(_fields?: Partial<SnapshotRequest>): SnapshotRequest {
  return SNAPSHOT_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeSnapshotRequest(bytes: Uint8Array): SnapshotRequest {
  return readSnapshotRequest(new Reader(bytes, "SnapshotRequest"), SNAPSHOT_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readSnapshotRequest(reader: Reader, base: SnapshotRequest): SnapshotRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeSnapshotRequest(message: SnapshotRequest): Uint8Array {
  const writer = emptyWriter();
  writeSnapshotRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeSnapshotRequest(_writer: Writer, _message: SnapshotRequest): void {}

export interface SnapshotResponse {
  readonly header: ResponseHeader | undefined;
  readonly remainingBytes: number;
  readonly blob: Uint8Array;
  /** Since etcd 3.6: the storage version of the database. */
  readonly version: string;
}

export const SNAPSHOT_RESPONSE: SnapshotResponse = {
  header: undefined,
  remainingBytes: 0,
  blob: EMPTY_BYTES,
  version: "",
};

export function newSnapshotResponse(fields: Partial<SnapshotResponse> = {}): SnapshotResponse {
  return {
    header: fields.header,
    remainingBytes: fields.remainingBytes ?? 0,
    blob: fields.blob ?? EMPTY_BYTES,
    version: fields.version ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeSnapshotResponse(bytes: Uint8Array): SnapshotResponse {
  return readSnapshotResponse(new Reader(bytes, "SnapshotResponse"), SNAPSHOT_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readSnapshotResponse(reader: Reader, base: SnapshotResponse): SnapshotResponse {
  let header = base.header;
  let remainingBytes = base.remainingBytes;
  let blob = base.blob;
  let version = base.version;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        remainingBytes = reader.safeUint();
        break;
      case 3:
        blob = reader.bytes();
        break;
      case 4:
        version = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { header, remainingBytes, blob, version };
}

export function encodeSnapshotResponse(message: SnapshotResponse): Uint8Array {
  const writer = emptyWriter();
  writeSnapshotResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeSnapshotResponse(writer: Writer, message: SnapshotResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.remainingBytes !== 0) writer.uint(2, message.remainingBytes);
  if (message.blob.length !== 0) writer.bytes(3, message.blob);
  if (message.version !== "") writer.string(4, message.version);
}

export interface WatchRequest {
  readonly createRequest: WatchCreateRequest | undefined;
  readonly cancelRequest: WatchCancelRequest | undefined;
  readonly progressRequest: WatchProgressRequest | undefined;
}

export const WATCH_REQUEST: WatchRequest = {
  createRequest: undefined,
  cancelRequest: undefined,
  progressRequest: undefined,
};

export function newWatchRequest(fields: Partial<WatchRequest> = {}): WatchRequest {
  return {
    createRequest: fields.createRequest,
    cancelRequest: fields.cancelRequest,
    progressRequest: fields.progressRequest,
  };
}

/** @throws RefusedError malformed_message */
export function decodeWatchRequest(bytes: Uint8Array): WatchRequest {
  return readWatchRequest(new Reader(bytes, "WatchRequest"), WATCH_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readWatchRequest(reader: Reader, base: WatchRequest): WatchRequest {
  let createRequest = base.createRequest;
  let cancelRequest = base.cancelRequest;
  let progressRequest = base.progressRequest;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        cancelRequest = undefined;
        progressRequest = undefined;
        createRequest = readWatchCreateRequest(reader.message("WatchCreateRequest"), WATCH_CREATE_REQUEST);
        break;
      case 2:
        createRequest = undefined;
        progressRequest = undefined;
        cancelRequest = readWatchCancelRequest(reader.message("WatchCancelRequest"), WATCH_CANCEL_REQUEST);
        break;
      case 3:
        createRequest = undefined;
        cancelRequest = undefined;
        progressRequest = readWatchProgressRequest(reader.message("WatchProgressRequest"), WATCH_PROGRESS_REQUEST);
        break;
      default:
        reader.skip();
    }
  }
  return { createRequest, cancelRequest, progressRequest };
}

export function encodeWatchRequest(message: WatchRequest): Uint8Array {
  const writer = emptyWriter();
  writeWatchRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeWatchRequest(writer: Writer, message: WatchRequest): void {
  if (message.createRequest !== undefined) {
    const body = writer.begin(1);
    writeWatchCreateRequest(writer, message.createRequest);
    writer.end(body);
  }
  if (message.cancelRequest !== undefined) {
    const body = writer.begin(2);
    writeWatchCancelRequest(writer, message.cancelRequest);
    writer.end(body);
  }
  if (message.progressRequest !== undefined) {
    const body = writer.begin(3);
    writeWatchProgressRequest(writer, message.progressRequest);
    writer.end(body);
  }
}

export const FilterType = {
  noput: 0,
  nodelete: 1,
} as const;
/** A value of FilterType, or an unknown value from a later version. */
export type FilterType = number;

export interface WatchCreateRequest {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
  readonly startRevision: number;
  readonly progressNotify: boolean;
  readonly filters: readonly FilterType[];
  readonly prevKv: boolean;
  readonly watchId: number;
  readonly fragment: boolean;
}

export const WATCH_CREATE_REQUEST: WatchCreateRequest = {
  key: EMPTY_BYTES,
  rangeEnd: EMPTY_BYTES,
  startRevision: 0,
  progressNotify: false,
  filters: [],
  prevKv: false,
  watchId: 0,
  fragment: false,
};

export function newWatchCreateRequest(fields: Partial<WatchCreateRequest> = {}): WatchCreateRequest {
  return {
    key: fields.key ?? EMPTY_BYTES,
    rangeEnd: fields.rangeEnd ?? EMPTY_BYTES,
    startRevision: fields.startRevision ?? 0,
    progressNotify: fields.progressNotify ?? false,
    filters: fields.filters ?? [],
    prevKv: fields.prevKv ?? false,
    watchId: fields.watchId ?? 0,
    fragment: fields.fragment ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodeWatchCreateRequest(bytes: Uint8Array): WatchCreateRequest {
  return readWatchCreateRequest(new Reader(bytes, "WatchCreateRequest"), WATCH_CREATE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readWatchCreateRequest(reader: Reader, base: WatchCreateRequest): WatchCreateRequest {
  let key = base.key;
  let rangeEnd = base.rangeEnd;
  let startRevision = base.startRevision;
  let progressNotify = base.progressNotify;
  const filters = base.filters.slice();
  let prevKv = base.prevKv;
  let watchId = base.watchId;
  let fragment = base.fragment;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        key = reader.bytes();
        break;
      case 2:
        rangeEnd = reader.bytes();
        break;
      case 3:
        startRevision = reader.safeInt();
        break;
      case 4:
        progressNotify = reader.bool();
        break;
      case 5:
        reader.int32s(filters);
        break;
      case 6:
        prevKv = reader.bool();
        break;
      case 7:
        watchId = reader.safeInt();
        break;
      case 8:
        fragment = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { key, rangeEnd, startRevision, progressNotify, filters, prevKv, watchId, fragment };
}

export function encodeWatchCreateRequest(message: WatchCreateRequest): Uint8Array {
  const writer = emptyWriter();
  writeWatchCreateRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeWatchCreateRequest(writer: Writer, message: WatchCreateRequest): void {
  if (message.key.length !== 0) writer.bytes(1, message.key);
  if (message.rangeEnd.length !== 0) writer.bytes(2, message.rangeEnd);
  if (message.startRevision !== 0) writer.int(3, message.startRevision);
  if (message.progressNotify) writer.bool(4, message.progressNotify);
  writer.int32s(5, message.filters);
  if (message.prevKv) writer.bool(6, message.prevKv);
  if (message.watchId !== 0) writer.int(7, message.watchId);
  if (message.fragment) writer.bool(8, message.fragment);
}

export interface WatchCancelRequest {
  readonly watchId: number;
}

export const WATCH_CANCEL_REQUEST: WatchCancelRequest = {
  watchId: 0,
};

export function newWatchCancelRequest(fields: Partial<WatchCancelRequest> = {}): WatchCancelRequest {
  return {
    watchId: fields.watchId ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeWatchCancelRequest(bytes: Uint8Array): WatchCancelRequest {
  return readWatchCancelRequest(new Reader(bytes, "WatchCancelRequest"), WATCH_CANCEL_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readWatchCancelRequest(reader: Reader, base: WatchCancelRequest): WatchCancelRequest {
  let watchId = base.watchId;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        watchId = reader.safeInt();
        break;
      default:
        reader.skip();
    }
  }
  return { watchId };
}

export function encodeWatchCancelRequest(message: WatchCancelRequest): Uint8Array {
  const writer = emptyWriter();
  writeWatchCancelRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeWatchCancelRequest(writer: Writer, message: WatchCancelRequest): void {
  if (message.watchId !== 0) writer.int(1, message.watchId);
}

export type WatchProgressRequest = Readonly<Record<string, never>>;

export const WATCH_PROGRESS_REQUEST: WatchProgressRequest = {};

export function newWatchProgressRequest(_fields?: Partial<WatchProgressRequest>): WatchProgressRequest {
  return WATCH_PROGRESS_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeWatchProgressRequest(bytes: Uint8Array): WatchProgressRequest {
  return readWatchProgressRequest(new Reader(bytes, "WatchProgressRequest"), WATCH_PROGRESS_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readWatchProgressRequest(reader: Reader, base: WatchProgressRequest): WatchProgressRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeWatchProgressRequest(message: WatchProgressRequest): Uint8Array {
  const writer = emptyWriter();
  writeWatchProgressRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeWatchProgressRequest(_writer: Writer, _message: WatchProgressRequest): void {}

export interface WatchResponse {
  readonly header: ResponseHeader | undefined;
  readonly watchId: number;
  readonly created: boolean;
  readonly canceled: boolean;
  readonly compactRevision: number;
  readonly cancelReason: string;
  readonly fragment: boolean;
  readonly events: readonly Event[];
}

export const WATCH_RESPONSE: WatchResponse = {
  header: undefined,
  watchId: 0,
  created: false,
  canceled: false,
  compactRevision: 0,
  cancelReason: "",
  fragment: false,
  events: [],
};

export function newWatchResponse(fields: Partial<WatchResponse> = {}): WatchResponse {
  return {
    header: fields.header,
    watchId: fields.watchId ?? 0,
    created: fields.created ?? false,
    canceled: fields.canceled ?? false,
    compactRevision: fields.compactRevision ?? 0,
    cancelReason: fields.cancelReason ?? "",
    fragment: fields.fragment ?? false,
    events: fields.events ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeWatchResponse(bytes: Uint8Array): WatchResponse {
  return readWatchResponse(new Reader(bytes, "WatchResponse"), WATCH_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readWatchResponse(reader: Reader, base: WatchResponse): WatchResponse {
  let header = base.header;
  let watchId = base.watchId;
  let created = base.created;
  let canceled = base.canceled;
  let compactRevision = base.compactRevision;
  let cancelReason = base.cancelReason;
  let fragment = base.fragment;
  const events = base.events.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        watchId = reader.safeInt();
        break;
      case 3:
        created = reader.bool();
        break;
      case 4:
        canceled = reader.bool();
        break;
      case 5:
        compactRevision = reader.safeInt();
        break;
      case 6:
        cancelReason = reader.string();
        break;
      case 7:
        fragment = reader.bool();
        break;
      case 11:
        events.push(readEvent(reader.message("Event"), EVENT));
        break;
      default:
        reader.skip();
    }
  }
  return { header, watchId, created, canceled, compactRevision, cancelReason, fragment, events };
}

export function encodeWatchResponse(message: WatchResponse): Uint8Array {
  const writer = emptyWriter();
  writeWatchResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeWatchResponse(writer: Writer, message: WatchResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.watchId !== 0) writer.int(2, message.watchId);
  if (message.created) writer.bool(3, message.created);
  if (message.canceled) writer.bool(4, message.canceled);
  if (message.compactRevision !== 0) writer.int(5, message.compactRevision);
  if (message.cancelReason !== "") writer.string(6, message.cancelReason);
  if (message.fragment) writer.bool(7, message.fragment);
  for (const item of message.events) {
    const body = writer.begin(11);
    writeEvent(writer, item);
    writer.end(body);
  }
}

export interface LeaseGrantRequest {
  readonly ttl: number;
  readonly id: bigint;
}

export const LEASE_GRANT_REQUEST: LeaseGrantRequest = {
  ttl: 0,
  id: 0n,
};

export function newLeaseGrantRequest(fields: Partial<LeaseGrantRequest> = {}): LeaseGrantRequest {
  return {
    ttl: fields.ttl ?? 0,
    id: fields.id ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseGrantRequest(bytes: Uint8Array): LeaseGrantRequest {
  return readLeaseGrantRequest(new Reader(bytes, "LeaseGrantRequest"), LEASE_GRANT_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseGrantRequest(reader: Reader, base: LeaseGrantRequest): LeaseGrantRequest {
  let ttl = base.ttl;
  let id = base.id;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        ttl = reader.safeInt();
        break;
      case 2:
        id = reader.int64();
        break;
      default:
        reader.skip();
    }
  }
  return { ttl, id };
}

export function encodeLeaseGrantRequest(message: LeaseGrantRequest): Uint8Array {
  const writer = emptyWriter();
  writeLeaseGrantRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseGrantRequest(writer: Writer, message: LeaseGrantRequest): void {
  if (message.ttl !== 0) writer.int(1, message.ttl);
  if (message.id !== 0n) writer.uint64(2, message.id);
}

export interface LeaseGrantResponse {
  readonly header: ResponseHeader | undefined;
  readonly id: bigint;
  readonly ttl: number;
  readonly error: string;
}

export const LEASE_GRANT_RESPONSE: LeaseGrantResponse = {
  header: undefined,
  id: 0n,
  ttl: 0,
  error: "",
};

export function newLeaseGrantResponse(fields: Partial<LeaseGrantResponse> = {}): LeaseGrantResponse {
  return {
    header: fields.header,
    id: fields.id ?? 0n,
    ttl: fields.ttl ?? 0,
    error: fields.error ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseGrantResponse(bytes: Uint8Array): LeaseGrantResponse {
  return readLeaseGrantResponse(new Reader(bytes, "LeaseGrantResponse"), LEASE_GRANT_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseGrantResponse(reader: Reader, base: LeaseGrantResponse): LeaseGrantResponse {
  let header = base.header;
  let id = base.id;
  let ttl = base.ttl;
  let error = base.error;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        id = reader.int64();
        break;
      case 3:
        ttl = reader.safeInt();
        break;
      case 4:
        error = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { header, id, ttl, error };
}

export function encodeLeaseGrantResponse(message: LeaseGrantResponse): Uint8Array {
  const writer = emptyWriter();
  writeLeaseGrantResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseGrantResponse(writer: Writer, message: LeaseGrantResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.id !== 0n) writer.uint64(2, message.id);
  if (message.ttl !== 0) writer.int(3, message.ttl);
  if (message.error !== "") writer.string(4, message.error);
}

export interface LeaseRevokeRequest {
  readonly id: bigint;
}

export const LEASE_REVOKE_REQUEST: LeaseRevokeRequest = {
  id: 0n,
};

export function newLeaseRevokeRequest(fields: Partial<LeaseRevokeRequest> = {}): LeaseRevokeRequest {
  return {
    id: fields.id ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseRevokeRequest(bytes: Uint8Array): LeaseRevokeRequest {
  return readLeaseRevokeRequest(new Reader(bytes, "LeaseRevokeRequest"), LEASE_REVOKE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseRevokeRequest(reader: Reader, base: LeaseRevokeRequest): LeaseRevokeRequest {
  let id = base.id;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.int64();
        break;
      default:
        reader.skip();
    }
  }
  return { id };
}

export function encodeLeaseRevokeRequest(message: LeaseRevokeRequest): Uint8Array {
  const writer = emptyWriter();
  writeLeaseRevokeRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseRevokeRequest(writer: Writer, message: LeaseRevokeRequest): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
}

export interface LeaseRevokeResponse {
  readonly header: ResponseHeader | undefined;
}

export const LEASE_REVOKE_RESPONSE: LeaseRevokeResponse = {
  header: undefined,
};

export function newLeaseRevokeResponse(fields: Partial<LeaseRevokeResponse> = {}): LeaseRevokeResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseRevokeResponse(bytes: Uint8Array): LeaseRevokeResponse {
  return readLeaseRevokeResponse(new Reader(bytes, "LeaseRevokeResponse"), LEASE_REVOKE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseRevokeResponse(reader: Reader, base: LeaseRevokeResponse): LeaseRevokeResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeLeaseRevokeResponse(message: LeaseRevokeResponse): Uint8Array {
  const writer = emptyWriter();
  writeLeaseRevokeResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseRevokeResponse(writer: Writer, message: LeaseRevokeResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface LeaseCheckpoint {
  readonly id: bigint;
  readonly remainingTtl: number;
}

export const LEASE_CHECKPOINT: LeaseCheckpoint = {
  id: 0n,
  remainingTtl: 0,
};

export function newLeaseCheckpoint(fields: Partial<LeaseCheckpoint> = {}): LeaseCheckpoint {
  return {
    id: fields.id ?? 0n,
    remainingTtl: fields.remainingTtl ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseCheckpoint(bytes: Uint8Array): LeaseCheckpoint {
  return readLeaseCheckpoint(new Reader(bytes, "LeaseCheckpoint"), LEASE_CHECKPOINT);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseCheckpoint(reader: Reader, base: LeaseCheckpoint): LeaseCheckpoint {
  let id = base.id;
  let remainingTtl = base.remainingTtl;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.int64();
        break;
      case 2:
        remainingTtl = reader.safeInt();
        break;
      default:
        reader.skip();
    }
  }
  return { id, remainingTtl };
}

export function encodeLeaseCheckpoint(message: LeaseCheckpoint): Uint8Array {
  const writer = emptyWriter();
  writeLeaseCheckpoint(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseCheckpoint(writer: Writer, message: LeaseCheckpoint): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
  if (message.remainingTtl !== 0) writer.int(2, message.remainingTtl);
}

export interface LeaseCheckpointRequest {
  readonly checkpoints: readonly LeaseCheckpoint[];
}

export const LEASE_CHECKPOINT_REQUEST: LeaseCheckpointRequest = {
  checkpoints: [],
};

export function newLeaseCheckpointRequest(fields: Partial<LeaseCheckpointRequest> = {}): LeaseCheckpointRequest {
  return {
    checkpoints: fields.checkpoints ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseCheckpointRequest(bytes: Uint8Array): LeaseCheckpointRequest {
  return readLeaseCheckpointRequest(new Reader(bytes, "LeaseCheckpointRequest"), LEASE_CHECKPOINT_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseCheckpointRequest(reader: Reader, base: LeaseCheckpointRequest): LeaseCheckpointRequest {
  const checkpoints = base.checkpoints.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        checkpoints.push(readLeaseCheckpoint(reader.message("LeaseCheckpoint"), LEASE_CHECKPOINT));
        break;
      default:
        reader.skip();
    }
  }
  return { checkpoints };
}

export function encodeLeaseCheckpointRequest(message: LeaseCheckpointRequest): Uint8Array {
  const writer = emptyWriter();
  writeLeaseCheckpointRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseCheckpointRequest(writer: Writer, message: LeaseCheckpointRequest): void {
  for (const item of message.checkpoints) {
    const body = writer.begin(1);
    writeLeaseCheckpoint(writer, item);
    writer.end(body);
  }
}

export interface LeaseCheckpointResponse {
  readonly header: ResponseHeader | undefined;
}

export const LEASE_CHECKPOINT_RESPONSE: LeaseCheckpointResponse = {
  header: undefined,
};

export function newLeaseCheckpointResponse(fields: Partial<LeaseCheckpointResponse> = {}): LeaseCheckpointResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseCheckpointResponse(bytes: Uint8Array): LeaseCheckpointResponse {
  return readLeaseCheckpointResponse(new Reader(bytes, "LeaseCheckpointResponse"), LEASE_CHECKPOINT_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseCheckpointResponse(reader: Reader, base: LeaseCheckpointResponse): LeaseCheckpointResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeLeaseCheckpointResponse(message: LeaseCheckpointResponse): Uint8Array {
  const writer = emptyWriter();
  writeLeaseCheckpointResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseCheckpointResponse(writer: Writer, message: LeaseCheckpointResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface LeaseKeepAliveRequest {
  readonly id: bigint;
}

export const LEASE_KEEP_ALIVE_REQUEST: LeaseKeepAliveRequest = {
  id: 0n,
};

export function newLeaseKeepAliveRequest(fields: Partial<LeaseKeepAliveRequest> = {}): LeaseKeepAliveRequest {
  return {
    id: fields.id ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseKeepAliveRequest(bytes: Uint8Array): LeaseKeepAliveRequest {
  return readLeaseKeepAliveRequest(new Reader(bytes, "LeaseKeepAliveRequest"), LEASE_KEEP_ALIVE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseKeepAliveRequest(reader: Reader, base: LeaseKeepAliveRequest): LeaseKeepAliveRequest {
  let id = base.id;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.int64();
        break;
      default:
        reader.skip();
    }
  }
  return { id };
}

export function encodeLeaseKeepAliveRequest(message: LeaseKeepAliveRequest): Uint8Array {
  const writer = emptyWriter();
  writeLeaseKeepAliveRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseKeepAliveRequest(writer: Writer, message: LeaseKeepAliveRequest): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
}

export interface LeaseKeepAliveResponse {
  readonly header: ResponseHeader | undefined;
  readonly id: bigint;
  readonly ttl: number;
}

export const LEASE_KEEP_ALIVE_RESPONSE: LeaseKeepAliveResponse = {
  header: undefined,
  id: 0n,
  ttl: 0,
};

export function newLeaseKeepAliveResponse(fields: Partial<LeaseKeepAliveResponse> = {}): LeaseKeepAliveResponse {
  return {
    header: fields.header,
    id: fields.id ?? 0n,
    ttl: fields.ttl ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseKeepAliveResponse(bytes: Uint8Array): LeaseKeepAliveResponse {
  return readLeaseKeepAliveResponse(new Reader(bytes, "LeaseKeepAliveResponse"), LEASE_KEEP_ALIVE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseKeepAliveResponse(reader: Reader, base: LeaseKeepAliveResponse): LeaseKeepAliveResponse {
  let header = base.header;
  let id = base.id;
  let ttl = base.ttl;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        id = reader.int64();
        break;
      case 3:
        ttl = reader.safeInt();
        break;
      default:
        reader.skip();
    }
  }
  return { header, id, ttl };
}

export function encodeLeaseKeepAliveResponse(message: LeaseKeepAliveResponse): Uint8Array {
  const writer = emptyWriter();
  writeLeaseKeepAliveResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseKeepAliveResponse(writer: Writer, message: LeaseKeepAliveResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.id !== 0n) writer.uint64(2, message.id);
  if (message.ttl !== 0) writer.int(3, message.ttl);
}

export interface LeaseTimeToLiveRequest {
  readonly id: bigint;
  readonly keys: boolean;
}

export const LEASE_TIME_TO_LIVE_REQUEST: LeaseTimeToLiveRequest = {
  id: 0n,
  keys: false,
};

export function newLeaseTimeToLiveRequest(fields: Partial<LeaseTimeToLiveRequest> = {}): LeaseTimeToLiveRequest {
  return {
    id: fields.id ?? 0n,
    keys: fields.keys ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseTimeToLiveRequest(bytes: Uint8Array): LeaseTimeToLiveRequest {
  return readLeaseTimeToLiveRequest(new Reader(bytes, "LeaseTimeToLiveRequest"), LEASE_TIME_TO_LIVE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseTimeToLiveRequest(reader: Reader, base: LeaseTimeToLiveRequest): LeaseTimeToLiveRequest {
  let id = base.id;
  let keys = base.keys;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.int64();
        break;
      case 2:
        keys = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { id, keys };
}

export function encodeLeaseTimeToLiveRequest(message: LeaseTimeToLiveRequest): Uint8Array {
  const writer = emptyWriter();
  writeLeaseTimeToLiveRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseTimeToLiveRequest(writer: Writer, message: LeaseTimeToLiveRequest): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
  if (message.keys) writer.bool(2, message.keys);
}

export interface LeaseTimeToLiveResponse {
  readonly header: ResponseHeader | undefined;
  readonly id: bigint;
  readonly ttl: number;
  readonly grantedTtl: number;
  readonly keys: readonly Uint8Array[];
}

export const LEASE_TIME_TO_LIVE_RESPONSE: LeaseTimeToLiveResponse = {
  header: undefined,
  id: 0n,
  ttl: 0,
  grantedTtl: 0,
  keys: [],
};

export function newLeaseTimeToLiveResponse(fields: Partial<LeaseTimeToLiveResponse> = {}): LeaseTimeToLiveResponse {
  return {
    header: fields.header,
    id: fields.id ?? 0n,
    ttl: fields.ttl ?? 0,
    grantedTtl: fields.grantedTtl ?? 0,
    keys: fields.keys ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseTimeToLiveResponse(bytes: Uint8Array): LeaseTimeToLiveResponse {
  return readLeaseTimeToLiveResponse(new Reader(bytes, "LeaseTimeToLiveResponse"), LEASE_TIME_TO_LIVE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseTimeToLiveResponse(reader: Reader, base: LeaseTimeToLiveResponse): LeaseTimeToLiveResponse {
  let header = base.header;
  let id = base.id;
  let ttl = base.ttl;
  let grantedTtl = base.grantedTtl;
  const keys = base.keys.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        id = reader.int64();
        break;
      case 3:
        ttl = reader.safeInt();
        break;
      case 4:
        grantedTtl = reader.safeInt();
        break;
      case 5:
        keys.push(reader.bytes());
        break;
      default:
        reader.skip();
    }
  }
  return { header, id, ttl, grantedTtl, keys };
}

export function encodeLeaseTimeToLiveResponse(message: LeaseTimeToLiveResponse): Uint8Array {
  const writer = emptyWriter();
  writeLeaseTimeToLiveResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseTimeToLiveResponse(writer: Writer, message: LeaseTimeToLiveResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.id !== 0n) writer.uint64(2, message.id);
  if (message.ttl !== 0) writer.int(3, message.ttl);
  if (message.grantedTtl !== 0) writer.int(4, message.grantedTtl);
  for (const item of message.keys) writer.bytes(5, item);
}

export type LeaseLeasesRequest = Readonly<Record<string, never>>;

export const LEASE_LEASES_REQUEST: LeaseLeasesRequest = {};

export function newLeaseLeasesRequest(_fields?: Partial<LeaseLeasesRequest>): LeaseLeasesRequest {
  return LEASE_LEASES_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeLeaseLeasesRequest(bytes: Uint8Array): LeaseLeasesRequest {
  return readLeaseLeasesRequest(new Reader(bytes, "LeaseLeasesRequest"), LEASE_LEASES_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseLeasesRequest(reader: Reader, base: LeaseLeasesRequest): LeaseLeasesRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeLeaseLeasesRequest(message: LeaseLeasesRequest): Uint8Array {
  const writer = emptyWriter();
  writeLeaseLeasesRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseLeasesRequest(_writer: Writer, _message: LeaseLeasesRequest): void {}

export interface LeaseStatus {
  readonly id: bigint;
}

export const LEASE_STATUS: LeaseStatus = {
  id: 0n,
};

export function newLeaseStatus(fields: Partial<LeaseStatus> = {}): LeaseStatus {
  return {
    id: fields.id ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseStatus(bytes: Uint8Array): LeaseStatus {
  return readLeaseStatus(new Reader(bytes, "LeaseStatus"), LEASE_STATUS);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseStatus(reader: Reader, base: LeaseStatus): LeaseStatus {
  let id = base.id;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.int64();
        break;
      default:
        reader.skip();
    }
  }
  return { id };
}

export function encodeLeaseStatus(message: LeaseStatus): Uint8Array {
  const writer = emptyWriter();
  writeLeaseStatus(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseStatus(writer: Writer, message: LeaseStatus): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
}

export interface LeaseLeasesResponse {
  readonly header: ResponseHeader | undefined;
  readonly leases: readonly LeaseStatus[];
}

export const LEASE_LEASES_RESPONSE: LeaseLeasesResponse = {
  header: undefined,
  leases: [],
};

export function newLeaseLeasesResponse(fields: Partial<LeaseLeasesResponse> = {}): LeaseLeasesResponse {
  return {
    header: fields.header,
    leases: fields.leases ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseLeasesResponse(bytes: Uint8Array): LeaseLeasesResponse {
  return readLeaseLeasesResponse(new Reader(bytes, "LeaseLeasesResponse"), LEASE_LEASES_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseLeasesResponse(reader: Reader, base: LeaseLeasesResponse): LeaseLeasesResponse {
  let header = base.header;
  const leases = base.leases.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        leases.push(readLeaseStatus(reader.message("LeaseStatus"), LEASE_STATUS));
        break;
      default:
        reader.skip();
    }
  }
  return { header, leases };
}

export function encodeLeaseLeasesResponse(message: LeaseLeasesResponse): Uint8Array {
  const writer = emptyWriter();
  writeLeaseLeasesResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseLeasesResponse(writer: Writer, message: LeaseLeasesResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.leases) {
    const body = writer.begin(2);
    writeLeaseStatus(writer, item);
    writer.end(body);
  }
}

export interface Member {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export const MEMBER: Member = {
  id: 0n,
  name: "",
  peerUrls: [],
  clientUrls: [],
  isLearner: false,
};

export function newMember(fields: Partial<Member> = {}): Member {
  return {
    id: fields.id ?? 0n,
    name: fields.name ?? "",
    peerUrls: fields.peerUrls ?? [],
    clientUrls: fields.clientUrls ?? [],
    isLearner: fields.isLearner ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodeMember(bytes: Uint8Array): Member {
  return readMember(new Reader(bytes, "Member"), MEMBER);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMember(reader: Reader, base: Member): Member {
  let id = base.id;
  let name = base.name;
  const peerUrls = base.peerUrls.slice();
  const clientUrls = base.clientUrls.slice();
  let isLearner = base.isLearner;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.uint64();
        break;
      case 2:
        name = reader.string();
        break;
      case 3:
        peerUrls.push(reader.string());
        break;
      case 4:
        clientUrls.push(reader.string());
        break;
      case 5:
        isLearner = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { id, name, peerUrls, clientUrls, isLearner };
}

export function encodeMember(message: Member): Uint8Array {
  const writer = emptyWriter();
  writeMember(writer, message);
  return slab.copy(writer.view());
}

export function writeMember(writer: Writer, message: Member): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
  if (message.name !== "") writer.string(2, message.name);
  for (const item of message.peerUrls) writer.string(3, item);
  for (const item of message.clientUrls) writer.string(4, item);
  if (message.isLearner) writer.bool(5, message.isLearner);
}

export interface MemberAddRequest {
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
}

export const MEMBER_ADD_REQUEST: MemberAddRequest = {
  peerUrls: [],
  isLearner: false,
};

export function newMemberAddRequest(fields: Partial<MemberAddRequest> = {}): MemberAddRequest {
  return {
    peerUrls: fields.peerUrls ?? [],
    isLearner: fields.isLearner ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberAddRequest(bytes: Uint8Array): MemberAddRequest {
  return readMemberAddRequest(new Reader(bytes, "MemberAddRequest"), MEMBER_ADD_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberAddRequest(reader: Reader, base: MemberAddRequest): MemberAddRequest {
  const peerUrls = base.peerUrls.slice();
  let isLearner = base.isLearner;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        peerUrls.push(reader.string());
        break;
      case 2:
        isLearner = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { peerUrls, isLearner };
}

export function encodeMemberAddRequest(message: MemberAddRequest): Uint8Array {
  const writer = emptyWriter();
  writeMemberAddRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberAddRequest(writer: Writer, message: MemberAddRequest): void {
  for (const item of message.peerUrls) writer.string(1, item);
  if (message.isLearner) writer.bool(2, message.isLearner);
}

export interface MemberAddResponse {
  readonly header: ResponseHeader | undefined;
  readonly member: Member | undefined;
  readonly members: readonly Member[];
}

export const MEMBER_ADD_RESPONSE: MemberAddResponse = {
  header: undefined,
  member: undefined,
  members: [],
};

export function newMemberAddResponse(fields: Partial<MemberAddResponse> = {}): MemberAddResponse {
  return {
    header: fields.header,
    member: fields.member,
    members: fields.members ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberAddResponse(bytes: Uint8Array): MemberAddResponse {
  return readMemberAddResponse(new Reader(bytes, "MemberAddResponse"), MEMBER_ADD_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberAddResponse(reader: Reader, base: MemberAddResponse): MemberAddResponse {
  let header = base.header;
  let member = base.member;
  const members = base.members.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        member = readMember(reader.message("Member"), member ?? MEMBER);
        break;
      case 3:
        members.push(readMember(reader.message("Member"), MEMBER));
        break;
      default:
        reader.skip();
    }
  }
  return { header, member, members };
}

export function encodeMemberAddResponse(message: MemberAddResponse): Uint8Array {
  const writer = emptyWriter();
  writeMemberAddResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberAddResponse(writer: Writer, message: MemberAddResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.member !== undefined) {
    const body = writer.begin(2);
    writeMember(writer, message.member);
    writer.end(body);
  }
  for (const item of message.members) {
    const body = writer.begin(3);
    writeMember(writer, item);
    writer.end(body);
  }
}

export interface MemberRemoveRequest {
  readonly id: bigint;
}

export const MEMBER_REMOVE_REQUEST: MemberRemoveRequest = {
  id: 0n,
};

export function newMemberRemoveRequest(fields: Partial<MemberRemoveRequest> = {}): MemberRemoveRequest {
  return {
    id: fields.id ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberRemoveRequest(bytes: Uint8Array): MemberRemoveRequest {
  return readMemberRemoveRequest(new Reader(bytes, "MemberRemoveRequest"), MEMBER_REMOVE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberRemoveRequest(reader: Reader, base: MemberRemoveRequest): MemberRemoveRequest {
  let id = base.id;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.uint64();
        break;
      default:
        reader.skip();
    }
  }
  return { id };
}

export function encodeMemberRemoveRequest(message: MemberRemoveRequest): Uint8Array {
  const writer = emptyWriter();
  writeMemberRemoveRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberRemoveRequest(writer: Writer, message: MemberRemoveRequest): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
}

export interface MemberRemoveResponse {
  readonly header: ResponseHeader | undefined;
  readonly members: readonly Member[];
}

export const MEMBER_REMOVE_RESPONSE: MemberRemoveResponse = {
  header: undefined,
  members: [],
};

export function newMemberRemoveResponse(fields: Partial<MemberRemoveResponse> = {}): MemberRemoveResponse {
  return {
    header: fields.header,
    members: fields.members ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberRemoveResponse(bytes: Uint8Array): MemberRemoveResponse {
  return readMemberRemoveResponse(new Reader(bytes, "MemberRemoveResponse"), MEMBER_REMOVE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberRemoveResponse(reader: Reader, base: MemberRemoveResponse): MemberRemoveResponse {
  let header = base.header;
  const members = base.members.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        members.push(readMember(reader.message("Member"), MEMBER));
        break;
      default:
        reader.skip();
    }
  }
  return { header, members };
}

export function encodeMemberRemoveResponse(message: MemberRemoveResponse): Uint8Array {
  const writer = emptyWriter();
  writeMemberRemoveResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberRemoveResponse(writer: Writer, message: MemberRemoveResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.members) {
    const body = writer.begin(2);
    writeMember(writer, item);
    writer.end(body);
  }
}

export interface MemberUpdateRequest {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
}

export const MEMBER_UPDATE_REQUEST: MemberUpdateRequest = {
  id: 0n,
  peerUrls: [],
};

export function newMemberUpdateRequest(fields: Partial<MemberUpdateRequest> = {}): MemberUpdateRequest {
  return {
    id: fields.id ?? 0n,
    peerUrls: fields.peerUrls ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberUpdateRequest(bytes: Uint8Array): MemberUpdateRequest {
  return readMemberUpdateRequest(new Reader(bytes, "MemberUpdateRequest"), MEMBER_UPDATE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberUpdateRequest(reader: Reader, base: MemberUpdateRequest): MemberUpdateRequest {
  let id = base.id;
  const peerUrls = base.peerUrls.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.uint64();
        break;
      case 2:
        peerUrls.push(reader.string());
        break;
      default:
        reader.skip();
    }
  }
  return { id, peerUrls };
}

export function encodeMemberUpdateRequest(message: MemberUpdateRequest): Uint8Array {
  const writer = emptyWriter();
  writeMemberUpdateRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberUpdateRequest(writer: Writer, message: MemberUpdateRequest): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
  for (const item of message.peerUrls) writer.string(2, item);
}

export interface MemberUpdateResponse {
  readonly header: ResponseHeader | undefined;
  readonly members: readonly Member[];
}

export const MEMBER_UPDATE_RESPONSE: MemberUpdateResponse = {
  header: undefined,
  members: [],
};

export function newMemberUpdateResponse(fields: Partial<MemberUpdateResponse> = {}): MemberUpdateResponse {
  return {
    header: fields.header,
    members: fields.members ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberUpdateResponse(bytes: Uint8Array): MemberUpdateResponse {
  return readMemberUpdateResponse(new Reader(bytes, "MemberUpdateResponse"), MEMBER_UPDATE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberUpdateResponse(reader: Reader, base: MemberUpdateResponse): MemberUpdateResponse {
  let header = base.header;
  const members = base.members.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        members.push(readMember(reader.message("Member"), MEMBER));
        break;
      default:
        reader.skip();
    }
  }
  return { header, members };
}

export function encodeMemberUpdateResponse(message: MemberUpdateResponse): Uint8Array {
  const writer = emptyWriter();
  writeMemberUpdateResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberUpdateResponse(writer: Writer, message: MemberUpdateResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.members) {
    const body = writer.begin(2);
    writeMember(writer, item);
    writer.end(body);
  }
}

export interface MemberListRequest {
  readonly linearizable: boolean;
}

export const MEMBER_LIST_REQUEST: MemberListRequest = {
  linearizable: false,
};

export function newMemberListRequest(fields: Partial<MemberListRequest> = {}): MemberListRequest {
  return {
    linearizable: fields.linearizable ?? false,
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberListRequest(bytes: Uint8Array): MemberListRequest {
  return readMemberListRequest(new Reader(bytes, "MemberListRequest"), MEMBER_LIST_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberListRequest(reader: Reader, base: MemberListRequest): MemberListRequest {
  let linearizable = base.linearizable;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        linearizable = reader.bool();
        break;
      default:
        reader.skip();
    }
  }
  return { linearizable };
}

export function encodeMemberListRequest(message: MemberListRequest): Uint8Array {
  const writer = emptyWriter();
  writeMemberListRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberListRequest(writer: Writer, message: MemberListRequest): void {
  if (message.linearizable) writer.bool(1, message.linearizable);
}

export interface MemberListResponse {
  readonly header: ResponseHeader | undefined;
  readonly members: readonly Member[];
}

export const MEMBER_LIST_RESPONSE: MemberListResponse = {
  header: undefined,
  members: [],
};

export function newMemberListResponse(fields: Partial<MemberListResponse> = {}): MemberListResponse {
  return {
    header: fields.header,
    members: fields.members ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberListResponse(bytes: Uint8Array): MemberListResponse {
  return readMemberListResponse(new Reader(bytes, "MemberListResponse"), MEMBER_LIST_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberListResponse(reader: Reader, base: MemberListResponse): MemberListResponse {
  let header = base.header;
  const members = base.members.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        members.push(readMember(reader.message("Member"), MEMBER));
        break;
      default:
        reader.skip();
    }
  }
  return { header, members };
}

export function encodeMemberListResponse(message: MemberListResponse): Uint8Array {
  const writer = emptyWriter();
  writeMemberListResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberListResponse(writer: Writer, message: MemberListResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.members) {
    const body = writer.begin(2);
    writeMember(writer, item);
    writer.end(body);
  }
}

export interface MemberPromoteRequest {
  readonly id: bigint;
}

export const MEMBER_PROMOTE_REQUEST: MemberPromoteRequest = {
  id: 0n,
};

export function newMemberPromoteRequest(fields: Partial<MemberPromoteRequest> = {}): MemberPromoteRequest {
  return {
    id: fields.id ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberPromoteRequest(bytes: Uint8Array): MemberPromoteRequest {
  return readMemberPromoteRequest(new Reader(bytes, "MemberPromoteRequest"), MEMBER_PROMOTE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberPromoteRequest(reader: Reader, base: MemberPromoteRequest): MemberPromoteRequest {
  let id = base.id;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.uint64();
        break;
      default:
        reader.skip();
    }
  }
  return { id };
}

export function encodeMemberPromoteRequest(message: MemberPromoteRequest): Uint8Array {
  const writer = emptyWriter();
  writeMemberPromoteRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberPromoteRequest(writer: Writer, message: MemberPromoteRequest): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
}

export interface MemberPromoteResponse {
  readonly header: ResponseHeader | undefined;
  readonly members: readonly Member[];
}

export const MEMBER_PROMOTE_RESPONSE: MemberPromoteResponse = {
  header: undefined,
  members: [],
};

export function newMemberPromoteResponse(fields: Partial<MemberPromoteResponse> = {}): MemberPromoteResponse {
  return {
    header: fields.header,
    members: fields.members ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeMemberPromoteResponse(bytes: Uint8Array): MemberPromoteResponse {
  return readMemberPromoteResponse(new Reader(bytes, "MemberPromoteResponse"), MEMBER_PROMOTE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMemberPromoteResponse(reader: Reader, base: MemberPromoteResponse): MemberPromoteResponse {
  let header = base.header;
  const members = base.members.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        members.push(readMember(reader.message("Member"), MEMBER));
        break;
      default:
        reader.skip();
    }
  }
  return { header, members };
}

export function encodeMemberPromoteResponse(message: MemberPromoteResponse): Uint8Array {
  const writer = emptyWriter();
  writeMemberPromoteResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeMemberPromoteResponse(writer: Writer, message: MemberPromoteResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.members) {
    const body = writer.begin(2);
    writeMember(writer, item);
    writer.end(body);
  }
}

export type DefragmentRequest = Readonly<Record<string, never>>;

export const DEFRAGMENT_REQUEST: DefragmentRequest = {};

export function newDefragmentRequest(_fields?: Partial<DefragmentRequest>): DefragmentRequest {
  return DEFRAGMENT_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeDefragmentRequest(bytes: Uint8Array): DefragmentRequest {
  return readDefragmentRequest(new Reader(bytes, "DefragmentRequest"), DEFRAGMENT_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readDefragmentRequest(reader: Reader, base: DefragmentRequest): DefragmentRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeDefragmentRequest(message: DefragmentRequest): Uint8Array {
  const writer = emptyWriter();
  writeDefragmentRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeDefragmentRequest(_writer: Writer, _message: DefragmentRequest): void {}

export interface DefragmentResponse {
  readonly header: ResponseHeader | undefined;
}

export const DEFRAGMENT_RESPONSE: DefragmentResponse = {
  header: undefined,
};

export function newDefragmentResponse(fields: Partial<DefragmentResponse> = {}): DefragmentResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeDefragmentResponse(bytes: Uint8Array): DefragmentResponse {
  return readDefragmentResponse(new Reader(bytes, "DefragmentResponse"), DEFRAGMENT_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readDefragmentResponse(reader: Reader, base: DefragmentResponse): DefragmentResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeDefragmentResponse(message: DefragmentResponse): Uint8Array {
  const writer = emptyWriter();
  writeDefragmentResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeDefragmentResponse(writer: Writer, message: DefragmentResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface MoveLeaderRequest {
  readonly targetId: bigint;
}

export const MOVE_LEADER_REQUEST: MoveLeaderRequest = {
  targetId: 0n,
};

export function newMoveLeaderRequest(fields: Partial<MoveLeaderRequest> = {}): MoveLeaderRequest {
  return {
    targetId: fields.targetId ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeMoveLeaderRequest(bytes: Uint8Array): MoveLeaderRequest {
  return readMoveLeaderRequest(new Reader(bytes, "MoveLeaderRequest"), MOVE_LEADER_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMoveLeaderRequest(reader: Reader, base: MoveLeaderRequest): MoveLeaderRequest {
  let targetId = base.targetId;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        targetId = reader.uint64();
        break;
      default:
        reader.skip();
    }
  }
  return { targetId };
}

export function encodeMoveLeaderRequest(message: MoveLeaderRequest): Uint8Array {
  const writer = emptyWriter();
  writeMoveLeaderRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeMoveLeaderRequest(writer: Writer, message: MoveLeaderRequest): void {
  if (message.targetId !== 0n) writer.uint64(1, message.targetId);
}

export interface MoveLeaderResponse {
  readonly header: ResponseHeader | undefined;
}

export const MOVE_LEADER_RESPONSE: MoveLeaderResponse = {
  header: undefined,
};

export function newMoveLeaderResponse(fields: Partial<MoveLeaderResponse> = {}): MoveLeaderResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeMoveLeaderResponse(bytes: Uint8Array): MoveLeaderResponse {
  return readMoveLeaderResponse(new Reader(bytes, "MoveLeaderResponse"), MOVE_LEADER_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readMoveLeaderResponse(reader: Reader, base: MoveLeaderResponse): MoveLeaderResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeMoveLeaderResponse(message: MoveLeaderResponse): Uint8Array {
  const writer = emptyWriter();
  writeMoveLeaderResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeMoveLeaderResponse(writer: Writer, message: MoveLeaderResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export const AlarmType = {
  none: 0,
  nospace: 1,
  corrupt: 2,
} as const;
/** A value of AlarmType, or an unknown value from a later version. */
export type AlarmType = number;

export const AlarmAction = {
  get: 0,
  activate: 1,
  deactivate: 2,
} as const;
/** A value of AlarmAction, or an unknown value from a later version. */
export type AlarmAction = number;

export interface AlarmRequest {
  readonly action: AlarmAction;
  readonly memberId: bigint;
  readonly alarm: AlarmType;
}

export const ALARM_REQUEST: AlarmRequest = {
  action: 0,
  memberId: 0n,
  alarm: 0,
};

export function newAlarmRequest(fields: Partial<AlarmRequest> = {}): AlarmRequest {
  return {
    action: fields.action ?? 0,
    memberId: fields.memberId ?? 0n,
    alarm: fields.alarm ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAlarmRequest(bytes: Uint8Array): AlarmRequest {
  return readAlarmRequest(new Reader(bytes, "AlarmRequest"), ALARM_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAlarmRequest(reader: Reader, base: AlarmRequest): AlarmRequest {
  let action = base.action;
  let memberId = base.memberId;
  let alarm = base.alarm;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        action = reader.int32();
        break;
      case 2:
        memberId = reader.uint64();
        break;
      case 3:
        alarm = reader.int32();
        break;
      default:
        reader.skip();
    }
  }
  return { action, memberId, alarm };
}

export function encodeAlarmRequest(message: AlarmRequest): Uint8Array {
  const writer = emptyWriter();
  writeAlarmRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAlarmRequest(writer: Writer, message: AlarmRequest): void {
  if (message.action !== 0) writer.int(1, message.action);
  if (message.memberId !== 0n) writer.uint64(2, message.memberId);
  if (message.alarm !== 0) writer.int(3, message.alarm);
}

export interface AlarmMember {
  readonly memberId: bigint;
  readonly alarm: AlarmType;
}

export const ALARM_MEMBER: AlarmMember = {
  memberId: 0n,
  alarm: 0,
};

export function newAlarmMember(fields: Partial<AlarmMember> = {}): AlarmMember {
  return {
    memberId: fields.memberId ?? 0n,
    alarm: fields.alarm ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAlarmMember(bytes: Uint8Array): AlarmMember {
  return readAlarmMember(new Reader(bytes, "AlarmMember"), ALARM_MEMBER);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAlarmMember(reader: Reader, base: AlarmMember): AlarmMember {
  let memberId = base.memberId;
  let alarm = base.alarm;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        memberId = reader.uint64();
        break;
      case 2:
        alarm = reader.int32();
        break;
      default:
        reader.skip();
    }
  }
  return { memberId, alarm };
}

export function encodeAlarmMember(message: AlarmMember): Uint8Array {
  const writer = emptyWriter();
  writeAlarmMember(writer, message);
  return slab.copy(writer.view());
}

export function writeAlarmMember(writer: Writer, message: AlarmMember): void {
  if (message.memberId !== 0n) writer.uint64(1, message.memberId);
  if (message.alarm !== 0) writer.int(2, message.alarm);
}

export interface AlarmResponse {
  readonly header: ResponseHeader | undefined;
  readonly alarms: readonly AlarmMember[];
}

export const ALARM_RESPONSE: AlarmResponse = {
  header: undefined,
  alarms: [],
};

export function newAlarmResponse(fields: Partial<AlarmResponse> = {}): AlarmResponse {
  return {
    header: fields.header,
    alarms: fields.alarms ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeAlarmResponse(bytes: Uint8Array): AlarmResponse {
  return readAlarmResponse(new Reader(bytes, "AlarmResponse"), ALARM_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAlarmResponse(reader: Reader, base: AlarmResponse): AlarmResponse {
  let header = base.header;
  const alarms = base.alarms.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        alarms.push(readAlarmMember(reader.message("AlarmMember"), ALARM_MEMBER));
        break;
      default:
        reader.skip();
    }
  }
  return { header, alarms };
}

export function encodeAlarmResponse(message: AlarmResponse): Uint8Array {
  const writer = emptyWriter();
  writeAlarmResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAlarmResponse(writer: Writer, message: AlarmResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.alarms) {
    const body = writer.begin(2);
    writeAlarmMember(writer, item);
    writer.end(body);
  }
}

export const DowngradeAction = {
  validate: 0,
  enable: 1,
  cancel: 2,
} as const;
/** A value of DowngradeAction, or an unknown value from a later version. */
export type DowngradeAction = number;

export interface DowngradeRequest {
  readonly action: DowngradeAction;
  readonly version: string;
}

export const DOWNGRADE_REQUEST: DowngradeRequest = {
  action: 0,
  version: "",
};

export function newDowngradeRequest(fields: Partial<DowngradeRequest> = {}): DowngradeRequest {
  return {
    action: fields.action ?? 0,
    version: fields.version ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeDowngradeRequest(bytes: Uint8Array): DowngradeRequest {
  return readDowngradeRequest(new Reader(bytes, "DowngradeRequest"), DOWNGRADE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readDowngradeRequest(reader: Reader, base: DowngradeRequest): DowngradeRequest {
  let action = base.action;
  let version = base.version;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        action = reader.int32();
        break;
      case 2:
        version = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { action, version };
}

export function encodeDowngradeRequest(message: DowngradeRequest): Uint8Array {
  const writer = emptyWriter();
  writeDowngradeRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeDowngradeRequest(writer: Writer, message: DowngradeRequest): void {
  if (message.action !== 0) writer.int(1, message.action);
  if (message.version !== "") writer.string(2, message.version);
}

export interface DowngradeResponse {
  readonly header: ResponseHeader | undefined;
  readonly version: string;
}

export const DOWNGRADE_RESPONSE: DowngradeResponse = {
  header: undefined,
  version: "",
};

export function newDowngradeResponse(fields: Partial<DowngradeResponse> = {}): DowngradeResponse {
  return {
    header: fields.header,
    version: fields.version ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeDowngradeResponse(bytes: Uint8Array): DowngradeResponse {
  return readDowngradeResponse(new Reader(bytes, "DowngradeResponse"), DOWNGRADE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readDowngradeResponse(reader: Reader, base: DowngradeResponse): DowngradeResponse {
  let header = base.header;
  let version = base.version;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        version = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { header, version };
}

export function encodeDowngradeResponse(message: DowngradeResponse): Uint8Array {
  const writer = emptyWriter();
  writeDowngradeResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeDowngradeResponse(writer: Writer, message: DowngradeResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.version !== "") writer.string(2, message.version);
}

export type StatusRequest = Readonly<Record<string, never>>;

export const STATUS_REQUEST: StatusRequest = {};

export function newStatusRequest(_fields?: Partial<StatusRequest>): StatusRequest {
  return STATUS_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeStatusRequest(bytes: Uint8Array): StatusRequest {
  return readStatusRequest(new Reader(bytes, "StatusRequest"), STATUS_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readStatusRequest(reader: Reader, base: StatusRequest): StatusRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeStatusRequest(message: StatusRequest): Uint8Array {
  const writer = emptyWriter();
  writeStatusRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeStatusRequest(_writer: Writer, _message: StatusRequest): void {}

export interface StatusResponse {
  readonly header: ResponseHeader | undefined;
  readonly version: string;
  readonly dbSize: number;
  readonly leader: bigint;
  readonly raftIndex: number;
  readonly raftTerm: number;
  readonly raftAppliedIndex: number;
  readonly errors: readonly string[];
  readonly dbSizeInUse: number;
  readonly isLearner: boolean;
  /** The remaining fields exist since etcd 3.6. */
  readonly storageVersion: string;
  readonly dbSizeQuota: number;
  readonly downgradeInfo: DowngradeInfo | undefined;
}

export const STATUS_RESPONSE: StatusResponse = {
  header: undefined,
  version: "",
  dbSize: 0,
  leader: 0n,
  raftIndex: 0,
  raftTerm: 0,
  raftAppliedIndex: 0,
  errors: [],
  dbSizeInUse: 0,
  isLearner: false,
  storageVersion: "",
  dbSizeQuota: 0,
  downgradeInfo: undefined,
};

export function newStatusResponse(fields: Partial<StatusResponse> = {}): StatusResponse {
  return {
    header: fields.header,
    version: fields.version ?? "",
    dbSize: fields.dbSize ?? 0,
    leader: fields.leader ?? 0n,
    raftIndex: fields.raftIndex ?? 0,
    raftTerm: fields.raftTerm ?? 0,
    raftAppliedIndex: fields.raftAppliedIndex ?? 0,
    errors: fields.errors ?? [],
    dbSizeInUse: fields.dbSizeInUse ?? 0,
    isLearner: fields.isLearner ?? false,
    storageVersion: fields.storageVersion ?? "",
    dbSizeQuota: fields.dbSizeQuota ?? 0,
    downgradeInfo: fields.downgradeInfo,
  };
}

/** @throws RefusedError malformed_message */
export function decodeStatusResponse(bytes: Uint8Array): StatusResponse {
  return readStatusResponse(new Reader(bytes, "StatusResponse"), STATUS_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readStatusResponse(reader: Reader, base: StatusResponse): StatusResponse {
  let header = base.header;
  let version = base.version;
  let dbSize = base.dbSize;
  let leader = base.leader;
  let raftIndex = base.raftIndex;
  let raftTerm = base.raftTerm;
  let raftAppliedIndex = base.raftAppliedIndex;
  const errors = base.errors.slice();
  let dbSizeInUse = base.dbSizeInUse;
  let isLearner = base.isLearner;
  let storageVersion = base.storageVersion;
  let dbSizeQuota = base.dbSizeQuota;
  let downgradeInfo = base.downgradeInfo;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        version = reader.string();
        break;
      case 3:
        dbSize = reader.safeInt();
        break;
      case 4:
        leader = reader.uint64();
        break;
      case 5:
        raftIndex = reader.safeUint();
        break;
      case 6:
        raftTerm = reader.safeUint();
        break;
      case 7:
        raftAppliedIndex = reader.safeUint();
        break;
      case 8:
        errors.push(reader.string());
        break;
      case 9:
        dbSizeInUse = reader.safeInt();
        break;
      case 10:
        isLearner = reader.bool();
        break;
      case 11:
        storageVersion = reader.string();
        break;
      case 12:
        dbSizeQuota = reader.safeInt();
        break;
      case 13:
        downgradeInfo = readDowngradeInfo(reader.message("DowngradeInfo"), downgradeInfo ?? DOWNGRADE_INFO);
        break;
      default:
        reader.skip();
    }
  }
  return { header, version, dbSize, leader, raftIndex, raftTerm, raftAppliedIndex, errors, dbSizeInUse, isLearner, storageVersion, dbSizeQuota, downgradeInfo };
}

export function encodeStatusResponse(message: StatusResponse): Uint8Array {
  const writer = emptyWriter();
  writeStatusResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeStatusResponse(writer: Writer, message: StatusResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.version !== "") writer.string(2, message.version);
  if (message.dbSize !== 0) writer.int(3, message.dbSize);
  if (message.leader !== 0n) writer.uint64(4, message.leader);
  if (message.raftIndex !== 0) writer.uint(5, message.raftIndex);
  if (message.raftTerm !== 0) writer.uint(6, message.raftTerm);
  if (message.raftAppliedIndex !== 0) writer.uint(7, message.raftAppliedIndex);
  for (const item of message.errors) writer.string(8, item);
  if (message.dbSizeInUse !== 0) writer.int(9, message.dbSizeInUse);
  if (message.isLearner) writer.bool(10, message.isLearner);
  if (message.storageVersion !== "") writer.string(11, message.storageVersion);
  if (message.dbSizeQuota !== 0) writer.int(12, message.dbSizeQuota);
  if (message.downgradeInfo !== undefined) {
    const body = writer.begin(13);
    writeDowngradeInfo(writer, message.downgradeInfo);
    writer.end(body);
  }
}

export interface DowngradeInfo {
  readonly enabled: boolean;
  readonly targetVersion: string;
}

export const DOWNGRADE_INFO: DowngradeInfo = {
  enabled: false,
  targetVersion: "",
};

export function newDowngradeInfo(fields: Partial<DowngradeInfo> = {}): DowngradeInfo {
  return {
    enabled: fields.enabled ?? false,
    targetVersion: fields.targetVersion ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeDowngradeInfo(bytes: Uint8Array): DowngradeInfo {
  return readDowngradeInfo(new Reader(bytes, "DowngradeInfo"), DOWNGRADE_INFO);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readDowngradeInfo(reader: Reader, base: DowngradeInfo): DowngradeInfo {
  let enabled = base.enabled;
  let targetVersion = base.targetVersion;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        enabled = reader.bool();
        break;
      case 2:
        targetVersion = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { enabled, targetVersion };
}

export function encodeDowngradeInfo(message: DowngradeInfo): Uint8Array {
  const writer = emptyWriter();
  writeDowngradeInfo(writer, message);
  return slab.copy(writer.view());
}

export function writeDowngradeInfo(writer: Writer, message: DowngradeInfo): void {
  if (message.enabled) writer.bool(1, message.enabled);
  if (message.targetVersion !== "") writer.string(2, message.targetVersion);
}

export type AuthEnableRequest = Readonly<Record<string, never>>;

export const AUTH_ENABLE_REQUEST: AuthEnableRequest = {};

export function newAuthEnableRequest(_fields?: Partial<AuthEnableRequest>): AuthEnableRequest {
  return AUTH_ENABLE_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeAuthEnableRequest(bytes: Uint8Array): AuthEnableRequest {
  return readAuthEnableRequest(new Reader(bytes, "AuthEnableRequest"), AUTH_ENABLE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthEnableRequest(reader: Reader, base: AuthEnableRequest): AuthEnableRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeAuthEnableRequest(message: AuthEnableRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthEnableRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthEnableRequest(_writer: Writer, _message: AuthEnableRequest): void {}

export type AuthDisableRequest = Readonly<Record<string, never>>;

export const AUTH_DISABLE_REQUEST: AuthDisableRequest = {};

export function newAuthDisableRequest(_fields?: Partial<AuthDisableRequest>): AuthDisableRequest {
  return AUTH_DISABLE_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeAuthDisableRequest(bytes: Uint8Array): AuthDisableRequest {
  return readAuthDisableRequest(new Reader(bytes, "AuthDisableRequest"), AUTH_DISABLE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthDisableRequest(reader: Reader, base: AuthDisableRequest): AuthDisableRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeAuthDisableRequest(message: AuthDisableRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthDisableRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthDisableRequest(_writer: Writer, _message: AuthDisableRequest): void {}

export type AuthStatusRequest = Readonly<Record<string, never>>;

export const AUTH_STATUS_REQUEST: AuthStatusRequest = {};

export function newAuthStatusRequest(_fields?: Partial<AuthStatusRequest>): AuthStatusRequest {
  return AUTH_STATUS_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeAuthStatusRequest(bytes: Uint8Array): AuthStatusRequest {
  return readAuthStatusRequest(new Reader(bytes, "AuthStatusRequest"), AUTH_STATUS_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthStatusRequest(reader: Reader, base: AuthStatusRequest): AuthStatusRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeAuthStatusRequest(message: AuthStatusRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthStatusRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthStatusRequest(_writer: Writer, _message: AuthStatusRequest): void {}

export interface AuthenticateRequest {
  readonly name: string;
  readonly password: string;
}

export const AUTHENTICATE_REQUEST: AuthenticateRequest = {
  name: "",
  password: "",
};

export function newAuthenticateRequest(fields: Partial<AuthenticateRequest> = {}): AuthenticateRequest {
  return {
    name: fields.name ?? "",
    password: fields.password ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthenticateRequest(bytes: Uint8Array): AuthenticateRequest {
  return readAuthenticateRequest(new Reader(bytes, "AuthenticateRequest"), AUTHENTICATE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthenticateRequest(reader: Reader, base: AuthenticateRequest): AuthenticateRequest {
  let name = base.name;
  let password = base.password;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      case 2:
        password = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { name, password };
}

export function encodeAuthenticateRequest(message: AuthenticateRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthenticateRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthenticateRequest(writer: Writer, message: AuthenticateRequest): void {
  if (message.name !== "") writer.string(1, message.name);
  if (message.password !== "") writer.string(2, message.password);
}

export interface AuthUserAddRequest {
  readonly name: string;
  readonly password: string;
  readonly options: UserAddOptions | undefined;
  readonly hashedPassword: string;
}

export const AUTH_USER_ADD_REQUEST: AuthUserAddRequest = {
  name: "",
  password: "",
  options: undefined,
  hashedPassword: "",
};

export function newAuthUserAddRequest(fields: Partial<AuthUserAddRequest> = {}): AuthUserAddRequest {
  return {
    name: fields.name ?? "",
    password: fields.password ?? "",
    options: fields.options,
    hashedPassword: fields.hashedPassword ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserAddRequest(bytes: Uint8Array): AuthUserAddRequest {
  return readAuthUserAddRequest(new Reader(bytes, "AuthUserAddRequest"), AUTH_USER_ADD_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserAddRequest(reader: Reader, base: AuthUserAddRequest): AuthUserAddRequest {
  let name = base.name;
  let password = base.password;
  let options = base.options;
  let hashedPassword = base.hashedPassword;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      case 2:
        password = reader.string();
        break;
      case 3:
        options = readUserAddOptions(reader.message("UserAddOptions"), options ?? USER_ADD_OPTIONS);
        break;
      case 4:
        hashedPassword = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { name, password, options, hashedPassword };
}

export function encodeAuthUserAddRequest(message: AuthUserAddRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserAddRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserAddRequest(writer: Writer, message: AuthUserAddRequest): void {
  if (message.name !== "") writer.string(1, message.name);
  if (message.password !== "") writer.string(2, message.password);
  if (message.options !== undefined) {
    const body = writer.begin(3);
    writeUserAddOptions(writer, message.options);
    writer.end(body);
  }
  if (message.hashedPassword !== "") writer.string(4, message.hashedPassword);
}

export interface AuthUserGetRequest {
  readonly name: string;
}

export const AUTH_USER_GET_REQUEST: AuthUserGetRequest = {
  name: "",
};

export function newAuthUserGetRequest(fields: Partial<AuthUserGetRequest> = {}): AuthUserGetRequest {
  return {
    name: fields.name ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserGetRequest(bytes: Uint8Array): AuthUserGetRequest {
  return readAuthUserGetRequest(new Reader(bytes, "AuthUserGetRequest"), AUTH_USER_GET_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserGetRequest(reader: Reader, base: AuthUserGetRequest): AuthUserGetRequest {
  let name = base.name;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { name };
}

export function encodeAuthUserGetRequest(message: AuthUserGetRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserGetRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserGetRequest(writer: Writer, message: AuthUserGetRequest): void {
  if (message.name !== "") writer.string(1, message.name);
}

export interface AuthUserDeleteRequest {
  readonly name: string;
}

export const AUTH_USER_DELETE_REQUEST: AuthUserDeleteRequest = {
  name: "",
};

export function newAuthUserDeleteRequest(fields: Partial<AuthUserDeleteRequest> = {}): AuthUserDeleteRequest {
  return {
    name: fields.name ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserDeleteRequest(bytes: Uint8Array): AuthUserDeleteRequest {
  return readAuthUserDeleteRequest(new Reader(bytes, "AuthUserDeleteRequest"), AUTH_USER_DELETE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserDeleteRequest(reader: Reader, base: AuthUserDeleteRequest): AuthUserDeleteRequest {
  let name = base.name;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { name };
}

export function encodeAuthUserDeleteRequest(message: AuthUserDeleteRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserDeleteRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserDeleteRequest(writer: Writer, message: AuthUserDeleteRequest): void {
  if (message.name !== "") writer.string(1, message.name);
}

export interface AuthUserChangePasswordRequest {
  readonly name: string;
  readonly password: string;
  readonly hashedPassword: string;
}

export const AUTH_USER_CHANGE_PASSWORD_REQUEST: AuthUserChangePasswordRequest = {
  name: "",
  password: "",
  hashedPassword: "",
};

export function newAuthUserChangePasswordRequest(fields: Partial<AuthUserChangePasswordRequest> = {}): AuthUserChangePasswordRequest {
  return {
    name: fields.name ?? "",
    password: fields.password ?? "",
    hashedPassword: fields.hashedPassword ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserChangePasswordRequest(bytes: Uint8Array): AuthUserChangePasswordRequest {
  return readAuthUserChangePasswordRequest(new Reader(bytes, "AuthUserChangePasswordRequest"), AUTH_USER_CHANGE_PASSWORD_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserChangePasswordRequest(reader: Reader, base: AuthUserChangePasswordRequest): AuthUserChangePasswordRequest {
  let name = base.name;
  let password = base.password;
  let hashedPassword = base.hashedPassword;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      case 2:
        password = reader.string();
        break;
      case 3:
        hashedPassword = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { name, password, hashedPassword };
}

export function encodeAuthUserChangePasswordRequest(message: AuthUserChangePasswordRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserChangePasswordRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserChangePasswordRequest(writer: Writer, message: AuthUserChangePasswordRequest): void {
  if (message.name !== "") writer.string(1, message.name);
  if (message.password !== "") writer.string(2, message.password);
  if (message.hashedPassword !== "") writer.string(3, message.hashedPassword);
}

export interface AuthUserGrantRoleRequest {
  readonly user: string;
  readonly role: string;
}

export const AUTH_USER_GRANT_ROLE_REQUEST: AuthUserGrantRoleRequest = {
  user: "",
  role: "",
};

export function newAuthUserGrantRoleRequest(fields: Partial<AuthUserGrantRoleRequest> = {}): AuthUserGrantRoleRequest {
  return {
    user: fields.user ?? "",
    role: fields.role ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserGrantRoleRequest(bytes: Uint8Array): AuthUserGrantRoleRequest {
  return readAuthUserGrantRoleRequest(new Reader(bytes, "AuthUserGrantRoleRequest"), AUTH_USER_GRANT_ROLE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserGrantRoleRequest(reader: Reader, base: AuthUserGrantRoleRequest): AuthUserGrantRoleRequest {
  let user = base.user;
  let role = base.role;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        user = reader.string();
        break;
      case 2:
        role = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { user, role };
}

export function encodeAuthUserGrantRoleRequest(message: AuthUserGrantRoleRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserGrantRoleRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserGrantRoleRequest(writer: Writer, message: AuthUserGrantRoleRequest): void {
  if (message.user !== "") writer.string(1, message.user);
  if (message.role !== "") writer.string(2, message.role);
}

export interface AuthUserRevokeRoleRequest {
  readonly name: string;
  readonly role: string;
}

export const AUTH_USER_REVOKE_ROLE_REQUEST: AuthUserRevokeRoleRequest = {
  name: "",
  role: "",
};

export function newAuthUserRevokeRoleRequest(fields: Partial<AuthUserRevokeRoleRequest> = {}): AuthUserRevokeRoleRequest {
  return {
    name: fields.name ?? "",
    role: fields.role ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserRevokeRoleRequest(bytes: Uint8Array): AuthUserRevokeRoleRequest {
  return readAuthUserRevokeRoleRequest(new Reader(bytes, "AuthUserRevokeRoleRequest"), AUTH_USER_REVOKE_ROLE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserRevokeRoleRequest(reader: Reader, base: AuthUserRevokeRoleRequest): AuthUserRevokeRoleRequest {
  let name = base.name;
  let role = base.role;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      case 2:
        role = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { name, role };
}

export function encodeAuthUserRevokeRoleRequest(message: AuthUserRevokeRoleRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserRevokeRoleRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserRevokeRoleRequest(writer: Writer, message: AuthUserRevokeRoleRequest): void {
  if (message.name !== "") writer.string(1, message.name);
  if (message.role !== "") writer.string(2, message.role);
}

export interface AuthRoleAddRequest {
  readonly name: string;
}

export const AUTH_ROLE_ADD_REQUEST: AuthRoleAddRequest = {
  name: "",
};

export function newAuthRoleAddRequest(fields: Partial<AuthRoleAddRequest> = {}): AuthRoleAddRequest {
  return {
    name: fields.name ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleAddRequest(bytes: Uint8Array): AuthRoleAddRequest {
  return readAuthRoleAddRequest(new Reader(bytes, "AuthRoleAddRequest"), AUTH_ROLE_ADD_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleAddRequest(reader: Reader, base: AuthRoleAddRequest): AuthRoleAddRequest {
  let name = base.name;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { name };
}

export function encodeAuthRoleAddRequest(message: AuthRoleAddRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleAddRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleAddRequest(writer: Writer, message: AuthRoleAddRequest): void {
  if (message.name !== "") writer.string(1, message.name);
}

export interface AuthRoleGetRequest {
  readonly role: string;
}

export const AUTH_ROLE_GET_REQUEST: AuthRoleGetRequest = {
  role: "",
};

export function newAuthRoleGetRequest(fields: Partial<AuthRoleGetRequest> = {}): AuthRoleGetRequest {
  return {
    role: fields.role ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleGetRequest(bytes: Uint8Array): AuthRoleGetRequest {
  return readAuthRoleGetRequest(new Reader(bytes, "AuthRoleGetRequest"), AUTH_ROLE_GET_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleGetRequest(reader: Reader, base: AuthRoleGetRequest): AuthRoleGetRequest {
  let role = base.role;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        role = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { role };
}

export function encodeAuthRoleGetRequest(message: AuthRoleGetRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleGetRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleGetRequest(writer: Writer, message: AuthRoleGetRequest): void {
  if (message.role !== "") writer.string(1, message.role);
}

export type AuthUserListRequest = Readonly<Record<string, never>>;

export const AUTH_USER_LIST_REQUEST: AuthUserListRequest = {};

export function newAuthUserListRequest(_fields?: Partial<AuthUserListRequest>): AuthUserListRequest {
  return AUTH_USER_LIST_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserListRequest(bytes: Uint8Array): AuthUserListRequest {
  return readAuthUserListRequest(new Reader(bytes, "AuthUserListRequest"), AUTH_USER_LIST_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserListRequest(reader: Reader, base: AuthUserListRequest): AuthUserListRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeAuthUserListRequest(message: AuthUserListRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserListRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserListRequest(_writer: Writer, _message: AuthUserListRequest): void {}

export type AuthRoleListRequest = Readonly<Record<string, never>>;

export const AUTH_ROLE_LIST_REQUEST: AuthRoleListRequest = {};

export function newAuthRoleListRequest(_fields?: Partial<AuthRoleListRequest>): AuthRoleListRequest {
  return AUTH_ROLE_LIST_REQUEST;
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleListRequest(bytes: Uint8Array): AuthRoleListRequest {
  return readAuthRoleListRequest(new Reader(bytes, "AuthRoleListRequest"), AUTH_ROLE_LIST_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleListRequest(reader: Reader, base: AuthRoleListRequest): AuthRoleListRequest {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeAuthRoleListRequest(message: AuthRoleListRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleListRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleListRequest(_writer: Writer, _message: AuthRoleListRequest): void {}

export interface AuthRoleDeleteRequest {
  readonly role: string;
}

export const AUTH_ROLE_DELETE_REQUEST: AuthRoleDeleteRequest = {
  role: "",
};

export function newAuthRoleDeleteRequest(fields: Partial<AuthRoleDeleteRequest> = {}): AuthRoleDeleteRequest {
  return {
    role: fields.role ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleDeleteRequest(bytes: Uint8Array): AuthRoleDeleteRequest {
  return readAuthRoleDeleteRequest(new Reader(bytes, "AuthRoleDeleteRequest"), AUTH_ROLE_DELETE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleDeleteRequest(reader: Reader, base: AuthRoleDeleteRequest): AuthRoleDeleteRequest {
  let role = base.role;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        role = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { role };
}

export function encodeAuthRoleDeleteRequest(message: AuthRoleDeleteRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleDeleteRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleDeleteRequest(writer: Writer, message: AuthRoleDeleteRequest): void {
  if (message.role !== "") writer.string(1, message.role);
}

export interface AuthRoleGrantPermissionRequest {
  readonly name: string;
  readonly perm: Permission | undefined;
}

export const AUTH_ROLE_GRANT_PERMISSION_REQUEST: AuthRoleGrantPermissionRequest = {
  name: "",
  perm: undefined,
};

export function newAuthRoleGrantPermissionRequest(fields: Partial<AuthRoleGrantPermissionRequest> = {}): AuthRoleGrantPermissionRequest {
  return {
    name: fields.name ?? "",
    perm: fields.perm,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleGrantPermissionRequest(bytes: Uint8Array): AuthRoleGrantPermissionRequest {
  return readAuthRoleGrantPermissionRequest(new Reader(bytes, "AuthRoleGrantPermissionRequest"), AUTH_ROLE_GRANT_PERMISSION_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleGrantPermissionRequest(reader: Reader, base: AuthRoleGrantPermissionRequest): AuthRoleGrantPermissionRequest {
  let name = base.name;
  let perm = base.perm;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      case 2:
        perm = readPermission(reader.message("Permission"), perm ?? PERMISSION);
        break;
      default:
        reader.skip();
    }
  }
  return { name, perm };
}

export function encodeAuthRoleGrantPermissionRequest(message: AuthRoleGrantPermissionRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleGrantPermissionRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleGrantPermissionRequest(writer: Writer, message: AuthRoleGrantPermissionRequest): void {
  if (message.name !== "") writer.string(1, message.name);
  if (message.perm !== undefined) {
    const body = writer.begin(2);
    writePermission(writer, message.perm);
    writer.end(body);
  }
}

export interface AuthRoleRevokePermissionRequest {
  readonly role: string;
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export const AUTH_ROLE_REVOKE_PERMISSION_REQUEST: AuthRoleRevokePermissionRequest = {
  role: "",
  key: EMPTY_BYTES,
  rangeEnd: EMPTY_BYTES,
};

export function newAuthRoleRevokePermissionRequest(fields: Partial<AuthRoleRevokePermissionRequest> = {}): AuthRoleRevokePermissionRequest {
  return {
    role: fields.role ?? "",
    key: fields.key ?? EMPTY_BYTES,
    rangeEnd: fields.rangeEnd ?? EMPTY_BYTES,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleRevokePermissionRequest(bytes: Uint8Array): AuthRoleRevokePermissionRequest {
  return readAuthRoleRevokePermissionRequest(new Reader(bytes, "AuthRoleRevokePermissionRequest"), AUTH_ROLE_REVOKE_PERMISSION_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleRevokePermissionRequest(reader: Reader, base: AuthRoleRevokePermissionRequest): AuthRoleRevokePermissionRequest {
  let role = base.role;
  let key = base.key;
  let rangeEnd = base.rangeEnd;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        role = reader.string();
        break;
      case 2:
        key = reader.bytes();
        break;
      case 3:
        rangeEnd = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return { role, key, rangeEnd };
}

export function encodeAuthRoleRevokePermissionRequest(message: AuthRoleRevokePermissionRequest): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleRevokePermissionRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleRevokePermissionRequest(writer: Writer, message: AuthRoleRevokePermissionRequest): void {
  if (message.role !== "") writer.string(1, message.role);
  if (message.key.length !== 0) writer.bytes(2, message.key);
  if (message.rangeEnd.length !== 0) writer.bytes(3, message.rangeEnd);
}

export interface AuthEnableResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_ENABLE_RESPONSE: AuthEnableResponse = {
  header: undefined,
};

export function newAuthEnableResponse(fields: Partial<AuthEnableResponse> = {}): AuthEnableResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthEnableResponse(bytes: Uint8Array): AuthEnableResponse {
  return readAuthEnableResponse(new Reader(bytes, "AuthEnableResponse"), AUTH_ENABLE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthEnableResponse(reader: Reader, base: AuthEnableResponse): AuthEnableResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthEnableResponse(message: AuthEnableResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthEnableResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthEnableResponse(writer: Writer, message: AuthEnableResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthDisableResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_DISABLE_RESPONSE: AuthDisableResponse = {
  header: undefined,
};

export function newAuthDisableResponse(fields: Partial<AuthDisableResponse> = {}): AuthDisableResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthDisableResponse(bytes: Uint8Array): AuthDisableResponse {
  return readAuthDisableResponse(new Reader(bytes, "AuthDisableResponse"), AUTH_DISABLE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthDisableResponse(reader: Reader, base: AuthDisableResponse): AuthDisableResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthDisableResponse(message: AuthDisableResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthDisableResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthDisableResponse(writer: Writer, message: AuthDisableResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthStatusResponse {
  readonly header: ResponseHeader | undefined;
  readonly enabled: boolean;
  readonly authRevision: number;
}

export const AUTH_STATUS_RESPONSE: AuthStatusResponse = {
  header: undefined,
  enabled: false,
  authRevision: 0,
};

export function newAuthStatusResponse(fields: Partial<AuthStatusResponse> = {}): AuthStatusResponse {
  return {
    header: fields.header,
    enabled: fields.enabled ?? false,
    authRevision: fields.authRevision ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthStatusResponse(bytes: Uint8Array): AuthStatusResponse {
  return readAuthStatusResponse(new Reader(bytes, "AuthStatusResponse"), AUTH_STATUS_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthStatusResponse(reader: Reader, base: AuthStatusResponse): AuthStatusResponse {
  let header = base.header;
  let enabled = base.enabled;
  let authRevision = base.authRevision;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        enabled = reader.bool();
        break;
      case 3:
        authRevision = reader.safeUint();
        break;
      default:
        reader.skip();
    }
  }
  return { header, enabled, authRevision };
}

export function encodeAuthStatusResponse(message: AuthStatusResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthStatusResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthStatusResponse(writer: Writer, message: AuthStatusResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.enabled) writer.bool(2, message.enabled);
  if (message.authRevision !== 0) writer.uint(3, message.authRevision);
}

export interface AuthenticateResponse {
  readonly header: ResponseHeader | undefined;
  readonly token: string;
}

export const AUTHENTICATE_RESPONSE: AuthenticateResponse = {
  header: undefined,
  token: "",
};

export function newAuthenticateResponse(fields: Partial<AuthenticateResponse> = {}): AuthenticateResponse {
  return {
    header: fields.header,
    token: fields.token ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthenticateResponse(bytes: Uint8Array): AuthenticateResponse {
  return readAuthenticateResponse(new Reader(bytes, "AuthenticateResponse"), AUTHENTICATE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthenticateResponse(reader: Reader, base: AuthenticateResponse): AuthenticateResponse {
  let header = base.header;
  let token = base.token;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        token = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { header, token };
}

export function encodeAuthenticateResponse(message: AuthenticateResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthenticateResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthenticateResponse(writer: Writer, message: AuthenticateResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.token !== "") writer.string(2, message.token);
}

export interface AuthUserAddResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_USER_ADD_RESPONSE: AuthUserAddResponse = {
  header: undefined,
};

export function newAuthUserAddResponse(fields: Partial<AuthUserAddResponse> = {}): AuthUserAddResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserAddResponse(bytes: Uint8Array): AuthUserAddResponse {
  return readAuthUserAddResponse(new Reader(bytes, "AuthUserAddResponse"), AUTH_USER_ADD_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserAddResponse(reader: Reader, base: AuthUserAddResponse): AuthUserAddResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthUserAddResponse(message: AuthUserAddResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserAddResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserAddResponse(writer: Writer, message: AuthUserAddResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthUserGetResponse {
  readonly header: ResponseHeader | undefined;
  readonly roles: readonly string[];
}

export const AUTH_USER_GET_RESPONSE: AuthUserGetResponse = {
  header: undefined,
  roles: [],
};

export function newAuthUserGetResponse(fields: Partial<AuthUserGetResponse> = {}): AuthUserGetResponse {
  return {
    header: fields.header,
    roles: fields.roles ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserGetResponse(bytes: Uint8Array): AuthUserGetResponse {
  return readAuthUserGetResponse(new Reader(bytes, "AuthUserGetResponse"), AUTH_USER_GET_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserGetResponse(reader: Reader, base: AuthUserGetResponse): AuthUserGetResponse {
  let header = base.header;
  const roles = base.roles.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        roles.push(reader.string());
        break;
      default:
        reader.skip();
    }
  }
  return { header, roles };
}

export function encodeAuthUserGetResponse(message: AuthUserGetResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserGetResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserGetResponse(writer: Writer, message: AuthUserGetResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.roles) writer.string(2, item);
}

export interface AuthUserDeleteResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_USER_DELETE_RESPONSE: AuthUserDeleteResponse = {
  header: undefined,
};

export function newAuthUserDeleteResponse(fields: Partial<AuthUserDeleteResponse> = {}): AuthUserDeleteResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserDeleteResponse(bytes: Uint8Array): AuthUserDeleteResponse {
  return readAuthUserDeleteResponse(new Reader(bytes, "AuthUserDeleteResponse"), AUTH_USER_DELETE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserDeleteResponse(reader: Reader, base: AuthUserDeleteResponse): AuthUserDeleteResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthUserDeleteResponse(message: AuthUserDeleteResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserDeleteResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserDeleteResponse(writer: Writer, message: AuthUserDeleteResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthUserChangePasswordResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_USER_CHANGE_PASSWORD_RESPONSE: AuthUserChangePasswordResponse = {
  header: undefined,
};

export function newAuthUserChangePasswordResponse(fields: Partial<AuthUserChangePasswordResponse> = {}): AuthUserChangePasswordResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserChangePasswordResponse(bytes: Uint8Array): AuthUserChangePasswordResponse {
  return readAuthUserChangePasswordResponse(new Reader(bytes, "AuthUserChangePasswordResponse"), AUTH_USER_CHANGE_PASSWORD_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserChangePasswordResponse(reader: Reader, base: AuthUserChangePasswordResponse): AuthUserChangePasswordResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthUserChangePasswordResponse(message: AuthUserChangePasswordResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserChangePasswordResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserChangePasswordResponse(writer: Writer, message: AuthUserChangePasswordResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthUserGrantRoleResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_USER_GRANT_ROLE_RESPONSE: AuthUserGrantRoleResponse = {
  header: undefined,
};

export function newAuthUserGrantRoleResponse(fields: Partial<AuthUserGrantRoleResponse> = {}): AuthUserGrantRoleResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserGrantRoleResponse(bytes: Uint8Array): AuthUserGrantRoleResponse {
  return readAuthUserGrantRoleResponse(new Reader(bytes, "AuthUserGrantRoleResponse"), AUTH_USER_GRANT_ROLE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserGrantRoleResponse(reader: Reader, base: AuthUserGrantRoleResponse): AuthUserGrantRoleResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthUserGrantRoleResponse(message: AuthUserGrantRoleResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserGrantRoleResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserGrantRoleResponse(writer: Writer, message: AuthUserGrantRoleResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthUserRevokeRoleResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_USER_REVOKE_ROLE_RESPONSE: AuthUserRevokeRoleResponse = {
  header: undefined,
};

export function newAuthUserRevokeRoleResponse(fields: Partial<AuthUserRevokeRoleResponse> = {}): AuthUserRevokeRoleResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserRevokeRoleResponse(bytes: Uint8Array): AuthUserRevokeRoleResponse {
  return readAuthUserRevokeRoleResponse(new Reader(bytes, "AuthUserRevokeRoleResponse"), AUTH_USER_REVOKE_ROLE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserRevokeRoleResponse(reader: Reader, base: AuthUserRevokeRoleResponse): AuthUserRevokeRoleResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthUserRevokeRoleResponse(message: AuthUserRevokeRoleResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserRevokeRoleResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserRevokeRoleResponse(writer: Writer, message: AuthUserRevokeRoleResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthRoleAddResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_ROLE_ADD_RESPONSE: AuthRoleAddResponse = {
  header: undefined,
};

export function newAuthRoleAddResponse(fields: Partial<AuthRoleAddResponse> = {}): AuthRoleAddResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleAddResponse(bytes: Uint8Array): AuthRoleAddResponse {
  return readAuthRoleAddResponse(new Reader(bytes, "AuthRoleAddResponse"), AUTH_ROLE_ADD_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleAddResponse(reader: Reader, base: AuthRoleAddResponse): AuthRoleAddResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthRoleAddResponse(message: AuthRoleAddResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleAddResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleAddResponse(writer: Writer, message: AuthRoleAddResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthRoleGetResponse {
  readonly header: ResponseHeader | undefined;
  readonly perm: readonly Permission[];
}

export const AUTH_ROLE_GET_RESPONSE: AuthRoleGetResponse = {
  header: undefined,
  perm: [],
};

export function newAuthRoleGetResponse(fields: Partial<AuthRoleGetResponse> = {}): AuthRoleGetResponse {
  return {
    header: fields.header,
    perm: fields.perm ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleGetResponse(bytes: Uint8Array): AuthRoleGetResponse {
  return readAuthRoleGetResponse(new Reader(bytes, "AuthRoleGetResponse"), AUTH_ROLE_GET_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleGetResponse(reader: Reader, base: AuthRoleGetResponse): AuthRoleGetResponse {
  let header = base.header;
  const perm = base.perm.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        perm.push(readPermission(reader.message("Permission"), PERMISSION));
        break;
      default:
        reader.skip();
    }
  }
  return { header, perm };
}

export function encodeAuthRoleGetResponse(message: AuthRoleGetResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleGetResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleGetResponse(writer: Writer, message: AuthRoleGetResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.perm) {
    const body = writer.begin(2);
    writePermission(writer, item);
    writer.end(body);
  }
}

export interface AuthRoleListResponse {
  readonly header: ResponseHeader | undefined;
  readonly roles: readonly string[];
}

export const AUTH_ROLE_LIST_RESPONSE: AuthRoleListResponse = {
  header: undefined,
  roles: [],
};

export function newAuthRoleListResponse(fields: Partial<AuthRoleListResponse> = {}): AuthRoleListResponse {
  return {
    header: fields.header,
    roles: fields.roles ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleListResponse(bytes: Uint8Array): AuthRoleListResponse {
  return readAuthRoleListResponse(new Reader(bytes, "AuthRoleListResponse"), AUTH_ROLE_LIST_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleListResponse(reader: Reader, base: AuthRoleListResponse): AuthRoleListResponse {
  let header = base.header;
  const roles = base.roles.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        roles.push(reader.string());
        break;
      default:
        reader.skip();
    }
  }
  return { header, roles };
}

export function encodeAuthRoleListResponse(message: AuthRoleListResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleListResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleListResponse(writer: Writer, message: AuthRoleListResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.roles) writer.string(2, item);
}

export interface AuthUserListResponse {
  readonly header: ResponseHeader | undefined;
  readonly users: readonly string[];
}

export const AUTH_USER_LIST_RESPONSE: AuthUserListResponse = {
  header: undefined,
  users: [],
};

export function newAuthUserListResponse(fields: Partial<AuthUserListResponse> = {}): AuthUserListResponse {
  return {
    header: fields.header,
    users: fields.users ?? [],
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthUserListResponse(bytes: Uint8Array): AuthUserListResponse {
  return readAuthUserListResponse(new Reader(bytes, "AuthUserListResponse"), AUTH_USER_LIST_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthUserListResponse(reader: Reader, base: AuthUserListResponse): AuthUserListResponse {
  let header = base.header;
  const users = base.users.slice();
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        users.push(reader.string());
        break;
      default:
        reader.skip();
    }
  }
  return { header, users };
}

export function encodeAuthUserListResponse(message: AuthUserListResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthUserListResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthUserListResponse(writer: Writer, message: AuthUserListResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  for (const item of message.users) writer.string(2, item);
}

export interface AuthRoleDeleteResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_ROLE_DELETE_RESPONSE: AuthRoleDeleteResponse = {
  header: undefined,
};

export function newAuthRoleDeleteResponse(fields: Partial<AuthRoleDeleteResponse> = {}): AuthRoleDeleteResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleDeleteResponse(bytes: Uint8Array): AuthRoleDeleteResponse {
  return readAuthRoleDeleteResponse(new Reader(bytes, "AuthRoleDeleteResponse"), AUTH_ROLE_DELETE_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleDeleteResponse(reader: Reader, base: AuthRoleDeleteResponse): AuthRoleDeleteResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthRoleDeleteResponse(message: AuthRoleDeleteResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleDeleteResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleDeleteResponse(writer: Writer, message: AuthRoleDeleteResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthRoleGrantPermissionResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_ROLE_GRANT_PERMISSION_RESPONSE: AuthRoleGrantPermissionResponse = {
  header: undefined,
};

export function newAuthRoleGrantPermissionResponse(fields: Partial<AuthRoleGrantPermissionResponse> = {}): AuthRoleGrantPermissionResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleGrantPermissionResponse(bytes: Uint8Array): AuthRoleGrantPermissionResponse {
  return readAuthRoleGrantPermissionResponse(new Reader(bytes, "AuthRoleGrantPermissionResponse"), AUTH_ROLE_GRANT_PERMISSION_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleGrantPermissionResponse(reader: Reader, base: AuthRoleGrantPermissionResponse): AuthRoleGrantPermissionResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthRoleGrantPermissionResponse(message: AuthRoleGrantPermissionResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleGrantPermissionResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleGrantPermissionResponse(writer: Writer, message: AuthRoleGrantPermissionResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export interface AuthRoleRevokePermissionResponse {
  readonly header: ResponseHeader | undefined;
}

export const AUTH_ROLE_REVOKE_PERMISSION_RESPONSE: AuthRoleRevokePermissionResponse = {
  header: undefined,
};

export function newAuthRoleRevokePermissionResponse(fields: Partial<AuthRoleRevokePermissionResponse> = {}): AuthRoleRevokePermissionResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeAuthRoleRevokePermissionResponse(bytes: Uint8Array): AuthRoleRevokePermissionResponse {
  return readAuthRoleRevokePermissionResponse(new Reader(bytes, "AuthRoleRevokePermissionResponse"), AUTH_ROLE_REVOKE_PERMISSION_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readAuthRoleRevokePermissionResponse(reader: Reader, base: AuthRoleRevokePermissionResponse): AuthRoleRevokePermissionResponse {
  let header = base.header;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      default:
        reader.skip();
    }
  }
  return { header };
}

export function encodeAuthRoleRevokePermissionResponse(message: AuthRoleRevokePermissionResponse): Uint8Array {
  const writer = emptyWriter();
  writeAuthRoleRevokePermissionResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeAuthRoleRevokePermissionResponse(writer: Writer, message: AuthRoleRevokePermissionResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export const KV: {
  readonly Range: RpcMethod<RangeRequest, RangeResponse, "unary">;
  readonly RangeStream: RpcMethod<RangeRequest, RangeStreamResponse, "server_stream">;
  readonly Put: RpcMethod<PutRequest, PutResponse, "unary">;
  readonly DeleteRange: RpcMethod<DeleteRangeRequest, DeleteRangeResponse, "unary">;
  readonly Txn: RpcMethod<TxnRequest, TxnResponse, "unary">;
  readonly Compact: RpcMethod<CompactionRequest, CompactionResponse, "unary">;
} = {
  Range: {
    path: "/etcdserverpb.KV/Range",
    type: "unary",
    requestName: "etcdserverpb.RangeRequest",
    responseName: "etcdserverpb.RangeResponse",
    isRepeatable: true,
    encodeRequest: encodeRangeRequest,
    decodeRequest: decodeRangeRequest,
    encodeResponse: encodeRangeResponse,
    decodeResponse: decodeRangeResponse,
  },
  RangeStream: {
    path: "/etcdserverpb.KV/RangeStream",
    type: "server_stream",
    requestName: "etcdserverpb.RangeRequest",
    responseName: "etcdserverpb.RangeStreamResponse",
    isRepeatable: true,
    encodeRequest: encodeRangeRequest,
    decodeRequest: decodeRangeRequest,
    encodeResponse: encodeRangeStreamResponse,
    decodeResponse: decodeRangeStreamResponse,
  },
  Put: {
    path: "/etcdserverpb.KV/Put",
    type: "unary",
    requestName: "etcdserverpb.PutRequest",
    responseName: "etcdserverpb.PutResponse",
    isRepeatable: false,
    encodeRequest: encodePutRequest,
    decodeRequest: decodePutRequest,
    encodeResponse: encodePutResponse,
    decodeResponse: decodePutResponse,
  },
  DeleteRange: {
    path: "/etcdserverpb.KV/DeleteRange",
    type: "unary",
    requestName: "etcdserverpb.DeleteRangeRequest",
    responseName: "etcdserverpb.DeleteRangeResponse",
    isRepeatable: false,
    encodeRequest: encodeDeleteRangeRequest,
    decodeRequest: decodeDeleteRangeRequest,
    encodeResponse: encodeDeleteRangeResponse,
    decodeResponse: decodeDeleteRangeResponse,
  },
  Txn: {
    path: "/etcdserverpb.KV/Txn",
    type: "unary",
    requestName: "etcdserverpb.TxnRequest",
    responseName: "etcdserverpb.TxnResponse",
    isRepeatable: false,
    encodeRequest: encodeTxnRequest,
    decodeRequest: decodeTxnRequest,
    encodeResponse: encodeTxnResponse,
    decodeResponse: decodeTxnResponse,
  },
  Compact: {
    path: "/etcdserverpb.KV/Compact",
    type: "unary",
    requestName: "etcdserverpb.CompactionRequest",
    responseName: "etcdserverpb.CompactionResponse",
    isRepeatable: false,
    encodeRequest: encodeCompactionRequest,
    decodeRequest: decodeCompactionRequest,
    encodeResponse: encodeCompactionResponse,
    decodeResponse: decodeCompactionResponse,
  },
};

export const Watch: {
  readonly Watch: RpcMethod<WatchRequest, WatchResponse, "bidi_stream">;
} = {
  Watch: {
    path: "/etcdserverpb.Watch/Watch",
    type: "bidi_stream",
    requestName: "etcdserverpb.WatchRequest",
    responseName: "etcdserverpb.WatchResponse",
    isRepeatable: true,
    encodeRequest: encodeWatchRequest,
    decodeRequest: decodeWatchRequest,
    encodeResponse: encodeWatchResponse,
    decodeResponse: decodeWatchResponse,
  },
};

export const Lease: {
  readonly LeaseGrant: RpcMethod<LeaseGrantRequest, LeaseGrantResponse, "unary">;
  readonly LeaseRevoke: RpcMethod<LeaseRevokeRequest, LeaseRevokeResponse, "unary">;
  readonly LeaseKeepAlive: RpcMethod<LeaseKeepAliveRequest, LeaseKeepAliveResponse, "bidi_stream">;
  readonly LeaseTimeToLive: RpcMethod<LeaseTimeToLiveRequest, LeaseTimeToLiveResponse, "unary">;
  readonly LeaseLeases: RpcMethod<LeaseLeasesRequest, LeaseLeasesResponse, "unary">;
} = {
  LeaseGrant: {
    path: "/etcdserverpb.Lease/LeaseGrant",
    type: "unary",
    requestName: "etcdserverpb.LeaseGrantRequest",
    responseName: "etcdserverpb.LeaseGrantResponse",
    isRepeatable: false,
    encodeRequest: encodeLeaseGrantRequest,
    decodeRequest: decodeLeaseGrantRequest,
    encodeResponse: encodeLeaseGrantResponse,
    decodeResponse: decodeLeaseGrantResponse,
  },
  LeaseRevoke: {
    path: "/etcdserverpb.Lease/LeaseRevoke",
    type: "unary",
    requestName: "etcdserverpb.LeaseRevokeRequest",
    responseName: "etcdserverpb.LeaseRevokeResponse",
    isRepeatable: false,
    encodeRequest: encodeLeaseRevokeRequest,
    decodeRequest: decodeLeaseRevokeRequest,
    encodeResponse: encodeLeaseRevokeResponse,
    decodeResponse: decodeLeaseRevokeResponse,
  },
  LeaseKeepAlive: {
    path: "/etcdserverpb.Lease/LeaseKeepAlive",
    type: "bidi_stream",
    requestName: "etcdserverpb.LeaseKeepAliveRequest",
    responseName: "etcdserverpb.LeaseKeepAliveResponse",
    isRepeatable: true,
    encodeRequest: encodeLeaseKeepAliveRequest,
    decodeRequest: decodeLeaseKeepAliveRequest,
    encodeResponse: encodeLeaseKeepAliveResponse,
    decodeResponse: decodeLeaseKeepAliveResponse,
  },
  LeaseTimeToLive: {
    path: "/etcdserverpb.Lease/LeaseTimeToLive",
    type: "unary",
    requestName: "etcdserverpb.LeaseTimeToLiveRequest",
    responseName: "etcdserverpb.LeaseTimeToLiveResponse",
    isRepeatable: true,
    encodeRequest: encodeLeaseTimeToLiveRequest,
    decodeRequest: decodeLeaseTimeToLiveRequest,
    encodeResponse: encodeLeaseTimeToLiveResponse,
    decodeResponse: decodeLeaseTimeToLiveResponse,
  },
  LeaseLeases: {
    path: "/etcdserverpb.Lease/LeaseLeases",
    type: "unary",
    requestName: "etcdserverpb.LeaseLeasesRequest",
    responseName: "etcdserverpb.LeaseLeasesResponse",
    isRepeatable: true,
    encodeRequest: encodeLeaseLeasesRequest,
    decodeRequest: decodeLeaseLeasesRequest,
    encodeResponse: encodeLeaseLeasesResponse,
    decodeResponse: decodeLeaseLeasesResponse,
  },
};

export const Cluster: {
  readonly MemberAdd: RpcMethod<MemberAddRequest, MemberAddResponse, "unary">;
  readonly MemberRemove: RpcMethod<MemberRemoveRequest, MemberRemoveResponse, "unary">;
  readonly MemberUpdate: RpcMethod<MemberUpdateRequest, MemberUpdateResponse, "unary">;
  readonly MemberList: RpcMethod<MemberListRequest, MemberListResponse, "unary">;
  readonly MemberPromote: RpcMethod<MemberPromoteRequest, MemberPromoteResponse, "unary">;
} = {
  MemberAdd: {
    path: "/etcdserverpb.Cluster/MemberAdd",
    type: "unary",
    requestName: "etcdserverpb.MemberAddRequest",
    responseName: "etcdserverpb.MemberAddResponse",
    isRepeatable: false,
    encodeRequest: encodeMemberAddRequest,
    decodeRequest: decodeMemberAddRequest,
    encodeResponse: encodeMemberAddResponse,
    decodeResponse: decodeMemberAddResponse,
  },
  MemberRemove: {
    path: "/etcdserverpb.Cluster/MemberRemove",
    type: "unary",
    requestName: "etcdserverpb.MemberRemoveRequest",
    responseName: "etcdserverpb.MemberRemoveResponse",
    isRepeatable: false,
    encodeRequest: encodeMemberRemoveRequest,
    decodeRequest: decodeMemberRemoveRequest,
    encodeResponse: encodeMemberRemoveResponse,
    decodeResponse: decodeMemberRemoveResponse,
  },
  MemberUpdate: {
    path: "/etcdserverpb.Cluster/MemberUpdate",
    type: "unary",
    requestName: "etcdserverpb.MemberUpdateRequest",
    responseName: "etcdserverpb.MemberUpdateResponse",
    isRepeatable: false,
    encodeRequest: encodeMemberUpdateRequest,
    decodeRequest: decodeMemberUpdateRequest,
    encodeResponse: encodeMemberUpdateResponse,
    decodeResponse: decodeMemberUpdateResponse,
  },
  MemberList: {
    path: "/etcdserverpb.Cluster/MemberList",
    type: "unary",
    requestName: "etcdserverpb.MemberListRequest",
    responseName: "etcdserverpb.MemberListResponse",
    isRepeatable: true,
    encodeRequest: encodeMemberListRequest,
    decodeRequest: decodeMemberListRequest,
    encodeResponse: encodeMemberListResponse,
    decodeResponse: decodeMemberListResponse,
  },
  MemberPromote: {
    path: "/etcdserverpb.Cluster/MemberPromote",
    type: "unary",
    requestName: "etcdserverpb.MemberPromoteRequest",
    responseName: "etcdserverpb.MemberPromoteResponse",
    isRepeatable: false,
    encodeRequest: encodeMemberPromoteRequest,
    decodeRequest: decodeMemberPromoteRequest,
    encodeResponse: encodeMemberPromoteResponse,
    decodeResponse: decodeMemberPromoteResponse,
  },
};

export const Maintenance: {
  readonly Alarm: RpcMethod<AlarmRequest, AlarmResponse, "unary">;
  readonly Status: RpcMethod<StatusRequest, StatusResponse, "unary">;
  readonly Defragment: RpcMethod<DefragmentRequest, DefragmentResponse, "unary">;
  readonly Hash: RpcMethod<HashRequest, HashResponse, "unary">;
  readonly HashKV: RpcMethod<HashKVRequest, HashKVResponse, "unary">;
  readonly Snapshot: RpcMethod<SnapshotRequest, SnapshotResponse, "server_stream">;
  readonly MoveLeader: RpcMethod<MoveLeaderRequest, MoveLeaderResponse, "unary">;
  readonly Downgrade: RpcMethod<DowngradeRequest, DowngradeResponse, "unary">;
} = {
  Alarm: {
    path: "/etcdserverpb.Maintenance/Alarm",
    type: "unary",
    requestName: "etcdserverpb.AlarmRequest",
    responseName: "etcdserverpb.AlarmResponse",
    isRepeatable: false,
    encodeRequest: encodeAlarmRequest,
    decodeRequest: decodeAlarmRequest,
    encodeResponse: encodeAlarmResponse,
    decodeResponse: decodeAlarmResponse,
  },
  Status: {
    path: "/etcdserverpb.Maintenance/Status",
    type: "unary",
    requestName: "etcdserverpb.StatusRequest",
    responseName: "etcdserverpb.StatusResponse",
    isRepeatable: true,
    encodeRequest: encodeStatusRequest,
    decodeRequest: decodeStatusRequest,
    encodeResponse: encodeStatusResponse,
    decodeResponse: decodeStatusResponse,
  },
  Defragment: {
    path: "/etcdserverpb.Maintenance/Defragment",
    type: "unary",
    requestName: "etcdserverpb.DefragmentRequest",
    responseName: "etcdserverpb.DefragmentResponse",
    isRepeatable: false,
    encodeRequest: encodeDefragmentRequest,
    decodeRequest: decodeDefragmentRequest,
    encodeResponse: encodeDefragmentResponse,
    decodeResponse: decodeDefragmentResponse,
  },
  Hash: {
    path: "/etcdserverpb.Maintenance/Hash",
    type: "unary",
    requestName: "etcdserverpb.HashRequest",
    responseName: "etcdserverpb.HashResponse",
    isRepeatable: true,
    encodeRequest: encodeHashRequest,
    decodeRequest: decodeHashRequest,
    encodeResponse: encodeHashResponse,
    decodeResponse: decodeHashResponse,
  },
  HashKV: {
    path: "/etcdserverpb.Maintenance/HashKV",
    type: "unary",
    requestName: "etcdserverpb.HashKVRequest",
    responseName: "etcdserverpb.HashKVResponse",
    isRepeatable: true,
    encodeRequest: encodeHashKVRequest,
    decodeRequest: decodeHashKVRequest,
    encodeResponse: encodeHashKVResponse,
    decodeResponse: decodeHashKVResponse,
  },
  Snapshot: {
    path: "/etcdserverpb.Maintenance/Snapshot",
    type: "server_stream",
    requestName: "etcdserverpb.SnapshotRequest",
    responseName: "etcdserverpb.SnapshotResponse",
    isRepeatable: true,
    encodeRequest: encodeSnapshotRequest,
    decodeRequest: decodeSnapshotRequest,
    encodeResponse: encodeSnapshotResponse,
    decodeResponse: decodeSnapshotResponse,
  },
  MoveLeader: {
    path: "/etcdserverpb.Maintenance/MoveLeader",
    type: "unary",
    requestName: "etcdserverpb.MoveLeaderRequest",
    responseName: "etcdserverpb.MoveLeaderResponse",
    isRepeatable: false,
    encodeRequest: encodeMoveLeaderRequest,
    decodeRequest: decodeMoveLeaderRequest,
    encodeResponse: encodeMoveLeaderResponse,
    decodeResponse: decodeMoveLeaderResponse,
  },
  Downgrade: {
    path: "/etcdserverpb.Maintenance/Downgrade",
    type: "unary",
    requestName: "etcdserverpb.DowngradeRequest",
    responseName: "etcdserverpb.DowngradeResponse",
    isRepeatable: false,
    encodeRequest: encodeDowngradeRequest,
    decodeRequest: decodeDowngradeRequest,
    encodeResponse: encodeDowngradeResponse,
    decodeResponse: decodeDowngradeResponse,
  },
};

export const Auth: {
  readonly AuthEnable: RpcMethod<AuthEnableRequest, AuthEnableResponse, "unary">;
  readonly AuthDisable: RpcMethod<AuthDisableRequest, AuthDisableResponse, "unary">;
  readonly AuthStatus: RpcMethod<AuthStatusRequest, AuthStatusResponse, "unary">;
  readonly Authenticate: RpcMethod<AuthenticateRequest, AuthenticateResponse, "unary">;
  readonly UserAdd: RpcMethod<AuthUserAddRequest, AuthUserAddResponse, "unary">;
  readonly UserGet: RpcMethod<AuthUserGetRequest, AuthUserGetResponse, "unary">;
  readonly UserList: RpcMethod<AuthUserListRequest, AuthUserListResponse, "unary">;
  readonly UserDelete: RpcMethod<AuthUserDeleteRequest, AuthUserDeleteResponse, "unary">;
  readonly UserChangePassword: RpcMethod<AuthUserChangePasswordRequest, AuthUserChangePasswordResponse, "unary">;
  readonly UserGrantRole: RpcMethod<AuthUserGrantRoleRequest, AuthUserGrantRoleResponse, "unary">;
  readonly UserRevokeRole: RpcMethod<AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse, "unary">;
  readonly RoleAdd: RpcMethod<AuthRoleAddRequest, AuthRoleAddResponse, "unary">;
  readonly RoleGet: RpcMethod<AuthRoleGetRequest, AuthRoleGetResponse, "unary">;
  readonly RoleList: RpcMethod<AuthRoleListRequest, AuthRoleListResponse, "unary">;
  readonly RoleDelete: RpcMethod<AuthRoleDeleteRequest, AuthRoleDeleteResponse, "unary">;
  readonly RoleGrantPermission: RpcMethod<AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse, "unary">;
  readonly RoleRevokePermission: RpcMethod<AuthRoleRevokePermissionRequest, AuthRoleRevokePermissionResponse, "unary">;
} = {
  AuthEnable: {
    path: "/etcdserverpb.Auth/AuthEnable",
    type: "unary",
    requestName: "etcdserverpb.AuthEnableRequest",
    responseName: "etcdserverpb.AuthEnableResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthEnableRequest,
    decodeRequest: decodeAuthEnableRequest,
    encodeResponse: encodeAuthEnableResponse,
    decodeResponse: decodeAuthEnableResponse,
  },
  AuthDisable: {
    path: "/etcdserverpb.Auth/AuthDisable",
    type: "unary",
    requestName: "etcdserverpb.AuthDisableRequest",
    responseName: "etcdserverpb.AuthDisableResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthDisableRequest,
    decodeRequest: decodeAuthDisableRequest,
    encodeResponse: encodeAuthDisableResponse,
    decodeResponse: decodeAuthDisableResponse,
  },
  AuthStatus: {
    path: "/etcdserverpb.Auth/AuthStatus",
    type: "unary",
    requestName: "etcdserverpb.AuthStatusRequest",
    responseName: "etcdserverpb.AuthStatusResponse",
    isRepeatable: true,
    encodeRequest: encodeAuthStatusRequest,
    decodeRequest: decodeAuthStatusRequest,
    encodeResponse: encodeAuthStatusResponse,
    decodeResponse: decodeAuthStatusResponse,
  },
  Authenticate: {
    path: "/etcdserverpb.Auth/Authenticate",
    type: "unary",
    requestName: "etcdserverpb.AuthenticateRequest",
    responseName: "etcdserverpb.AuthenticateResponse",
    isRepeatable: true,
    encodeRequest: encodeAuthenticateRequest,
    decodeRequest: decodeAuthenticateRequest,
    encodeResponse: encodeAuthenticateResponse,
    decodeResponse: decodeAuthenticateResponse,
  },
  UserAdd: {
    path: "/etcdserverpb.Auth/UserAdd",
    type: "unary",
    requestName: "etcdserverpb.AuthUserAddRequest",
    responseName: "etcdserverpb.AuthUserAddResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthUserAddRequest,
    decodeRequest: decodeAuthUserAddRequest,
    encodeResponse: encodeAuthUserAddResponse,
    decodeResponse: decodeAuthUserAddResponse,
  },
  UserGet: {
    path: "/etcdserverpb.Auth/UserGet",
    type: "unary",
    requestName: "etcdserverpb.AuthUserGetRequest",
    responseName: "etcdserverpb.AuthUserGetResponse",
    isRepeatable: true,
    encodeRequest: encodeAuthUserGetRequest,
    decodeRequest: decodeAuthUserGetRequest,
    encodeResponse: encodeAuthUserGetResponse,
    decodeResponse: decodeAuthUserGetResponse,
  },
  UserList: {
    path: "/etcdserverpb.Auth/UserList",
    type: "unary",
    requestName: "etcdserverpb.AuthUserListRequest",
    responseName: "etcdserverpb.AuthUserListResponse",
    isRepeatable: true,
    encodeRequest: encodeAuthUserListRequest,
    decodeRequest: decodeAuthUserListRequest,
    encodeResponse: encodeAuthUserListResponse,
    decodeResponse: decodeAuthUserListResponse,
  },
  UserDelete: {
    path: "/etcdserverpb.Auth/UserDelete",
    type: "unary",
    requestName: "etcdserverpb.AuthUserDeleteRequest",
    responseName: "etcdserverpb.AuthUserDeleteResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthUserDeleteRequest,
    decodeRequest: decodeAuthUserDeleteRequest,
    encodeResponse: encodeAuthUserDeleteResponse,
    decodeResponse: decodeAuthUserDeleteResponse,
  },
  UserChangePassword: {
    path: "/etcdserverpb.Auth/UserChangePassword",
    type: "unary",
    requestName: "etcdserverpb.AuthUserChangePasswordRequest",
    responseName: "etcdserverpb.AuthUserChangePasswordResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthUserChangePasswordRequest,
    decodeRequest: decodeAuthUserChangePasswordRequest,
    encodeResponse: encodeAuthUserChangePasswordResponse,
    decodeResponse: decodeAuthUserChangePasswordResponse,
  },
  UserGrantRole: {
    path: "/etcdserverpb.Auth/UserGrantRole",
    type: "unary",
    requestName: "etcdserverpb.AuthUserGrantRoleRequest",
    responseName: "etcdserverpb.AuthUserGrantRoleResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthUserGrantRoleRequest,
    decodeRequest: decodeAuthUserGrantRoleRequest,
    encodeResponse: encodeAuthUserGrantRoleResponse,
    decodeResponse: decodeAuthUserGrantRoleResponse,
  },
  UserRevokeRole: {
    path: "/etcdserverpb.Auth/UserRevokeRole",
    type: "unary",
    requestName: "etcdserverpb.AuthUserRevokeRoleRequest",
    responseName: "etcdserverpb.AuthUserRevokeRoleResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthUserRevokeRoleRequest,
    decodeRequest: decodeAuthUserRevokeRoleRequest,
    encodeResponse: encodeAuthUserRevokeRoleResponse,
    decodeResponse: decodeAuthUserRevokeRoleResponse,
  },
  RoleAdd: {
    path: "/etcdserverpb.Auth/RoleAdd",
    type: "unary",
    requestName: "etcdserverpb.AuthRoleAddRequest",
    responseName: "etcdserverpb.AuthRoleAddResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthRoleAddRequest,
    decodeRequest: decodeAuthRoleAddRequest,
    encodeResponse: encodeAuthRoleAddResponse,
    decodeResponse: decodeAuthRoleAddResponse,
  },
  RoleGet: {
    path: "/etcdserverpb.Auth/RoleGet",
    type: "unary",
    requestName: "etcdserverpb.AuthRoleGetRequest",
    responseName: "etcdserverpb.AuthRoleGetResponse",
    isRepeatable: true,
    encodeRequest: encodeAuthRoleGetRequest,
    decodeRequest: decodeAuthRoleGetRequest,
    encodeResponse: encodeAuthRoleGetResponse,
    decodeResponse: decodeAuthRoleGetResponse,
  },
  RoleList: {
    path: "/etcdserverpb.Auth/RoleList",
    type: "unary",
    requestName: "etcdserverpb.AuthRoleListRequest",
    responseName: "etcdserverpb.AuthRoleListResponse",
    isRepeatable: true,
    encodeRequest: encodeAuthRoleListRequest,
    decodeRequest: decodeAuthRoleListRequest,
    encodeResponse: encodeAuthRoleListResponse,
    decodeResponse: decodeAuthRoleListResponse,
  },
  RoleDelete: {
    path: "/etcdserverpb.Auth/RoleDelete",
    type: "unary",
    requestName: "etcdserverpb.AuthRoleDeleteRequest",
    responseName: "etcdserverpb.AuthRoleDeleteResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthRoleDeleteRequest,
    decodeRequest: decodeAuthRoleDeleteRequest,
    encodeResponse: encodeAuthRoleDeleteResponse,
    decodeResponse: decodeAuthRoleDeleteResponse,
  },
  RoleGrantPermission: {
    path: "/etcdserverpb.Auth/RoleGrantPermission",
    type: "unary",
    requestName: "etcdserverpb.AuthRoleGrantPermissionRequest",
    responseName: "etcdserverpb.AuthRoleGrantPermissionResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthRoleGrantPermissionRequest,
    decodeRequest: decodeAuthRoleGrantPermissionRequest,
    encodeResponse: encodeAuthRoleGrantPermissionResponse,
    decodeResponse: decodeAuthRoleGrantPermissionResponse,
  },
  RoleRevokePermission: {
    path: "/etcdserverpb.Auth/RoleRevokePermission",
    type: "unary",
    requestName: "etcdserverpb.AuthRoleRevokePermissionRequest",
    responseName: "etcdserverpb.AuthRoleRevokePermissionResponse",
    isRepeatable: false,
    encodeRequest: encodeAuthRoleRevokePermissionRequest,
    decodeRequest: decodeAuthRoleRevokePermissionRequest,
    encodeResponse: encodeAuthRoleRevokePermissionResponse,
    decodeResponse: decodeAuthRoleRevokePermissionResponse,
  },
};

/** Messages of `lock.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import type { RpcMethod } from "../rpc-method.ts";
import { Slab } from "../slab.ts";
import { EMPTY_BYTES, emptyWriter, Reader, type Writer } from "../wire.ts";
import {
  readResponseHeader,
  RESPONSE_HEADER,
  type ResponseHeader,
  writeResponseHeader,
} from "./rpc.ts";

// Each file has its own slab, because its messages have similar lifetimes.
const slab = new Slab();

export interface LockRequest {
  readonly name: Uint8Array;
  readonly lease: bigint;
}

export const LOCK_REQUEST: LockRequest = {
  name: EMPTY_BYTES,
  lease: 0n,
};

export function newLockRequest(fields: Partial<LockRequest> = {}): LockRequest {
  return {
    name: fields.name ?? EMPTY_BYTES,
    lease: fields.lease ?? 0n,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLockRequest(bytes: Uint8Array): LockRequest {
  return readLockRequest(new Reader(bytes, "LockRequest"), LOCK_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLockRequest(reader: Reader, base: LockRequest): LockRequest {
  let name = base.name;
  let lease = base.lease;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.bytes();
        break;
      case 2:
        lease = reader.int64();
        break;
      default:
        reader.skip();
    }
  }
  return { name, lease };
}

export function encodeLockRequest(message: LockRequest): Uint8Array {
  const writer = emptyWriter();
  writeLockRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeLockRequest(writer: Writer, message: LockRequest): void {
  if (message.name.length !== 0) writer.bytes(1, message.name);
  if (message.lease !== 0n) writer.uint64(2, message.lease);
}

export interface LockResponse {
  readonly header: ResponseHeader | undefined;
  readonly key: Uint8Array;
}

export const LOCK_RESPONSE: LockResponse = {
  header: undefined,
  key: EMPTY_BYTES,
};

export function newLockResponse(fields: Partial<LockResponse> = {}): LockResponse {
  return {
    header: fields.header,
    key: fields.key ?? EMPTY_BYTES,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLockResponse(bytes: Uint8Array): LockResponse {
  return readLockResponse(new Reader(bytes, "LockResponse"), LOCK_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLockResponse(reader: Reader, base: LockResponse): LockResponse {
  let header = base.header;
  let key = base.key;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        header = readResponseHeader(reader.message("ResponseHeader"), header ?? RESPONSE_HEADER);
        break;
      case 2:
        key = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return { header, key };
}

export function encodeLockResponse(message: LockResponse): Uint8Array {
  const writer = emptyWriter();
  writeLockResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeLockResponse(writer: Writer, message: LockResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
  if (message.key.length !== 0) writer.bytes(2, message.key);
}

export interface UnlockRequest {
  readonly key: Uint8Array;
}

export const UNLOCK_REQUEST: UnlockRequest = {
  key: EMPTY_BYTES,
};

export function newUnlockRequest(fields: Partial<UnlockRequest> = {}): UnlockRequest {
  return {
    key: fields.key ?? EMPTY_BYTES,
  };
}

/** @throws RefusedError malformed_message */
export function decodeUnlockRequest(bytes: Uint8Array): UnlockRequest {
  return readUnlockRequest(new Reader(bytes, "UnlockRequest"), UNLOCK_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readUnlockRequest(reader: Reader, base: UnlockRequest): UnlockRequest {
  let key = base.key;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        key = reader.bytes();
        break;
      default:
        reader.skip();
    }
  }
  return { key };
}

export function encodeUnlockRequest(message: UnlockRequest): Uint8Array {
  const writer = emptyWriter();
  writeUnlockRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeUnlockRequest(writer: Writer, message: UnlockRequest): void {
  if (message.key.length !== 0) writer.bytes(1, message.key);
}

export interface UnlockResponse {
  readonly header: ResponseHeader | undefined;
}

export const UNLOCK_RESPONSE: UnlockResponse = {
  header: undefined,
};

export function newUnlockResponse(fields: Partial<UnlockResponse> = {}): UnlockResponse {
  return {
    header: fields.header,
  };
}

/** @throws RefusedError malformed_message */
export function decodeUnlockResponse(bytes: Uint8Array): UnlockResponse {
  return readUnlockResponse(new Reader(bytes, "UnlockResponse"), UNLOCK_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readUnlockResponse(reader: Reader, base: UnlockResponse): UnlockResponse {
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

export function encodeUnlockResponse(message: UnlockResponse): Uint8Array {
  const writer = emptyWriter();
  writeUnlockResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeUnlockResponse(writer: Writer, message: UnlockResponse): void {
  if (message.header !== undefined) {
    const body = writer.begin(1);
    writeResponseHeader(writer, message.header);
    writer.end(body);
  }
}

export const Lock: {
  readonly Lock: RpcMethod<LockRequest, LockResponse, "unary">;
  readonly Unlock: RpcMethod<UnlockRequest, UnlockResponse, "unary">;
} = {
  Lock: {
    path: "/v3lockpb.Lock/Lock",
    type: "unary",
    requestName: "v3lockpb.LockRequest",
    responseName: "v3lockpb.LockResponse",
    isRepeatable: false,
    encodeRequest: encodeLockRequest,
    decodeRequest: decodeLockRequest,
    encodeResponse: encodeLockResponse,
    decodeResponse: decodeLockResponse,
  },
  Unlock: {
    path: "/v3lockpb.Lock/Unlock",
    type: "unary",
    requestName: "v3lockpb.UnlockRequest",
    responseName: "v3lockpb.UnlockResponse",
    isRepeatable: false,
    encodeRequest: encodeUnlockRequest,
    decodeRequest: decodeUnlockRequest,
    encodeResponse: encodeUnlockResponse,
    decodeResponse: decodeUnlockResponse,
  },
};

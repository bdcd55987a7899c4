/** Messages of `lease.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import { Slab } from "../slab.ts";
import { emptyWriter, Reader, type Writer } from "../wire.ts";
import {
  LEASE_TIME_TO_LIVE_REQUEST,
  LEASE_TIME_TO_LIVE_RESPONSE,
  type LeaseTimeToLiveRequest,
  type LeaseTimeToLiveResponse,
  readLeaseTimeToLiveRequest,
  readLeaseTimeToLiveResponse,
  writeLeaseTimeToLiveRequest,
  writeLeaseTimeToLiveResponse,
} from "./rpc.ts";

// Each file has its own slab, because its messages have similar lifetimes.
const slab = new Slab();

export interface Lease {
  readonly id: bigint;
  readonly ttl: number;
  readonly remainingTtl: number;
}

export const LEASE: Lease = {
  id: 0n,
  ttl: 0,
  remainingTtl: 0,
};

export function newLease(fields: Partial<Lease> = {}): Lease {
  return {
    id: fields.id ?? 0n,
    ttl: fields.ttl ?? 0,
    remainingTtl: fields.remainingTtl ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLease(bytes: Uint8Array): Lease {
  return readLease(new Reader(bytes, "Lease"), LEASE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLease(reader: Reader, base: Lease): Lease {
  let id = base.id;
  let ttl = base.ttl;
  let remainingTtl = base.remainingTtl;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.int64();
        break;
      case 2:
        ttl = reader.safeInt();
        break;
      case 3:
        remainingTtl = reader.safeInt();
        break;
      default:
        reader.skip();
    }
  }
  return { id, ttl, remainingTtl };
}

export function encodeLease(message: Lease): Uint8Array {
  const writer = emptyWriter();
  writeLease(writer, message);
  return slab.copy(writer.view());
}

export function writeLease(writer: Writer, message: Lease): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
  if (message.ttl !== 0) writer.int(2, message.ttl);
  if (message.remainingTtl !== 0) writer.int(3, message.remainingTtl);
}

export interface LeaseInternalRequest {
  readonly leaseTimeToLiveRequest: LeaseTimeToLiveRequest | undefined;
}

export const LEASE_INTERNAL_REQUEST: LeaseInternalRequest = {
  leaseTimeToLiveRequest: undefined,
};

export function newLeaseInternalRequest(fields: Partial<LeaseInternalRequest> = {}): LeaseInternalRequest {
  return {
    leaseTimeToLiveRequest: fields.leaseTimeToLiveRequest,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseInternalRequest(bytes: Uint8Array): LeaseInternalRequest {
  return readLeaseInternalRequest(new Reader(bytes, "LeaseInternalRequest"), LEASE_INTERNAL_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseInternalRequest(reader: Reader, base: LeaseInternalRequest): LeaseInternalRequest {
  let leaseTimeToLiveRequest = base.leaseTimeToLiveRequest;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        leaseTimeToLiveRequest = readLeaseTimeToLiveRequest(reader.message("LeaseTimeToLiveRequest"), leaseTimeToLiveRequest ?? LEASE_TIME_TO_LIVE_REQUEST);
        break;
      default:
        reader.skip();
    }
  }
  return { leaseTimeToLiveRequest };
}

export function encodeLeaseInternalRequest(message: LeaseInternalRequest): Uint8Array {
  const writer = emptyWriter();
  writeLeaseInternalRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseInternalRequest(writer: Writer, message: LeaseInternalRequest): void {
  if (message.leaseTimeToLiveRequest !== undefined) {
    const body = writer.begin(1);
    writeLeaseTimeToLiveRequest(writer, message.leaseTimeToLiveRequest);
    writer.end(body);
  }
}

export interface LeaseInternalResponse {
  readonly leaseTimeToLiveResponse: LeaseTimeToLiveResponse | undefined;
}

export const LEASE_INTERNAL_RESPONSE: LeaseInternalResponse = {
  leaseTimeToLiveResponse: undefined,
};

export function newLeaseInternalResponse(fields: Partial<LeaseInternalResponse> = {}): LeaseInternalResponse {
  return {
    leaseTimeToLiveResponse: fields.leaseTimeToLiveResponse,
  };
}

/** @throws RefusedError malformed_message */
export function decodeLeaseInternalResponse(bytes: Uint8Array): LeaseInternalResponse {
  return readLeaseInternalResponse(new Reader(bytes, "LeaseInternalResponse"), LEASE_INTERNAL_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readLeaseInternalResponse(reader: Reader, base: LeaseInternalResponse): LeaseInternalResponse {
  let leaseTimeToLiveResponse = base.leaseTimeToLiveResponse;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        leaseTimeToLiveResponse = readLeaseTimeToLiveResponse(reader.message("LeaseTimeToLiveResponse"), leaseTimeToLiveResponse ?? LEASE_TIME_TO_LIVE_RESPONSE);
        break;
      default:
        reader.skip();
    }
  }
  return { leaseTimeToLiveResponse };
}

export function encodeLeaseInternalResponse(message: LeaseInternalResponse): Uint8Array {
  const writer = emptyWriter();
  writeLeaseInternalResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeLeaseInternalResponse(writer: Writer, message: LeaseInternalResponse): void {
  if (message.leaseTimeToLiveResponse !== undefined) {
    const body = writer.begin(1);
    writeLeaseTimeToLiveResponse(writer, message.leaseTimeToLiveResponse);
    writer.end(body);
  }
}

/** Messages of `health.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import type { RpcMethod } from "../rpc-method.ts";
import { Slab } from "../slab.ts";
import { emptyWriter, Reader, type Writer } from "../wire.ts";

// Each file has its own slab, because its messages have similar lifetimes.
const slab = new Slab();

export interface HealthCheckRequest {
  readonly service: string;
}

export const HEALTH_CHECK_REQUEST: HealthCheckRequest = {
  service: "",
};

export function newHealthCheckRequest(fields: Partial<HealthCheckRequest> = {}): HealthCheckRequest {
  return {
    service: fields.service ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeHealthCheckRequest(bytes: Uint8Array): HealthCheckRequest {
  return readHealthCheckRequest(new Reader(bytes, "HealthCheckRequest"), HEALTH_CHECK_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readHealthCheckRequest(reader: Reader, base: HealthCheckRequest): HealthCheckRequest {
  let service = base.service;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        service = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { service };
}

export function encodeHealthCheckRequest(message: HealthCheckRequest): Uint8Array {
  const writer = emptyWriter();
  writeHealthCheckRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeHealthCheckRequest(writer: Writer, message: HealthCheckRequest): void {
  if (message.service !== "") writer.string(1, message.service);
}

export const ServingStatus = {
  unknown: 0,
  serving: 1,
  notServing: 2,
  serviceUnknown: 3,
} as const;
/** A value of ServingStatus, or an unknown value from a later version. */
export type ServingStatus = number;

export interface HealthCheckResponse {
  readonly status: ServingStatus;
}

export const HEALTH_CHECK_RESPONSE: HealthCheckResponse = {
  status: 0,
};

export function newHealthCheckResponse(fields: Partial<HealthCheckResponse> = {}): HealthCheckResponse {
  return {
    status: fields.status ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeHealthCheckResponse(bytes: Uint8Array): HealthCheckResponse {
  return readHealthCheckResponse(new Reader(bytes, "HealthCheckResponse"), HEALTH_CHECK_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readHealthCheckResponse(reader: Reader, base: HealthCheckResponse): HealthCheckResponse {
  let status = base.status;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        status = reader.int32();
        break;
      default:
        reader.skip();
    }
  }
  return { status };
}

export function encodeHealthCheckResponse(message: HealthCheckResponse): Uint8Array {
  const writer = emptyWriter();
  writeHealthCheckResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeHealthCheckResponse(writer: Writer, message: HealthCheckResponse): void {
  if (message.status !== 0) writer.int(1, message.status);
}

export const Health: {
  readonly Check: RpcMethod<HealthCheckRequest, HealthCheckResponse, "unary">;
  readonly Watch: RpcMethod<HealthCheckRequest, HealthCheckResponse, "server_stream">;
} = {
  Check: {
    path: "/grpc.health.v1.Health/Check",
    type: "unary",
    requestName: "grpc.health.v1.HealthCheckRequest",
    responseName: "grpc.health.v1.HealthCheckResponse",
    isRepeatable: true,
    encodeRequest: encodeHealthCheckRequest,
    decodeRequest: decodeHealthCheckRequest,
    encodeResponse: encodeHealthCheckResponse,
    decodeResponse: decodeHealthCheckResponse,
  },
  Watch: {
    path: "/grpc.health.v1.Health/Watch",
    type: "server_stream",
    requestName: "grpc.health.v1.HealthCheckRequest",
    responseName: "grpc.health.v1.HealthCheckResponse",
    isRepeatable: true,
    encodeRequest: encodeHealthCheckRequest,
    decodeRequest: decodeHealthCheckRequest,
    encodeResponse: encodeHealthCheckResponse,
    decodeResponse: decodeHealthCheckResponse,
  },
};

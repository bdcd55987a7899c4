/** Builders for raw HTTP/2 frames. */
import { HpackEncoder } from "#etcd-api/server/http2/hpack-encoder.ts";
import { FrameFlag, FrameType, Http2ErrorCode, PREFACE } from "#etcd-api/server/http2/http2.ts";
import { ECHO } from "./echo.ts";

/** @param payload In hexadecimal, spaces allowed, or bytes. */
export function frame(
  type: number,
  flags = 0,
  streamId = 0,
  payload: string | Uint8Array = "",
): Buffer<ArrayBuffer> {
  const bytes = typeof payload === "string" ? Buffer.from(payload.replaceAll(" ", ""), "hex") : payload;
  const head = Buffer.alloc(9);
  head.writeUIntBE(bytes.length, 0, 3);
  head.writeUInt8(type, 3);
  head.writeUInt8(flags, 4);
  head.writeUInt32BE(streamId, 5);
  return Buffer.concat([head, bytes]);
}

export const uint32 = (value: number): Buffer => {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
};

export const windowUpdate = (streamId: number, bytes: number): Buffer =>
  frame(FrameType.windowUpdate, 0, streamId, uint32(bytes));
export const rstStream = (streamId: number, code = Http2ErrorCode.cancel): Buffer =>
  frame(FrameType.rstStream, 0, streamId, uint32(code));
export const data = (streamId: number, payload: Uint8Array, isLast = true): Buffer =>
  frame(FrameType.data, isLast ? FrameFlag.endStream : 0, streamId, payload);

/** @param values Pairs of identifier and value. */
export function settings(...values: readonly (readonly [number, number])[]): Buffer {
  const payload = values.flatMap(([setting, value]) => [Buffer.from([0, setting]), uint32(value)]);
  return frame(FrameType.settings, 0, 0, Buffer.concat(payload));
}

/** The preface and SETTINGS with which every client begins. */
export const HELLO = Buffer.concat([Buffer.from(PREFACE), settings()]);

/** A header block that neither uses nor changes the dynamic table. */
export function block(headers: readonly string[]): Buffer {
  const encoder = new HpackEncoder();
  encoder.limitTable(0);
  encoder.encode([]);
  return Buffer.from(encoder.encode(headers));
}

export const grpcHeaders = (method: string, ...more: readonly string[]): string[] => {
  const pseudo = [":method", "POST", ":scheme", "http", ":path", `${ECHO}/${method}`, ":authority", "test"];
  return [...pseudo, "content-type", "application/grpc", "te", "trailers", ...more];
};

/** @param isLast No body follows. */
export const headers = (streamId: number, list: readonly string[], isLast = false): Buffer =>
  frame(FrameType.headers, FrameFlag.endHeaders | (isLast ? FrameFlag.endStream : 0), streamId, block(list));

/** Adds gRPC's message prefix. */
export function message(payload: Uint8Array, flag = 0): Buffer {
  return Buffer.concat([Buffer.from([flag]), uint32(payload.length), payload]);
}

/** A whole call with one short message. */
export const call = (streamId: number, method: string, payload: Uint8Array = Buffer.alloc(0)): Buffer =>
  Buffer.concat([headers(streamId, grpcHeaders(method)), data(streamId, message(payload))]);

/** The headers of a request that is not gRPC. */
export function httpHeaders(method: string, path: string, ...more: readonly string[]): string[] {
  return [":method", method, ":scheme", "http", ":path", path, ":authority", "localhost", ...more];
}

/**
 * The differences between grpc-gateway 1, which etcd uses up to 3.5, and grpc-gateway 2. Source: grpc-gateway
 * `runtime/errors.go`, `runtime/handler.go`.
 */

import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { http } from "#lib/node-http.ts";
import { type ApiResponse, jsonResponse, plainError } from "#node/api/http/response.ts";
import { grpcCodeToHttpStatus } from "./http-status.ts";

export interface GatewayDialect {
  readonly formatError: (error: RpcError) => string;
  readonly toErrorResponse: (error: RpcError) => ApiResponse;
  /** The last chunk of a failed stream. */
  readonly formatErrorChunk: (error: RpcError) => string;
  readonly notFound: ApiResponse;
  readonly wrongMethod: ApiResponse;
  readonly ignoresUnknownEnums: boolean;
  /** Whether base64 may also lack its padding, or use the URL-safe alphabet. */
  readonly detectsBase64Variant: boolean;
}

/**
 * Returns the dialect of an etcd release.
 * @param serverVersion The release that the node presents, for example `3.6.14`.
 */
export const getGatewayDialect = (serverVersion: string): GatewayDialect =>
  isVersionAtLeast(serverVersion, "3.6") ? V2 : V1;

/** The status of a cancelled call in grpc-gateway 2. */
const CLIENT_CLOSED_REQUEST = 499;

const V1: GatewayDialect = {
  formatError: formatErrorJson,
  toErrorResponse: (error) => jsonResponse(grpcCodeToHttpStatus(error.code), formatErrorJson(error)),
  formatErrorChunk,
  notFound: plainError(404, "Not Found"),
  wrongMethod: plainError(405, "Method Not Allowed"),
  ignoresUnknownEnums: false,
  detectsBase64Variant: false,
};

const V2: GatewayDialect = {
  formatError: formatStatusJson,
  toErrorResponse: toStatusResponse,
  formatErrorChunk: (error) => `{"error":${formatStatusJson(error)}}\n`,
  notFound: toStatusResponse(new RpcError(Code.notFound, "Not Found")),
  wrongMethod: toStatusResponse(new RpcError(Code.unimplemented, "Method Not Allowed")),
  ignoresUnknownEnums: true,
  detectsBase64Variant: true,
};

/** The response body of a failed unary call. */
function formatErrorJson({ code, message }: RpcError): string {
  const text = toGoJsonString(message);
  return message === "" ? `{"code":${code}}` : `{"error":${text},"code":${code},"message":${text}}`;
}

/** The last chunk of a failed stream. It has no trailing newline. */
function formatErrorChunk({ code, message }: RpcError): string {
  const status = grpcCodeToHttpStatus(code);
  const text = message === "" ? "" : `"message":${toGoJsonString(message)},`;
  return `{"error":{"grpc_code":${code},"http_code":${status},${text}"http_status":"${http.STATUS_CODES[status]}"}}`;
}

function formatStatusJson({ code, message }: RpcError): string {
  return message === "" ? `{"code":${code}}` : `{"code":${code},"message":${toGoJsonString(message)}}`;
}

function toStatusResponse(error: RpcError): ApiResponse {
  const status = error.code === Code.canceled ? CLIENT_CLOSED_REQUEST : grpcCodeToHttpStatus(error.code);
  const response = jsonResponse(status, formatStatusJson(error));
  if (error.code !== Code.unauthenticated) return response;
  return { ...response, headers: [...response.headers, "Www-Authenticate", error.message] };
}

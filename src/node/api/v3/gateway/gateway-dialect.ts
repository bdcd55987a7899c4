/** The differences between grpc-gateway 1, which etcd uses up to 3.5, and grpc-gateway 2. */
import { goString } from "#lib/go/json.ts";
import { type ApiResponse, jsonResponse, plainError } from "#node/api/http/response.ts";
import { isAtLeast } from "#wire/proto/etcd-version.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { httpStatusOf } from "./http-status.ts";
import { errorChunk, errorJson } from "./message-json.ts";

export interface GatewayDialect {
  readonly errorJson: (error: RpcError) => string;
  readonly errorResponse: (error: RpcError) => ApiResponse;
  /** The last chunk of a failed stream. */
  readonly errorChunk: (error: RpcError) => string;
  readonly notFound: ApiResponse;
  readonly wrongMethod: ApiResponse;
  readonly ignoresUnknownEnums: boolean;
}

/**
 * Returns the dialect of an etcd release.
 * @param serverVersion The release that the node presents, for example `3.6.14`.
 */
export const gatewayDialect = (serverVersion: string): GatewayDialect =>
  isAtLeast(serverVersion, "3.6") ? V2 : V1;

/** The status of a cancelled call in grpc-gateway 2. */
const CLIENT_CLOSED_REQUEST = 499;

const V1: GatewayDialect = {
  errorJson,
  errorResponse: (error) => jsonResponse(httpStatusOf(error.code), errorJson(error)),
  errorChunk,
  notFound: plainError(404, "Not Found"),
  wrongMethod: plainError(405, "Method Not Allowed"),
  ignoresUnknownEnums: false,
};

const V2: GatewayDialect = {
  errorJson: statusJson,
  errorResponse: statusResponse,
  errorChunk: (error) => `{"error":${statusJson(error)}}\n`,
  notFound: statusResponse(new RpcError(Code.notFound, "Not Found")),
  wrongMethod: statusResponse(new RpcError(Code.unimplemented, "Method Not Allowed")),
  ignoresUnknownEnums: true,
};

function statusJson({ code, message }: RpcError): string {
  return message === "" ? `{"code":${code}}` : `{"code":${code},"message":${goString(message)}}`;
}

function statusResponse(error: RpcError): ApiResponse {
  const status = error.code === Code.canceled ? CLIENT_CLOSED_REQUEST : httpStatusOf(error.code);
  const response = jsonResponse(status, statusJson(error));
  if (error.code !== Code.unauthenticated) return response;
  return { ...response, headers: [...response.headers, "Www-Authenticate", error.message] };
}

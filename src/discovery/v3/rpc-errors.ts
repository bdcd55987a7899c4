/** Maps errors to gRPC statuses. etcd logs a failed Put and keeps retrying, so messages must name the fix. */

import { DISCOVERY_ONLY } from "#discovery-api/messages/protocol.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import { EnvironmentError, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { describeForClient } from "../registry/store.ts";
import { TokenGoneError } from "../rules/rejection.ts";
import { logFailure } from "../service/log-failure.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";
import { REJECTION_STATUSES } from "../service/rejection-statuses.ts";

/**
 * Converts any error to a gRPC status. An error that is not a rejection, such as a full disk or a bug, is also logged.
 */
export function toDiscoveryRpcError(
  { logger, urls }: ProtocolServices,
  call: ServerCall,
  error: unknown,
): RpcError {
  if (error instanceof TokenGoneError)
    return new RpcError(Code.notFound, error.formatWithAdvice(urls.getCallBaseUrl(call)));
  if (error instanceof RpcError) return error;
  const code = error instanceof RefusedError ? REJECTION_STATUSES[error.code]?.[1] : undefined;
  if (code !== undefined) return new RpcError(code, getErrorMessage(error));
  logFailure(logger, call.path, error);
  return new RpcError(
    error instanceof EnvironmentError ? Code.unavailable : Code.internal,
    describeForClient(error),
  );
}

/** The error for a key range that is not within one token. */
export const OUTSIDE_TOKEN = new RpcError(
  Code.permissionDenied,
  `${DISCOVERY_ONLY}; you can read only one token at a time, below /_etcd/registry/TOKEN/`,
);

export const NOT_WRITABLE = new RpcError(
  Code.permissionDenied,
  `${DISCOVERY_ONLY}; only ` +
    "/_etcd/registry/TOKEN/_config/size and /_etcd/registry/TOKEN/members/ID can be written, " +
    "with ID in lower-case hex",
);

export const UNSUPPORTED_METHOD = new RpcError(
  Code.permissionDenied,
  `${DISCOVERY_ONLY}; it supports only Range, Put and Watch`,
);

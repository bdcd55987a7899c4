/** Maps errors to gRPC statuses. etcd logs a failed Put and keeps retrying, so messages must name the fix. */

import { EnvironmentError, messageOf, RefusedError } from "#lib/errors.ts";
import { DISCOVERY_ONLY } from "#wire/discovery/service-marks.ts";
import type { Call } from "#wire/grpc/service.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { clientMessageOf } from "../registry/store.ts";
import { TokenGoneError } from "../rules/refusal.ts";
import { logFailure } from "../service/log-failure.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";
import { REFUSAL_STATUSES } from "../service/refusal-statuses.ts";

/**
 * Converts any error to a gRPC status. An error that is not a rejection, such as a full disk or a bug, is also logged.
 */
export function rpcErrorOf({ logger, urls }: ProtocolServices, call: Call, error: unknown): RpcError {
  if (error instanceof TokenGoneError)
    return new RpcError(Code.notFound, error.messageWithAdvice(urls.baseOfCall(call)));
  if (error instanceof RpcError) return error;
  const code = error instanceof RefusedError ? REFUSAL_STATUSES[error.code]?.[1] : undefined;
  if (code !== undefined) return new RpcError(code, messageOf(error));
  logFailure(logger, call.path, error);
  return new RpcError(
    error instanceof EnvironmentError ? Code.unavailable : Code.internal,
    clientMessageOf(error),
  );
}

/** The error for a key range that is not within one token. */
export const OUTSIDE = new RpcError(
  Code.permissionDenied,
  `${DISCOVERY_ONLY}; you can read only one token at a time, below /_etcd/registry/TOKEN/`,
);

export const NOT_WRITABLE = new RpcError(
  Code.permissionDenied,
  `${DISCOVERY_ONLY}; only ` +
    "/_etcd/registry/TOKEN/_config/size and /_etcd/registry/TOKEN/members/ID can be written, " +
    "with ID in lower-case hex",
);

export const ONLY_DISCOVERY = new RpcError(
  Code.permissionDenied,
  `${DISCOVERY_ONLY}; it supports only Range, Put and Watch`,
);

/** Maps errors to gRPC statuses. etcd logs a failed Put and keeps retrying, so messages must name the fix. Pure. */
import { EnvironmentError, messageOf, RefusedError } from "#lib/errors.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { clientMessageOf } from "../registry/store.ts";
import { REFUSAL_STATUSES } from "../service/refusal-statuses.ts";

/** @param onFailure Called with any error that is not a refusal, such as a full disk or a bug. */
export function rpcErrorOf(error: unknown, onFailure: (error: unknown) => void): RpcError {
  if (error instanceof RpcError) return error;
  const code = error instanceof RefusedError ? REFUSAL_STATUSES[error.code]?.[1] : undefined;
  if (code !== undefined) return new RpcError(code, messageOf(error));
  onFailure(error);
  return new RpcError(
    error instanceof EnvironmentError ? Code.unavailable : Code.internal,
    clientMessageOf(error),
  );
}

export const OUTSIDE = new RpcError(
  Code.permissionDenied,
  "etcdserver: permission denied: this is a discovery service; you can read only one token at" +
    " a time, below /_etcd/registry/TOKEN/",
);

export const NOT_WRITABLE = new RpcError(
  Code.permissionDenied,
  "etcdserver: permission denied: this is a discovery service; only " +
    "/_etcd/registry/TOKEN/_config/size and /_etcd/registry/TOKEN/members/ID can be written, " +
    "with ID in lower-case hex",
);

export const ONLY_DISCOVERY = new RpcError(
  Code.permissionDenied,
  "etcdserver: permission denied: this is a discovery service; it supports only Range, Put and Watch",
);

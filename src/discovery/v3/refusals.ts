/** Maps errors to gRPC statuses. etcd logs a failed Put and keeps retrying, so messages must name the fix. Pure. */
import type { ByRefusalCode } from "#lib/error-codes.ts";
import { EnvironmentError, messageOf, RefusedError } from "#lib/errors.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { clientMessageOf } from "../registry/store.ts";

const BY_CODE: ByRefusalCode<Code> = {
  size_out_of_range: Code.invalidArgument,
  bad_declaration: Code.invalidArgument,
  bad_label: Code.invalidArgument,
  bad_srv_name: Code.invalidArgument,
  bad_domain: Code.invalidArgument,
  domain_not_allowed: Code.permissionDenied,
  domain_taken: Code.alreadyExists,
  idempotency_key_spent: Code.notFound,
  idempotency_key_used: Code.alreadyExists,
  size_fixed: Code.failedPrecondition,
  token_unknown: Code.notFound,
  token_expired: Code.notFound,
  token_retired: Code.notFound,
  value_malformed: Code.invalidArgument,
  member_exists: Code.alreadyExists,
  name_taken: Code.failedPrecondition,
  url_taken: Code.failedPrecondition,
  loopback_url: Code.failedPrecondition,
  defaulted_url: Code.failedPrecondition,
  discovery_url_mismatch: Code.failedPrecondition,
  protocol_mismatch: Code.failedPrecondition,
  too_many_members: Code.resourceExhausted,
  too_many_requests: Code.resourceExhausted,
  storage_full: Code.resourceExhausted,
  share_used: Code.resourceExhausted,
  member_unknown: Code.notFound,
  sealed: Code.failedPrecondition,
  waited_for: Code.failedPrecondition,
  too_many_removals: Code.failedPrecondition,
  signed_only: Code.permissionDenied,
  bad_signature: Code.permissionDenied,
  wrong_clock: Code.invalidArgument,
  window_ended: Code.failedPrecondition,
  report_stale: Code.failedPrecondition,
  key_required: Code.permissionDenied,
  admin_disabled: Code.permissionDenied,
  bad_cursor: Code.invalidArgument,
  bad_extension: Code.invalidArgument,
};

/** @param onFailure Called with any error that is not a refusal, such as a full disk or a bug. */
export function rpcErrorOf(error: unknown, onFailure: (error: unknown) => void): RpcError {
  if (error instanceof RpcError) return error;
  const code = error instanceof RefusedError ? BY_CODE[error.code] : undefined;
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

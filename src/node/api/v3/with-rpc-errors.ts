/** Converts a member's errors to gRPC errors. Source: etcd `api/v3rpc/util.go`. */

import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { ApiError, type ApiErrorReason } from "#node/replica/api-error.ts";

/** Timeouts have several messages and are looked up in `TIMEOUTS` instead. */
const BY_REASON: Readonly<Partial<Record<ApiErrorReason, RpcError>>> = {
  stopped: RPC_ERRORS.stopped,
  noLeader: RPC_ERRORS.noLeader,
  leaderChanged: RPC_ERRORS.leaderChanged,
  tooLarge: RPC_ERRORS.requestTooLarge,
  tooManyRequests: RPC_ERRORS.tooManyRequests,
  notEnoughStarted: RPC_ERRORS.notEnoughStarted,
  unhealthy: RPC_ERRORS.unhealthy,
  idExists: RPC_ERRORS.memberExists,
  idNotFound: RPC_ERRORS.memberNotFound,
  idRemoved: RPC_ERRORS.memberNotFound,
  peerUrlExists: RPC_ERRORS.peerUrlExists,
  tooManyLearners: RPC_ERRORS.tooManyLearners,
  notLearner: RPC_ERRORS.memberNotLearner,
  learnerNotReady: RPC_ERRORS.learnerNotReady,
};

const TIMEOUTS = [
  RPC_ERRORS.deadlineExceeded,
  RPC_ERRORS.timeout,
  RPC_ERRORS.timeoutLeaderFailure,
  RPC_ERRORS.timeoutConnectionLost,
] as const;

/** Converts an ApiError's reason and message to an RpcError. If etcd has no matching error, the code is Unknown. */
export function apiErrorToRpc(reason: ApiErrorReason, message: string): RpcError {
  const timeout = reason === "timeout" ? TIMEOUTS.find((one) => one.message === message) : undefined;
  return timeout ?? BY_REASON[reason] ?? new RpcError(Code.unknown, message);
}

/** Rethrows expected errors as RpcError. Any other error passes through unchanged. */
export async function withRpcErrors<T>(operation: Promise<T>): Promise<T> {
  try {
    return await operation;
  } catch (error) {
    if (error instanceof ApiError) throw apiErrorToRpc(error.reason, error.message);
    if (error instanceof EnvironmentError || error instanceof RefusedError)
      throw new RpcError(Code.unknown, error.message, { cause: error });
    throw error;
  }
}

/** The failure of a call to an etcd cluster, and whether the call may have changed anything. */
import { formatProblem } from "#lib/errors.ts";
import { Code, RPC_ERRORS, RpcError } from "../proto/rpc-error.ts";
import { UnprocessedError } from "./grpc-client-stream.ts";

/**
 * - `rejected`: not applied, and the same call would fail again, as with a missing permission.
 * - `unavailable`: not applied, and a retry may succeed.
 * - `unknown`: the write may have been applied, or may still be applied later.
 */
export type FailureOutcome = "rejected" | "unavailable" | "unknown";

export class EtcdError extends RpcError {
  readonly outcome: FailureOutcome;

  constructor(outcome: FailureOutcome, { code, message }: Pick<RpcError, "code" | "message">) {
    super(code, message);
    this.name = "EtcdError";
    this.outcome = outcome;
  }

  /** Whether this is one of etcd's own errors, such as `compacted`. */
  is(name: keyof typeof RPC_ERRORS): boolean {
    return this.message === RPC_ERRORS[name].message;
  }
}

const REJECTING_CODES: ReadonlySet<Code> = new Set([
  Code.invalidArgument,
  Code.notFound,
  Code.permissionDenied,
  Code.resourceExhausted,
  Code.failedPrecondition,
  Code.outOfRange,
  Code.unimplemented,
  Code.unauthenticated,
]);

const {
  noLeader,
  tooManyRequests,
  learnerUnsupported,
  unhealthy,
  notEnoughStarted,
  noPasswordUser,
  noSpace,
} = RPC_ERRORS;

/** The errors whose gRPC code is misleading. */
const OUTCOMES: ReadonlyMap<string, FailureOutcome> = new Map([
  [noLeader.message, "unavailable"],
  [tooManyRequests.message, "unavailable"],
  [learnerUnsupported.message, "unavailable"],
  ["raft proposal dropped", "unavailable"],
  [unhealthy.message, "rejected"],
  [notEnoughStarted.message, "rejected"],
  [noPasswordUser.message, "rejected"],
  // etcd applies the write that exceeds the quota, and then reports this error (`quotaApplierV3`).
  [noSpace.message, "unknown"],
]);

/**
 * Classifies the failure of a call by its outcome.
 * @param isRepeatable Whether the call can safely be sent again even if it was applied.
 * @throws any error that is not an RpcError.
 */
export function toEtcdError(error: unknown, isRepeatable: boolean): EtcdError {
  if (error instanceof EtcdError) return error;
  if (!(error instanceof RpcError)) throw error;
  const defaultOutcome = isRepeatable || error instanceof UnprocessedError ? "unavailable" : "unknown";
  const outcome =
    OUTCOMES.get(error.message) ?? (REJECTING_CODES.has(error.code) ? "rejected" : defaultOutcome);
  return new EtcdError(outcome, error);
}

/**
 * Creates an error with the outcome `unavailable`. Callers take it to mean that the call was not applied, and may
 * repeat even a write.
 */
export function createUnavailableError(message: string): EtcdError {
  return new EtcdError("unavailable", { code: Code.unavailable, message });
}

/** A member has an unexpected cluster ID. Waiting does not fix that. */
export class OtherClusterError extends EtcdError {
  constructor(found: bigint, expected: bigint) {
    const problem = `the member belongs to cluster ${found.toString(16)}, not ${expected.toString(16)}`;
    const advice = "correct the endpoints, or restart to use the new cluster";
    super("unavailable", { code: Code.unavailable, message: formatProblem({ problem, advice }) });
  }
}

/** No endpoint can serve calls. */
export class NoMemberError extends EtcdError {
  /** The failure of each endpoint. */
  readonly failures: ReadonlyMap<string, EtcdError>;

  constructor(failures: ReadonlyMap<string, EtcdError>) {
    const parts = [...failures].map(([endpoint, { message }]) => `${endpoint}: ${message}`);
    super("unavailable", { code: Code.unavailable, message: parts.join("; ") });
    this.failures = failures;
  }
}

/** Returns the failure of each endpoint that the error is about. */
export function listFailures(error: EtcdError): readonly EtcdError[] {
  return error instanceof NoMemberError ? [...error.failures.values()] : [error];
}

/**
 * The errors of the v3 API, each a gRPC code and a message. Clients compare the messages exactly, so each is defined
 * only here. Pure. Source: etcd `api/v3rpc/rpctypes/error.go@v3.5.16`, `server/etcdserver/api/v3rpc/util.go@v3.5.16`.
 */
import { isVersionAtLeast } from "./etcd-version.ts";

/** gRPC status codes (github.com/grpc/grpc `doc/statuscodes.md`). */
export const Code = {
  ok: 0,
  canceled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;
export type Code = (typeof Code)[keyof typeof Code];

/** An expected error of the protocol. Calls share instances, so the stack trace is meaningless. */
export class RpcError extends Error {
  readonly code: Code;

  constructor(code: Code, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = "RpcError";
    this.code = code;
  }
}

/** The messages, grouped by code. */
const TEXTS = {
  invalidArgument: {
    emptyKey: "etcdserver: key is not provided",
    keyNotFound: "etcdserver: key not found",
    valueProvided: "etcdserver: value is provided",
    leaseProvided: "etcdserver: lease is provided",
    tooManyOps: "etcdserver: too many operations in txn request",
    duplicateKey: "etcdserver: duplicate key given in txn request",
    invalidSortOption: "etcdserver: invalid sort option",
    invalidClientApiVersion: "etcdserver: invalid client api version",
    invalidAlarm: "etcdserver: invalid alarm",
    memberBadUrls: "etcdserver: given member URLs are invalid",
    requestTooLarge: "etcdserver: request is too large",
    userEmpty: "etcdserver: user name is empty",
    roleEmpty: "etcdserver: role name is empty",
    authFailed: "etcdserver: authentication failed, invalid user ID or password",
    permissionNotGiven: "etcdserver: permission not given",
    invalidAuthManagement: "etcdserver: invalid auth management",
    authOldRevision: "etcdserver: revision of auth store is old",
    wrongDowngradeVersionFormat: "etcdserver: wrong downgrade target version format",
    invalidDowngradeTargetVersion: "etcdserver: invalid downgrade target version",
  },
  notFound: {
    leaseNotFound: "etcdserver: requested lease not found",
    memberNotFound: "etcdserver: member not found",
  },
  permissionDenied: {
    permissionDenied: "etcdserver: permission denied",
  },
  resourceExhausted: {
    noSpace: "etcdserver: mvcc: database space exceeded",
    sendBufferFull: "grpc: the stream's send buffer is full: the client reads too slowly",
  },
  failedPrecondition: {
    leaseExists: "etcdserver: lease already exists",
    memberExists: "etcdserver: member ID already exist",
    peerUrlExists: "etcdserver: Peer URLs already exists",
    memberNotLearner: "etcdserver: can only promote a learner member",
    learnerNotReady: "etcdserver: can only promote a learner member which is in sync with leader",
    tooManyLearners: "etcdserver: too many learner members in cluster",
    rootUserNotExist: "etcdserver: root user does not exist",
    rootRoleNotExist: "etcdserver: root user does not have root role",
    userAlreadyExist: "etcdserver: user name already exists",
    userNotFound: "etcdserver: user name not found",
    roleAlreadyExist: "etcdserver: role name already exists",
    roleNotFound: "etcdserver: role name not found",
    roleNotGranted: "etcdserver: role is not granted to the user",
    permissionNotGranted: "etcdserver: permission is not granted to the role",
    authNotEnabled: "etcdserver: authentication is not enabled",
    notLeader: "etcdserver: not leader",
    badLeaderTransferee: "etcdserver: bad leader transferee",
    downgradeInProcess: "etcdserver: cluster has a downgrade job in progress",
    noInflightDowngrade: "etcdserver: no inflight downgrade job",
  },
  deadlineExceeded: {
    deadlineExceeded: "context deadline exceeded",
  },
  outOfRange: {
    compacted: "etcdserver: mvcc: required revision has been compacted",
    futureRevision: "etcdserver: mvcc: required revision is a future revision",
    leaseTtlTooLarge: "etcdserver: too large lease TTL",
  },
  unavailable: {
    noLeader: "etcdserver: no leader",
    leaderChanged: "etcdserver: leader changed",
    notCapable: "etcdserver: not capable",
    stopped: "etcdserver: server stopped",
    timeout: "etcdserver: request timed out",
    timeoutLeaderFailure: "etcdserver: request timed out, possibly due to previous leader failure",
    timeoutConnectionLost: "etcdserver: request timed out, possibly due to connection lost",
    timeoutWaitApplied: "etcdserver: request timed out, waiting for the applied index took too long",
    unhealthy: "etcdserver: unhealthy cluster",
    learnerUnsupported: "etcdserver: rpc not supported for learner",
    clusterVersionUnavailable: "etcdserver: cluster version not found during downgrade",
  },
  dataLoss: {
    corrupt: "etcdserver: corrupt cluster",
  },
  unauthenticated: {
    invalidAuthToken: "etcdserver: invalid auth token",
  },
  canceled: {
    canceled: "context canceled",
    requestCanceled: "etcdserver: request canceled",
  },
  // etcd fails to map these to specific codes, and clients now expect that.
  unknown: {
    notEnoughStarted: "etcdserver: re-configuration failed due to not enough started members",
    tooManyRequests: "etcdserver: too many requests",
    leaderTransferTimeout: "etcdserver: request timed out, leader transfer took too long",
    noPasswordUser: "auth: authentication failed, password was given for no password user",
    notPrimaryLessor: "not a primary lessor",
    verifyOnly: "auth: token signing attempted with verify-only key",
    maintenanceUserEmpty: "auth: user name is empty",
    maintenancePermissionDenied: "auth: permission denied",
    maintenanceInvalidToken: "auth: invalid auth token",
    maintenanceUserNotFound: "auth: user not found",
    electionNoLeader: "election: no leader",
    electionNotLeader: "election: not leader",
    leaderFieldMissing: '"leader" field must be provided',
    sessionExpired: "mutex: session is expired",
  },
} as const;

type Texts = typeof TEXTS;
type RpcErrorName = { [Name in keyof Texts]: keyof Texts[Name] }[keyof Texts];

/** Within a server, compare these by identity. An error that a client has received matches only by its message. */
export const RPC_ERRORS: Readonly<Record<RpcErrorName, RpcError>> = Object.fromEntries(
  Object.entries(TEXTS).flatMap(([code, texts]) =>
    Object.entries(texts).map(([name, text]) => [name, new RpcError(Code[code as keyof Texts], text)]),
  ),
) as Record<RpcErrorName, RpcError>;

/** grpc-go's error for a received message above the limit. Both sizes are in bytes. */
export function messageTooLarge(bytes: number, bytesMax: number): RpcError {
  return new RpcError(
    Code.resourceExhausted,
    `grpc: received message larger than max (${bytes} vs. ${bytesMax})`,
  );
}

/**
 * The errors whose code etcd 3.6 changed from Unavailable to FailedPrecondition. Its clients only switch away from a
 * learner if they get the new code.
 */
const SINCE_36: ReadonlyMap<RpcError, RpcError> = new Map(
  [RPC_ERRORS.learnerUnsupported, RPC_ERRORS.notCapable, RPC_ERRORS.clusterVersionUnavailable].map(
    (error) => [error, new RpcError(Code.failedPrecondition, error.message)],
  ),
);

/** Returns an error of `RPC_ERRORS` with the code that it has in an etcd release, such as `3.6.14`. */
export function adaptErrorToRelease(version: string, error: RpcError): RpcError {
  return (isVersionAtLeast(version, "3.6") && SINCE_36.get(error)) || error;
}

/** Returns the RpcError that `check` throws, if any. Any other error passes through. */
export function catchRpcError(check: () => void): RpcError | undefined {
  try {
    check();
    return undefined;
  } catch (error) {
    if (error instanceof RpcError) return error;
    throw error;
  }
}

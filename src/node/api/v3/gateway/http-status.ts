/** Maps gRPC codes to HTTP statuses. Source: grpc-gateway `runtime/errors.go` (HTTPStatusFromCode). */
import { Code } from "#etcd-api/proto/rpc-error.ts";

const STATUSES: Readonly<Record<Code, number>> = {
  [Code.ok]: 200,
  [Code.canceled]: 408,
  [Code.unknown]: 500,
  [Code.invalidArgument]: 400,
  [Code.deadlineExceeded]: 504,
  [Code.notFound]: 404,
  [Code.alreadyExists]: 409,
  [Code.permissionDenied]: 403,
  [Code.resourceExhausted]: 429,
  [Code.failedPrecondition]: 400,
  [Code.aborted]: 409,
  [Code.outOfRange]: 400,
  [Code.unimplemented]: 501,
  [Code.internal]: 500,
  [Code.unavailable]: 503,
  [Code.dataLoss]: 500,
  [Code.unauthenticated]: 401,
};

export const grpcCodeToHttpStatus = (code: Code): number => STATUSES[code];

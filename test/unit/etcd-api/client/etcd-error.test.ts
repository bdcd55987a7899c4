import { expect, test } from "vitest";
import { toEtcdError } from "#etcd-api/client/etcd-error.ts";
import { DEADLINE_EXCEEDED, UnprocessedError } from "#etcd-api/client/grpc-client-stream.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";

test.each([
  [new UnprocessedError("connection refused"), "unavailable"],
  [RPC_ERRORS.noLeader, "unavailable"],
  [RPC_ERRORS.tooManyRequests, "unavailable"],
  [RPC_ERRORS.permissionDenied, "rejected"],
  [RPC_ERRORS.requestTooLarge, "rejected"],
  [RPC_ERRORS.timeout, "unknown"],
  [RPC_ERRORS.stopped, "unknown"],
  [RPC_ERRORS.leaderChanged, "unknown"],
  [RPC_ERRORS.noSpace, "unknown"],
  [DEADLINE_EXCEEDED, "unknown"],
])("a write that fails with %s has the outcome %s", (error, outcome) => {
  expect(toEtcdError(error, false).outcome).toBe(outcome);
});

test("an unanswered read can be retried", () => {
  expect(toEtcdError(RPC_ERRORS.leaderChanged, true).outcome).toBe("unavailable");
});

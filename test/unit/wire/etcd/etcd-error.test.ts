import { expect, test } from "vitest";
import { DEADLINE_EXCEEDED, UnprocessedError } from "#wire/client/grpc-client-stream.ts";
import { toEtcdError } from "#wire/etcd/etcd-error.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";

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

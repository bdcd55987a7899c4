import { expect, test, vi } from "vitest";
import { type RetryRules, retryCall } from "#etcd-api/client/retry-call.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";

const { invalidAuthToken, noLeader } = RPC_ERRORS;
const ALWAYS = { isAllowed: () => true, pauseMs: 1, deadline: Number.POSITIVE_INFINITY };

/** Returns an attempt that fails with each of the errors in turn, and then succeeds. */
function failWith(...errors: Error[]): () => Promise<string> {
  return () => {
    const error = errors.shift();
    return error === undefined ? Promise.resolve("done") : Promise.reject(error);
  };
}

test("a call logs in again only once, and only after an error that a login may fix", async () => {
  const logIn = vi.fn<() => void>();
  await expect(retryCall(failWith(noLeader), { logIn })).rejects.toBe(noLeader);
  expect(logIn).not.toHaveBeenCalled();
  await expect(retryCall(failWith(invalidAuthToken), { logIn })).resolves.toBe("done");
  const expiresTwice = failWith(invalidAuthToken, invalidAuthToken);
  await expect(retryCall(expiresTwice, { logIn })).rejects.toBe(invalidAuthToken);
  expect(logIn).toHaveBeenCalledTimes(2);
});

test("a call fails over for as long as its rule says so, whatever the deadline for repeats", async () => {
  const rules: RetryRules = { failOver: (_, attempts) => attempts < 3, repeat: { ...ALWAYS, deadline: 0 } };
  await expect(retryCall(failWith(noLeader, noLeader), rules)).resolves.toBe("done");
  await expect(retryCall(failWith(noLeader, noLeader, noLeader), rules)).rejects.toBe(noLeader);
});

test("a call is repeated only if its rule allows it, and never after a bug", async () => {
  await expect(retryCall(failWith(noLeader, noLeader), { repeat: ALWAYS })).resolves.toBe("done");
  const never = { ...ALWAYS, isAllowed: () => false };
  await expect(retryCall(failWith(noLeader), { repeat: never })).rejects.toBe(noLeader);
  const bug = new TypeError("a bug");
  await expect(retryCall(failWith(bug), { failOver: () => true, repeat: ALWAYS })).rejects.toBe(bug);
});

test("an aborted signal ends the pause between two attempts", async () => {
  const repeat = { ...ALWAYS, pauseMs: 3_600_000, signal: AbortSignal.abort() };
  await expect(retryCall(failWith(noLeader), { repeat })).rejects.toMatchObject({ name: "AbortError" });
});

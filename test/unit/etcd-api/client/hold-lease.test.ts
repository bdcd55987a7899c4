import { once } from "node:events";
import { expect, test, vi } from "vitest";
import { holdLease } from "#etcd-api/client/hold-lease.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";

/** Answers each call with the next TTL or error, and repeats the last one. */
function fakeClient(...answers: readonly (bigint | RpcError)[]) {
  const calls: string[] = [];
  const call = <R>({ name }: { readonly name: string }): Promise<R> => {
    const ttl = answers[calls.length] ?? answers.at(-1);
    calls.push(name.replace("Lease", ""));
    return ttl instanceof RpcError ? Promise.reject(ttl) : Promise.resolve({ ID: 1n, TTL: ttl } as R);
  };
  return { calls, call };
}

test("a released lease is revoked, and is not renewed", async () => {
  const client = fakeClient(3600n);
  const { release, lost } = await holdLease(client, 3600, 1000);
  await release();
  expect([lost.aborted, client.calls]).toEqual([true, ["Grant", "Revoke"]]);
});

test("failed renewals are retried until the cluster says that the lease is gone", async () => {
  // The clock stops 10 ms before the lease would expire.
  vi.spyOn(performance, "now").mockReturnValueOnce(0).mockReturnValue(990);
  const client = fakeClient(1n, RPC_ERRORS.invalidAuthToken, RPC_ERRORS.noLeader, 1n, 0n);
  await once((await holdLease(client, 1, 1000)).lost, "abort");
  expect(client.calls).toEqual(["Grant", "KeepAlive", "KeepAlive", "KeepAlive", "KeepAlive"]);
});

test("a lease is lost when its TTL passes without a renewal", async () => {
  // The grant seems to have arrived 990 ms ago.
  const grantedAt = performance.now() - 990;
  vi.spyOn(performance, "now").mockReturnValueOnce(grantedAt);
  const { lost } = await holdLease(fakeClient(1n, RPC_ERRORS.noLeader), 1, 1000);
  await expect.poll(() => lost.aborted, { message: "the lease still counts as held" }).toBe(true);
});

import { once } from "node:events";
import { expect, test, vi } from "vitest";
import { holdLease } from "#wire/etcd/hold-lease.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";

/** Answers each call with the next TTL or error, and repeats the last one. */
function fakeClient(...answers: readonly (number | RpcError)[]) {
  const calls: string[] = [];
  const call = <R>({ path }: { readonly path: string }): Promise<R> => {
    const ttl = answers[calls.length] ?? answers.at(-1);
    calls.push(path.replace(/.*Lease/, ""));
    return ttl instanceof RpcError ? Promise.reject(ttl) : Promise.resolve({ id: 1n, ttl } as R);
  };
  return { calls, call };
}

test("a released lease is revoked, and is not renewed", async () => {
  const client = fakeClient(3600);
  const { release, lost } = await holdLease(client, 3600, 1000);
  await release();
  expect([lost.aborted, client.calls]).toEqual([true, ["Grant", "Revoke"]]);
});

test("failed renewals are retried until the cluster says that the lease is gone", async () => {
  vi.spyOn(performance, "now").mockReturnValue(0);
  const client = fakeClient(0.01, RPC_ERRORS.invalidAuthToken, RPC_ERRORS.noLeader, 0.01, 0);
  await once((await holdLease(client, 1, 1000)).lost, "abort");
  expect(client.calls).toEqual(["Grant", "KeepAlive", "KeepAlive", "KeepAlive", "KeepAlive"]);
});

test("a lease is lost when its TTL passes without a renewal", async () => {
  const { lost } = await holdLease(fakeClient(0.01, RPC_ERRORS.noLeader), 1, 1000);
  await expect.poll(() => lost.aborted, { message: "the lease still counts as held" }).toBe(true);
});

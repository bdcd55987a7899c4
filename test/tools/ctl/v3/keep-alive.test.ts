import { Duplex } from "node:stream";
import { expect, test } from "vitest";
import { holdLease } from "../../../../src/tools/ctl/v3/keep-alive.ts";
import type { GrpcClient } from "../../../../src/wire/net/grpc-client.ts";
import { RPC_ERRORS, type RpcError } from "../../../../src/wire/proto/rpc-error.ts";

/** Grants every lease, and renews it for an hour. */
class FakeClient {
  readonly calls: string[] = [];
  readonly streams: Duplex[] = [];
  /** The errors for the first renewals. */
  readonly refusals: RpcError[] = [];

  call({ path }: { readonly path: string }): Promise<object> {
    this.calls.push(path);
    return Promise.resolve({ id: 1n });
  }

  stream(_method: unknown, { signal }: { readonly signal: AbortSignal }): Promise<Duplex> {
    const { refusals } = this;
    const stream = new Duplex({
      objectMode: true,
      read: () => undefined,
      write(_request, _encoding, done) {
        const refusal = refusals.shift();
        if (refusal === undefined) this.push({ ttl: 3600 });
        done(refusal);
      },
    });
    this.streams.push(stream);
    signal.addEventListener("abort", () => stream.destroy());
    return Promise.resolve(stream);
  }
}

test("a lease that was given back is not renewed any more, and nothing waits for its next renewal", async () => {
  const client = new FakeClient();
  const lease = await holdLease(client as unknown as GrpcClient, 3600);
  await lease.release();
  await lease.lost;
  expect(client.calls).toEqual(["/etcdserverpb.Lease/LeaseGrant", "/etcdserverpb.Lease/LeaseRevoke"]);
  expect(client.streams.map(({ destroyed }) => destroyed)).toEqual([true]);
});

test("a lease outlives the token that it was renewed with", async () => {
  const client = new FakeClient();
  client.refusals.push(RPC_ERRORS.invalidAuthToken, RPC_ERRORS.authOldRevision);
  const lease = await holdLease(client as unknown as GrpcClient, 3600);
  await expect.poll(() => client.streams.length).toBe(3);
  await lease.release();
});

import { Duplex } from "node:stream";
import { expect, test } from "vitest";
import { keepAlive } from "#tools/ctl/keep-alive.ts";
import type { GrpcClient } from "#wire/client/grpc-client.ts";
import { RPC_ERRORS, type RpcError } from "#wire/proto/rpc-error.ts";

/** Renews every lease for an hour. */
class FakeClient {
  readonly streams: Duplex[] = [];
  /** The errors for the first renewals. */
  readonly refusals: RpcError[] = [];

  stream(): Promise<Duplex> {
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
    return Promise.resolve(stream);
  }
}

test("ctl's lease keep-alive opens a new stream when its auth token is rejected", async () => {
  const client = new FakeClient();
  client.refusals.push(RPC_ERRORS.invalidAuthToken, RPC_ERRORS.authOldRevision);
  const renewals = keepAlive(client as unknown as GrpcClient, 1n);
  expect((await renewals.next()).value).toEqual({ ttl: 3600 });
  expect(client.streams).toHaveLength(3);
  await renewals.return();
});

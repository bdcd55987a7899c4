import { Duplex } from "node:stream";
import { expect, test } from "vitest";
import { getCancelReason, ResumingWatch } from "#cli/ctl/resuming-watch.ts";
import type { GrpcClient } from "#etcd-api/client/grpc-client.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";

test("a watch that needs a leader ends without a retry when the member has no leader", async () => {
  const calls: unknown[] = [];
  const open = (_rpc: unknown, { metadata }: { readonly metadata: unknown }): Promise<Duplex> => {
    calls.push(metadata);
    const stream = new Duplex({
      objectMode: true,
      read: () => undefined,
      write: (_request, _encoding, done) => done(RPC_ERRORS.noLeader),
    });
    return Promise.resolve(stream);
  };
  const watching = new ResumingWatch({ stream: open } as unknown as GrpcClient, {});
  const reasons: string[] = [];
  for await (const response of watching.responses()) reasons.push(getCancelReason(response));
  expect(reasons).toEqual(["etcdserver: no leader"]);
  expect(calls).toEqual([{ hasleader: "true" }]);
});

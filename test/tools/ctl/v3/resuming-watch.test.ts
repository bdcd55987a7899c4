import { Duplex } from "node:stream";
import { expect, test } from "vitest";
import type { Client } from "../../../../src/tools/ctl/v3/client.ts";
import { cancelReasonOf, Watching } from "../../../../src/tools/ctl/v3/resuming-watch.ts";
import { RPC_ERRORS } from "../../../../src/wire/proto/rpc-error.ts";

test("a watch that needs a leader ends where there is none, rather than ask the same member again", async () => {
  const asked: unknown[] = [];
  const talk = (_rpc: unknown, metadata: unknown): Promise<Duplex> => {
    asked.push(metadata);
    const stream = new Duplex({
      objectMode: true,
      read: () => undefined,
      write: (_request, _encoding, done) => done(RPC_ERRORS.noLeader),
    });
    return Promise.resolve(Object.assign(stream, { cancel: () => stream.destroy() }));
  };
  const watching = new Watching({ talk } as unknown as Client, { needsLeader: true });
  const reasons: string[] = [];
  for await (const response of watching.responses()) reasons.push(cancelReasonOf(response));
  expect(reasons).toEqual(["etcdserver: no leader"]);
  expect(asked).toEqual([{ hasleader: "true" }]);
});

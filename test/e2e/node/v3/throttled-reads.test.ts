/** A client that asks for more than the memory budget at once is delayed, but gets every response. */

import { connect } from "node:http2";
import { expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { quorateNode } from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { message } from "#test/unit/etcd-api/server/support/frames.ts";

const CONNECTIONS = 40;
const VALUE_BYTES = 1_400_000;

async function receivesValue(body: AsyncIterable<Uint8Array> | null): Promise<boolean> {
  let bytes = 0;
  for await (const { length } of body ?? []) {
    bytes += length;
    if (bytes >= VALUE_BYTES) return true;
  }
  return false;
}

test("large ranges and watches on many connections all complete despite throttling", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const { clientUrl } = await startSingleMember(lab, node, "a");
  const post = (path: string, request: object): Promise<Response> =>
    fetch(`${clientUrl}/v3/${path}`, { method: "POST", body: JSON.stringify(request) });
  const call = (method: string, request: Uint8Array): Promise<boolean> => {
    const session = connect(clientUrl);
    const stream = session.request({
      ":method": "POST",
      ":path": `/etcdserverpb.${method}`,
      "content-type": "application/grpc",
    });
    return receivesValue(stream.end(message(request))).finally(() => session.destroy());
  };
  await (await post("kv/put", { key: btoa("k"), value: btoa("v".repeat(VALUE_BYTES)) })).text();
  const key = Buffer.from("k");
  const requestUnion = { case: "createRequest", value: { key, startRevision: 1n } } as const;
  const reads = Array.from({ length: CONNECTIONS }, () => [
    call("KV/Range", encodeMessage(rpc.RangeRequestSchema, { key })),
    call("Watch/Watch", encodeMessage(rpc.WatchRequestSchema, { requestUnion })),
    post("kv/range", { key: btoa("k") }).then(({ body }) => receivesValue(body)),
    post("watch", { create_request: { key: btoa("k"), start_revision: 1 } }).then(({ body }) =>
      receivesValue(body),
    ),
  ]);
  expect(await Promise.all(reads.flat())).not.toContain(false);
});

/** Many large reads on one connection: all are answered, and no faster than the client reads. */

import { connect } from "node:http2";
import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { Setting } from "#etcd-api/server/http2/http2.ts";
import { KEYSPACE_LIMITS, MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { encodeGrpcCalls } from "#test/rigs/attacks/requests.ts";
import {
  data,
  headers,
  httpHeaders,
  message,
  settings,
  windowUpdate,
} from "#test/unit/etcd-api/server/support/frames.ts";
import { RawClient } from "#test/unit/etcd-api/server/support/raw-client.ts";
import { type Serving, serve } from "#test/unit/etcd-api/server/support/serving.ts";
import { waitTurns } from "./api/v3/support/calls.ts";
import { bytes, openApi } from "./api/v3/support/open.ts";

const MB = 1_000_000;
const ALL = create(rpc.RangeRequestSchema, { key: bytes("k"), rangeEnd: bytes("l") });
const ONE = create(rpc.RangeRequestSchema, { key: bytes("k0") });

/** Serves keys of 1 MB each. `builtBytes` is the size of all responses so far. */
async function serveKeys(count: number): Promise<Serving & { builtBytes: () => number }> {
  const { api, node } = openApi();
  for (let at = 0; at < count; at++)
    node.machine.kv.put(create(rpc.PutRequestSchema, { key: bytes(`k${at}`), value: new Uint8Array(MB) }));
  let built = 0;
  const metrics = { started() {}, received() {}, handled() {}, sent: (size: number) => void (built += size) };
  const budget = new MemoryBudget(KEYSPACE_LIMITS, silentLogger);
  return {
    ...(await serve({ methods: api.methods, metrics: () => metrics }, budget)),
    builtBytes: () => built,
  };
}

test("ten reads of 50 MB at once all succeed", async () => {
  const session = connect(`http://${(await serveKeys(50)).address}`);
  onTestFinished(() => session.destroy());
  const read = async (): Promise<number> => {
    const stream = session.request({
      ":method": "POST",
      ":path": getMethodPath(rpc.KV.method.range),
      "content-type": "application/grpc",
    });
    stream.end(message(encodeMessage(rpc.RangeRequestSchema, ALL)));
    let size = 0;
    for await (const chunk of stream) size += (chunk as Buffer).length;
    return Math.floor(size / MB);
  };
  expect(await Promise.all(Array.from({ length: 10 }, read))).toEqual(Array.from({ length: 10 }, () => 50));
});

test.each([
  ["single keys", "KV/Range", encodeMessage(rpc.RangeRequestSchema, ONE), 50, 1],
  ["long ranges", "KV/Range", encodeMessage(rpc.RangeRequestSchema, ALL), 20, 3],
  [
    "transactions",
    "KV/Txn",
    encodeMessage(rpc.TxnRequestSchema, { success: [{ request: { case: "requestRange", value: ONE } }] }),
    50,
    1,
  ],
  [
    "watches",
    "Watch/Watch",
    encodeMessage(rpc.WatchRequestSchema, {
      requestUnion: { case: "createRequest", value: { key: ONE.key, startRevision: 1n } },
    }),
    50,
    1,
  ],
])("responses to %s are not built until the client reads", async (_name, method, request, calls, keys) => {
  const { port, builtBytes } = await serveKeys(keys);
  const client = await RawClient.connect(port);
  client.send(settings([Setting.initialWindowSize, 0]), encodeGrpcCalls(calls, method, request));
  await client.roundTrip();
  await expect.poll(builtBytes).toBeGreaterThan(10 * MB);
  await waitTurns(100);
  expect(builtBytes()).toBeLessThan(35 * MB);
  client.send(settings([Setting.initialWindowSize, 4 * MB]), windowUpdate(0, 100 * MB));
  await expect.poll(() => client.socket.bytesRead).toBeGreaterThan(calls * keys * MB);
});

const open = (id: number, method: string): Buffer =>
  headers(id, httpHeaders("POST", `/etcdserverpb.${method}`, "content-type", "application/grpc"));

/** Connects a client that leaves `count` responses of 17 MB unread. */
async function leaveUnread(count: number): Promise<RawClient> {
  const client = await RawClient.connect((await serveKeys(17)).port);
  client.send(
    windowUpdate(0, MB),
    encodeGrpcCalls(count, "KV/Range", encodeMessage(rpc.RangeRequestSchema, ALL)),
  );
  await expect.poll(() => client.listFrames("headers").length).toBe(count);
  return client;
}

test("one large response does not delay the other calls of its connection", async () => {
  const client = await leaveUnread(1);
  client.send(open(9, "KV/Put"), data(9, message(encodeMessage(rpc.PutRequestSchema, { key: ONE.key }))));
  expect(await client.waitForTrailers(9)).toMatchObject({ "grpc-status": "0" });
});

test("keep-alives are answered beside several large responses", async () => {
  const client = await leaveUnread(2);
  const renewal = message(encodeMessage(rpc.LeaseKeepAliveRequestSchema, { ID: 1n }));
  client.send(open(9, "Lease/LeaseKeepAlive"), data(9, Buffer.concat([renewal, renewal])));
  expect(await client.waitForTrailers(9)).toMatchObject({ "grpc-status": "0" });
});

/** Responses are charged to the memory budget before they are built. */

import { EventEmitter, once } from "node:events";
import { connect } from "node:http2";
import { buffer } from "node:stream/consumers";
import { setImmediate as turn } from "node:timers/promises";
import { create, type DescMessage, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";
import { expect, onTestFinished, test, vi } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { Election } from "#etcd-api/proto/gen/election_pb.ts";
import { RangeResultSchema } from "#etcd-api/proto/gen/results_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath, type RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { NO_ROOM } from "#etcd-api/server/run-with-reservation.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { Reservation } from "#lib/limits/reservation.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { message } from "#test/unit/etcd-api/server/support/frames.ts";
import { callUnary, TestCall } from "./support/calls.ts";
import { TestNode } from "./support/node.ts";
import { bytes, type Op, openApi, type Txn } from "./support/open.ts";
import { serveV3 } from "./support/serve.ts";

const MB = 1_000_000;
const { KV, Lease } = rpc;
const KEY = bytes("a");
const ALL = { key: KEY, rangeEnd: bytes("b") };
const READ: Op = { request: { case: "requestRange", value: ALL } };
const WRITE: Op = { request: { case: "requestPut", value: { key: bytes("written") } } };
const PREVIOUS = { key: KEY, prevKv: true, ignoreValue: true };
const txn = (...success: Op[]): Txn => ({ success });

function store(node: TestNode, key: Uint8Array, length: number): void {
  node.applyNow("put", { key, value: new Uint8Array(length).fill(key.at(-1) ?? 0) });
}

/** One connection that may hold four responses of a megabyte. A response stays unread until `read`. */
function openConnection() {
  const { api, node } = openApi();
  const budget = new MemoryBudget({ softBytes: 200 * MB, hardBytes: 24 * MB }, silentLogger);
  const socket = Object.assign(new EventEmitter(), { remoteAddress: "192.0.2.1" });
  const account = budget.open(socket as never);
  onTestFinished(() => void socket.emit("close"));
  const unread: Reservation[] = [];
  const send = async <I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
  ): Promise<MessageShape<O>> => {
    const call = Object.assign(new TestCall(getMethodPath(method)), {
      reservation: new Reservation(account),
    });
    try {
      return await callUnary(api, method, request, call);
    } finally {
      unread.push(call.reservation);
    }
  };
  const read = (): void => {
    for (const reservation of unread.splice(0)) reservation.release();
  };
  const readAll = async <T>(responses: readonly Promise<T>[]): Promise<T[]> => {
    const reading = setInterval(read, 1);
    return Promise.all(responses).finally(() => clearInterval(reading));
  };
  const waitForUnread = async (count: number): Promise<void> => {
    await expect.poll(() => unread.length).toBe(count);
    for (let at = 0; at < 20; at++) await turn();
    expect(unread).toHaveLength(count);
  };
  return {
    node,
    send,
    read,
    readAll,
    waitForUnread,
    megabytes: () => Math.round(budget.room.heldBytes / MB),
  };
}

type Send = ReturnType<typeof openConnection>["send"];
const REQUESTS: Readonly<Record<string, (send: Send) => Promise<unknown>>> = {
  ranges: (send) => send(KV.method.range, ALL),
  "puts with prevKv": (send) => send(KV.method.put, PREVIOUS),
  transactions: (send) => send(KV.method.txn, txn(WRITE, READ)),
  "nested transactions": (send) =>
    send(KV.method.txn, txn(WRITE, { request: { case: "requestTxn", value: txn(READ) } })),
  "read-only transactions": (send) => send(KV.method.txn, txn(READ)),
  "lists of a lease's keys": (send) => send(Lease.method.leaseTimeToLive, { ID: 1n, keys: true }),
};

test.for(Object.entries(REQUESTS))(
  "unread %s make further ones wait, and small calls pass",
  async ([, start]) => {
    const { node, send, read, readAll, waitForUnread, megabytes } = openConnection();
    store(node, KEY, MB);
    node.applyNow("leaseGrant", { ID: 1n, TTL: 100n });
    node.applyNow("put", { key: new Uint8Array(MB).fill(1), lease: 1n });
    const responses = Array.from({ length: 12 }, () => start(send));
    await waitForUnread(4);
    expect(megabytes()).toBe(4);
    expect(node.proposed.length).toBeLessThanOrEqual(4);
    await send(KV.method.put, { key: bytes("small"), value: new Uint8Array(5000) });
    await readAll(responses);
    read();
    expect(megabytes()).toBe(0);
  },
);

test.for(["puts with prevKv", "transactions", "nested transactions"])(
  "%s whose value has grown since they were proposed read it only when there is room",
  async (name) => {
    const { node, send, readAll, waitForUnread, megabytes } = openConnection();
    store(node, KEY, 1);
    const responses = Array.from({ length: 12 }, async () => REQUESTS[name]?.(send));
    store(node, KEY, MB);
    const reads = vi.spyOn(node.backend, "getRevision");
    await waitForUnread(4);
    // A put that keeps its value also reads it.
    expect([node.proposed.length, megabytes(), reads.mock.calls.length]).toEqual([
      12,
      4,
      name.startsWith("puts") ? 16 : 4,
    ]);
    node.applyNow("deleteRange", ALL);
    node.applyNow("compaction", { revision: BigInt(node.machine.kv.revision) });
    for (let at = 0; at < 20; at++) node.machine.kv.compactSlice();
    await readAll(responses);
  },
);

test("a deletion whose previous values need more than 64 MiB is rejected before it deletes", async () => {
  const { api, node } = openApi();
  for (let at = 0; at < 68; at++) store(node, bytes(`a${at}`), MB);
  const rejected = callUnary(api, KV.method.deleteRange, { ...ALL, prevKv: true });
  await expect(rejected).rejects.toMatchObject({
    code: Code.resourceExhausted,
    message: expect.stringContaining("in pages"),
  });
  expect(node.machine.kv.keyCount).toBe(68);
});

test("a write whose response has grown too large is not answered as if it was rejected", async () => {
  const { api, node } = openApi();
  const answer = callUnary(api, KV.method.txn, txn(WRITE, ...Array.from({ length: 127 }, () => READ)));
  store(node, KEY, MB);
  await expect(answer).rejects.toMatchObject({
    code: Code.unknown,
    message: expect.stringContaining("the request was applied"),
  });
  expect(node.machine.kv.keyCount).toBe(2);
});

test("a client with too many waiting requests is rejected before they are proposed", async () => {
  const { node, send, readAll } = openConnection();
  const put = { key: KEY, value: new Uint8Array(MB) };
  const codes = await readAll(
    Array.from({ length: 12 }, () =>
      send(KV.method.put, put).then(
        () => Code.ok,
        (error: { code: Code }) => error.code,
      ),
    ),
  );
  expect(codes.slice(9)).toEqual([Code.ok, Code.resourceExhausted, Code.resourceExhausted]);
  expect(node.proposed).toHaveLength(10);
});

test("a call that finds no room to wait gets its retry time in a trailer", async () => {
  const served = await serveV3();
  const session = connect(`http://${served.address}`);
  vi.spyOn(served.node, "propose").mockRejectedValue(NO_ROOM);
  onTestFinished(() => (session.destroy(), served.close()));
  const stream = session.request({
    ":method": "POST",
    ":path": getMethodPath(KV.method.put),
    "content-type": "application/grpc",
  });
  const [trailers] = (await once(
    stream.end(message(encodeMessage(rpc.PutRequestSchema, PREVIOUS))),
    "response",
  )) as unknown[];
  expect(trailers).toMatchObject({ "grpc-status": "8", "grpc-retry-pushback-ms": "1000" });
});

test("a member reads nothing for a response that no client waits for", () => {
  const node = new TestNode();
  store(node, KEY, 1);
  const reads = vi.spyOn(node.backend, "getRevision");
  const { kv } = node.machine;
  const put = create(rpc.PutRequestSchema, { key: KEY, prevKv: true });
  kv.put(put, false);
  kv.txn(
    create(
      rpc.TxnRequestSchema,
      txn({
        request: { case: "requestTxn", value: txn(READ, { request: { case: "requestPut", value: put } }) },
      }),
    ),
    false,
  );
  kv.deleteRange(create(rpc.DeleteRangeRequestSchema, { ...ALL, prevKv: true }), false);
  expect(reads).not.toHaveBeenCalled();
});

test.for([
  ["values", {}],
  ["descending values with a limit", { sortOrder: rpc.RangeRequest_SortOrder.DESCEND, limit: 30n }],
  ["keys", { keysOnly: true }],
] as const)("a large range of %s is read only as fast as its client takes it", async ([, options]) => {
  const served = await serveV3();
  const session = connect(`http://${served.address}`);
  onTestFinished(() => (session.destroy(), served.close()));
  const { node } = served;
  for (let at = 0; at < 40; at++) store(node, bytes(`a${at}`.padEnd(250_000, "k")), 1000 * at);
  const request = create(rpc.RangeRequestSchema, { ...ALL, ...options });
  const { kvs, more } = decodeMessage(
    rpc.RangeResponseSchema,
    encodeMessage(RangeResultSchema, node.machine.kv.range(request)),
  );
  const reads = vi.spyOn(node.backend, "getRevision");
  const stream = session.request({
    ":method": "POST",
    ":path": getMethodPath(KV.method.range),
    "content-type": "application/grpc",
  });
  await new Promise((resolve) => {
    stream.end(message(encodeMessage(rpc.RangeRequestSchema, request))).once("readable", resolve);
  });
  for (let at = 0; at < 50; at++) await turn();
  // The length of keys without their values is known only after reading them once.
  expect(reads.mock.calls.length).toBeLessThan(request.keysOnly ? 45 : 5);
  node.applyNow("deleteRange", ALL);
  const body = await buffer(stream);
  const found = decodeMessage(rpc.RangeResponseSchema, new Uint8Array(body.subarray(5)));
  expect([body.readUInt32BE(1), found.count, found.more]).toEqual([body.length - 5, 40n, more]);
  const encodeKvs = (list: typeof kvs): Uint8Array => encodeMessage(rpc.RangeResponseSchema, { kvs: list });
  expect(Buffer.compare(encodeKvs(found.kvs), encodeKvs(kvs))).toBe(0);
});

test("a waiting candidate is charged for its large value until its call ends", async () => {
  const { api, node } = openApi();
  const budget = new MemoryBudget({ softBytes: 200 * MB, hardBytes: 200 * MB }, silentLogger);
  const socket = Object.assign(new EventEmitter(), { remoteAddress: "192.0.2.1" });
  const reservation = new Reservation(budget.open(socket as never));
  onTestFinished(() => void socket.emit("close"));
  store(node, bytes("e/leader"), 1);
  await callUnary(api, Lease.method.leaseGrant, { ID: 1n, TTL: 100n });
  const call = Object.assign(new TestCall(getMethodPath(Election.method.campaign)), { reservation });
  const request = { name: bytes("e"), lease: 1n, value: new Uint8Array(MB) };
  const campaign = callUnary(api, Election.method.campaign, request, call);
  await expect.poll(() => node.watches.watchCount).toBe(1);
  await expect.poll(() => budget.bytes).toBeGreaterThan(MB);
  call.cancel();
  await expect(campaign).rejects.toThrow("canceled");
  await expect.poll(() => budget.bytes).toBe(0);
});

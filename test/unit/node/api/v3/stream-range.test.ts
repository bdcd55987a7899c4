import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  Auth,
  KV,
  PutRequestSchema,
  RangeRequest_SortTarget,
  RangeRequestSchema,
  type RangeResponse,
  RangeResponseSchema,
  RangeStreamResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { callUnary, openServerStream, TestCall, type TestStream, waitTurns } from "./support/calls.ts";
import { bytes, enableAuth, logIn, openApi, ROOT_PASSWORD } from "./support/open.ts";

const ALL = { key: bytes("a"), rangeEnd: bytes("b") };

function withKeys(count: number, valueBytes = 1) {
  const { api, node } = openApi();
  const put = (key: string) =>
    node.machine.kv.put(create(PutRequestSchema, { key: bytes(key), value: new Uint8Array(valueBytes) }));
  for (let at = 0; at < count; at++) put(`a${at}`);
  const open = (request: MessageInitShape<typeof RangeRequestSchema>, call?: TestCall): TestStream =>
    openServerStream(
      api,
      getMethodPath(KV.method.rangeStream),
      encodeMessage(RangeRequestSchema, request),
      call,
    );
  /** Opens a stream whose client stops reading after one message. */
  const stall = async (call?: TestCall): Promise<TestStream> => {
    const stream = open(ALL, call);
    stream.room = 1;
    await waitTurns(20);
    expect(stream.written).toHaveLength(1);
    return stream;
  };
  return { api, put, open, stall };
}

async function readParts(stream: TestStream): Promise<RangeResponse[]> {
  stream.drain();
  while (stream.status === undefined) await waitTurns();
  return stream.written.map(
    (message) =>
      decodeMessage(RangeStreamResponseSchema, message).rangeResponse ?? create(RangeResponseSchema),
  );
}

const merged = (parts: readonly RangeResponse[]) => ({
  ...parts.at(-1),
  kvs: parts.flatMap(({ kvs }) => kvs),
});

test("RangeStream's messages add up to the response of Range", async () => {
  const { api, open } = withKeys(10_050);
  const ends = ["", "\0", "a", "a100", "a1001"].map((end) => ({
    key: bytes("a10"),
    rangeEnd: bytes(end),
    limit: 40n,
  }));
  const limits = [1n, 10n, 11n, 30n].flatMap((limit) => [{ limit }, { limit, revision: 31n }]);
  for (const more of [
    ...ends,
    ...limits,
    { countOnly: true, limit: 1n },
    { keysOnly: true, revision: 99n, limit: -1n },
  ]) {
    const request = { ...ALL, ...more };
    expect(merged(await readParts(open(request)))).toEqual(await callUnary(api, KV.method.range, request));
  }
});

test("RangeStream's messages double in size as in etcd, and only the last has a header and a count", async () => {
  const parts = await readParts(withKeys(75).open(ALL));
  expect(parts.map(({ kvs }) => kvs.length)).toEqual([10, 20, 40, 5]);
  expect(parts.filter(({ header, count }) => header !== undefined || count > 0n)).toEqual(parts.slice(-1));
});

test("RangeStream ends a message early when values are large", async () => {
  const parts = await readParts(withKeys(5, 600_000).open(ALL));
  expect(parts.map(({ kvs }) => kvs.length)).toEqual([2, 2, 1]);
});

test("RangeStream gives a slow client the starting revision, and fails if that is compacted", async () => {
  const { api, put, stall } = withKeys(40);
  const before = await callUnary(api, KV.method.range, ALL);
  const first = await stall();
  const second = await stall();
  put("a9");
  put("az");
  expect(merged(await readParts(first))).toEqual(before);
  await callUnary(api, KV.method.compact, { revision: 43n });
  expect(await readParts(second)).toHaveLength(1);
  expect(second.status).toBe(RPC_ERRORS.compacted);
});

test("RangeStream stops sending after the caller's role is revoked", async () => {
  const { api, stall } = withKeys(40);
  await enableAuth(api);
  const stream = await stall((await logIn(api, "alice", "a"))());
  await callUnary(
    api,
    Auth.method.userRevokeRole,
    { name: "alice", role: "ofA" },
    (await logIn(api, "root", ROOT_PASSWORD))(),
  );
  expect(await readParts(stream)).toHaveLength(1);
  expect(stream.status).toBe(RPC_ERRORS.authOldRevision);
});

test("RangeStream sends nothing while the client's other responses fill its budget", async () => {
  const stream = withKeys(1).open(ALL);
  stream.hasRoom = false;
  await waitTurns(20);
  expect(stream.written).toEqual([]);
  stream.hasRoom = true;
  expect(await readParts(stream)).toHaveLength(1);
});

test("RangeStream ends when its client cancels or the server stops", async () => {
  const { api, stall } = withKeys(40);
  const left = await stall();
  const stayed = await stall();
  left.call.cancel();
  await waitTurns();
  api.close();
  expect([left.written.length, left.status, stayed.status]).toEqual([1, undefined, RPC_ERRORS.stopped]);
});

test("RangeStream rejects a sort target without an order", async () => {
  const stream = withKeys(1).open({ ...ALL, sortTarget: RangeRequest_SortTarget.VALUE });
  expect(await readParts(stream)).toEqual([]);
  expect(stream.status).toMatchObject({ code: Code.unimplemented });
});

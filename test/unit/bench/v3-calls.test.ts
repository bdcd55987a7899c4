import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { GrpcConnection } from "#bench/load/grpc-connection.ts";
import { awaitEvents, call, prepareRange } from "#bench/load/v3-calls.ts";
import { discoverWithV3 } from "#bench/load/v3-discovery.ts";
import { fill } from "#bench/load/work.ts";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  KV,
  PutRequestSchema,
  RangeResponseSchema,
  TxnRequestSchema,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";

const HEAD_BYTES = 5;
const KEY = { key: Buffer.from("key") };

/** Starts a gRPC server that responds to the first message of each call, and returns its URL. */
async function serve(
  respond: (request: Buffer, headers: IncomingHttpHeaders) => readonly Uint8Array[],
): Promise<string> {
  const server = createServer().on("stream", (stream: ServerHttp2Stream, headers) => {
    let bytes = Buffer.alloc(0);
    stream.on("error", () => undefined);
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.on("data", (chunk: Buffer) => {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length < HEAD_BYTES + bytes.readUInt32BE(1)) return;
      stream.respond({}, { waitForTrailers: true });
      for (const message of respond(bytes.subarray(HEAD_BYTES), headers)) {
        const framed = Buffer.concat([Buffer.alloc(HEAD_BYTES), message]);
        framed.writeUInt32BE(message.length, 1);
        stream.write(framed);
      }
      stream.end();
    });
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const encodeRange = (...values: string[]): Uint8Array =>
  encodeMessage(RangeResponseSchema, { kvs: values.map((value) => ({ ...KEY, value: Buffer.from(value) })) });

test("the load generator sends its token, and messages that are larger than a frame and the window", async () => {
  const seen: unknown[] = [];
  const value = Buffer.alloc(300_000, "quorate");
  const url = await serve((request, { token }) => {
    seen.push([token, value.equals(decodeMessage(PutRequestSchema, request).value)]);
    return [new Uint8Array(0)];
  });
  using connection = await GrpcConnection.open(url, "secret");
  await Promise.all([1, 2].map(() => call(connection, KV.method.put, { ...KEY, value })));
  expect(seen).toEqual([
    ["secret", true],
    ["secret", true],
  ]);
});

test("a measured range fails if keys or values are missing", async () => {
  using connection = await GrpcConnection.open(await serve(() => [encodeRange("a", "b")]));
  await prepareRange(KEY, 2, 1)(connection);
  await expect(prepareRange(KEY, 3, 1)(connection)).rejects.toThrow("keys in a range: 2 instead of 3");
  await expect(prepareRange(KEY, 2, 256)(connection)).rejects.toThrow("instead of at least 512");
});

test.each([
  ["too few events", { events: [{}] }, "ended after 1 of 2 events"],
  ["too many events", { events: [{}, {}, {}] }, "events of a watch: 3 instead of 2"],
  ["a cancellation", { canceled: true }, "the server cancelled it"],
])("a measured watch fails on %s", async (_title, response, problem) => {
  using connection = await GrpcConnection.open(
    await serve(() => [encodeMessage(WatchResponseSchema, response)]),
  );
  await expect(awaitEvents(connection, KEY, 2)).rejects.toThrow(problem);
});

test("a simulated v3 discovery fails if a member sees a stranger", async () => {
  const url = await serve((request, headers) => {
    if (headers[":path"]?.endsWith("Put") === true) return [new Uint8Array(0)];
    return [encodeRange(request.includes("_config/size") ? "1" : "stranger")];
  });
  await expect(discoverWithV3(url, "token", 1)).rejects.toThrow(
    "the members of a token: stranger instead of infra0=",
  );
});

test("a shuffled fill writes every key once, and not in order", async () => {
  const keys: string[] = [];
  const url = await serve((request) => {
    for (const { request: put } of decodeMessage(TxnRequestSchema, request).success)
      if (put.case === "requestPut") keys.push(Buffer.from(put.value.key).toString());
    return [new Uint8Array(0)];
  });
  await fill({ url, keys: 100, valueBytes: 16, putsPerTxn: 100, isShuffled: true });
  expect([keys.length, new Set(keys).size]).toEqual([100, 100]);
  expect(keys).not.toEqual(keys.toSorted());
});

/** Single calls of the v3 API, whose responses are checked. Large responses are only counted, because decoding them is slow. */
import type { DescField, DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  KV,
  type RangeRequestSchema,
  RangeResponseSchema,
  Watch,
  type WatchCreateRequestSchema,
  WatchRequestSchema,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath, type RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { checkAtLeast, checkEqual } from "./check.ts";
import { callOnce, type GrpcConnection } from "./grpc-connection.ts";

const RANGE_PATH = getMethodPath(KV.method.range);

/** @throws EnvironmentError if the call fails. */
export async function call<I extends DescMessage, O extends DescMessage>(
  connection: GrpcConnection,
  method: RpcMethod<I, O>,
  request: MessageInitShape<I>,
): Promise<MessageShape<O>> {
  const response = await callOnce(connection, getMethodPath(method), encodeMessage(method.input, request));
  return decodeMessage(method.output, response);
}

/** Encodes a range request once. The result sends it, and fails unless it gets that many keys, each of at least `bytesEach`. */
export function prepareRange(
  request: MessageInitShape<typeof RangeRequestSchema>,
  keys: number,
  bytesEach: number,
): (connection: GrpcConnection) => Promise<void> {
  const message = encodeMessage(KV.method.range.input, request);
  return async (connection) => {
    const response = await callOnce(connection, RANGE_PATH, message);
    checkEqual("keys in a range", countField(response, RangeResponseSchema.field.kvs), keys);
    checkAtLeast("bytes of a range", response.length, keys * bytesEach);
  };
}

/** Reads a key that no load writes. */
export const checkServing = prepareRange({ key: Buffer.from("absent") }, 0, 0);

/**
 * Opens a watch, and resolves when it has got exactly `count` events. The watch ends with its connection.
 * @param onEvents Gets each encoded response that has events.
 */
export async function awaitEvents(
  connection: GrpcConnection,
  request: MessageInitShape<typeof WatchCreateRequestSchema>,
  count: number,
  onEvents?: (response: Uint8Array) => void,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const fail = (problem: string): void =>
    reject(
      new EnvironmentError("benchmark_failed", `a watch ended after ${seen} of ${count} events: ${problem}`),
    );
  let seen = 0;
  const stream = connection.open(getMethodPath(Watch.method.watch), {
    onMessage: (response) => {
      const events = countField(response, WatchResponseSchema.field.events);
      if (events > 0) onEvents?.(response);
      else if (countField(response, WatchResponseSchema.field.canceled) > 0) fail("the server cancelled it");
      seen += events;
      if (seen >= count) resolve();
    },
    onEnd: (status, text) => fail(`status ${status}: ${text}`),
  });
  const requestUnion = { case: "createRequest", value: request } as const;
  connection.send(stream, encodeMessage(WatchRequestSchema, { requestUnion }), false);
  await promise;
  checkEqual("events of a watch", seen, count);
}

function countField(message: Uint8Array, { number }: DescField): number {
  const reader = new BinaryReader(message);
  let count = 0;
  while (reader.pos < reader.len) {
    const [field, wireType] = reader.tag();
    if (field === number) count++;
    reader.skip(wireType);
  }
  return count;
}

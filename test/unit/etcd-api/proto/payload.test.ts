import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { InternalRaftRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { decodePayload } from "#etcd-api/proto/payload.ts";
import { encodeRequest } from "#etcd-api/proto/request-codec.ts";
import { Writer } from "#etcd-api/proto/wire.ts";
import { RefusedError } from "#lib/errors.ts";
import { anyRequest, request } from "./support/requests.ts";

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replaceAll(" ", ""), "hex"));

test("an entry without data decodes as an empty payload", () => {
  expect(decodePayload(new Uint8Array(0))).toEqual({ type: "empty" });
});

test("a v2 request decodes the same bare and inside an InternalRaftRequest", async () => {
  await fc.assert(
    fc.property(anyRequest, fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }), (given, id) => {
      const bare = encodeRequest(given);
      expect(decodePayload(bare)).toEqual({ type: "v2", request: given });
      for (const withId of [true, false]) {
        const writer = new Writer();
        if (withId) writer.uint64(1, id);
        writer.bytes(2, bare);
        expect(decodePayload(writer.finish())).toEqual({ type: "v2", request: given });
      }
    }),
  );
});

test("a v3 payload decodes with its request ID and operation name", () => {
  // etcdctl put a b, as etcd 3.4.23 logs it: put{key a, value b}, header{ID}
  const put = bytes("22060a0161120162 a2060b 08c2f881e6c7bfe8bed401");
  const given = create(InternalRaftRequestSchema, {
    header: { ID: 15_311_572_413_926_374_466n },
    put: { key: bytes("61"), value: bytes("62") },
  });
  expect(decodePayload(put)).toEqual({
    type: "v3",
    id: 15_311_572_413_926_374_466n,
    name: "put",
    request: given,
  });
  expect(Buffer.from(encodeMessage(InternalRaftRequestSchema, given))).toEqual(Buffer.from(put));
  expect(decodePayload(bytes("c23e00"))).toMatchObject({
    id: 0n,
    name: "auth_enable",
    request: { authEnable: {} },
  });
  expect(decodePayload(bytes("0805 2a00"))).toMatchObject({ id: 5n, name: "delete_range" });
  expect(decodePayload(bytes("e2a70400"))).toMatchObject({ type: "v3", id: 0n, name: "field_8828" });
  expect(decodePayload(bytes("a206020801"))).toMatchObject({ type: "v3", id: 1n, name: "" });
});

test("decodePayload either decodes arbitrary bytes or throws RefusedError", async () => {
  const read = (data: Uint8Array): unknown => {
    try {
      return decodePayload(data);
    } catch (error) {
      return error instanceof RefusedError ? error : new Error("not refused", { cause: error });
    }
  };
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), (data) => {
      expect(read(data)).not.toMatchObject({ message: "not refused" });
    }),
    { numRuns: 3000 },
  );
  const whole = encodeRequest(request({ id: 1n, method: "PUT", path: "/1/a", val: "b" }));
  for (let length = 1; length < whole.length; length += 1)
    expect(read(whole.subarray(0, length))).not.toMatchObject({ message: "not refused" });
});

import { type DescMessage, type MessageShape, toJsonString } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { AuthRoleAddRequestSchema, PutRequestSchema, TxnRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { getGatewayDialect } from "#node/api/v3/gateway/gateway-dialect.ts";
import { encodeJsonRequest } from "#node/api/v3/gateway/json-request.ts";
import { Random } from "#test/sim/random.ts";
import { METHODS } from "#test/support/api-methods.ts";
import { drawMessage } from "#test/unit/fuzz/random-message.ts";

const REJECTED = expect.objectContaining({
  code: Code.invalidArgument,
  message: expect.stringMatching(/^invalid JSON: /),
});

function read<S extends DescMessage>(
  schema: S,
  json: string | Uint8Array,
  version = "3.5.16",
): MessageShape<S> {
  const bytes = typeof json === "string" ? utf8Encode(json) : json;
  return decodeMessage(schema, runToEnd(encodeJsonRequest(schema, bytes, getGatewayDialect(version))));
}

test.each([{ useProtoFieldName: true }, { enumAsInteger: true }, { alwaysEmitImplicit: true }])(
  "every request keeps its meaning in JSON that is written with %j",
  (options) => {
    const random = new Random(1);
    for (const { input } of METHODS)
      for (let run = 0; run < 10; run += 1) {
        const message = drawMessage(random, input);
        const json = toJsonString(input, message, options);
        expect(read(input, json)).toEqual(decodeMessage(input, encodeMessage(input, message)));
      }
  },
);

test.each([
  ["7587862072907194117", 7_587_862_072_907_194_117n],
  ["1234567890123456800", 1_234_567_890_123_456_800n],
  ["-9223372036854775808", -(2n ** 63n)],
  ['"9223372036854775807"', 2n ** 63n - 1n],
  ['" 7\\t"', 7n],
  ["null", 0n],
])("the int64 %s is read exactly", (lease, expected) => {
  expect(read(PutRequestSchema, `{"lease":${lease}}`).lease).toBe(expected);
});

test.each([
  '""',
  '" "',
  '"-"',
  '"5 x"',
  '"0x1"',
  "{}",
  "true",
  "1.5",
  "7.5878620729072e18",
  "1e999",
  "9223372036854775808",
])("%s is rejected as an int64", (lease) => {
  expect(() => read(PutRequestSchema, `{"lease":${lease}}`)).toThrow(REJECTED);
});

test("a null does not count as a member of a oneof, and the last of several members wins", () => {
  const { compare, success } = read(
    TxnRequestSchema,
    JSON.stringify({
      compare: [{ version: 1, modRevision: 2, mod_revision: 3, value: null }],
      success: [{ request_range: null, request_put: {}, request_txn: null }],
    }),
  );
  expect(compare[0]?.targetUnion).toEqual({ case: "modRevision", value: 3n });
  expect(success[0]?.request.case).toBe("requestPut");
});

test("an unknown field is always ignored, but an unknown enum name only from 3.6 on", () => {
  const json = '{"compare":[{"target":"MODIFIED"}]}';
  expect(() => read(TxnRequestSchema, json)).toThrow('CompareTarget from JSON: "MODIFIED"');
  expect(read(TxnRequestSchema, json, "3.6.0").compare).toHaveLength(1);
  expect(read(TxnRequestSchema, '{"compare":[{"x":1,"__proto__":{}}]}').compare).toHaveLength(1);
});

test("invalid Unicode in gateway JSON is replaced with U+FFFD", () => {
  const readName = (json: string | Uint8Array): string => read(AuthRoleAddRequestSchema, json).name;
  expect(readName(Buffer.from('{"name":"a\xff"}', "latin1"))).toBe("a\ufffd");
  expect(readName('{"name":"\\ud83d\\ude00\\ud83d \\udcff\\\\\\""}')).toBe('\u{1f600}\ufffd \ufffd\\"');
});

/** Returns the key in hexadecimal, or undefined if it is rejected as invalid. */
function decodeKey(key: string, version: string): string | undefined {
  try {
    return Buffer.from(read(PutRequestSchema, JSON.stringify({ key }), version).key).toString("hex");
  } catch (error) {
    if (error instanceof RpcError && error.code === Code.invalidArgument) return undefined;
    throw error;
  }
}

test.each<[text: string, hexIn35: string | undefined, hexIn37: string | undefined]>([
  ["YQ==", "61", "61"],
  ["YWJj\n", "616263", "616263"],
  ["YQ", undefined, "61"],
  ["YQ\n", undefined, "61"],
  ["foo", undefined, "7e8a"],
  ["-_8=", undefined, "fbff"],
  ["-_8", undefined, "fbff"],
  ["_w==", undefined, "ff"],
  ["YQ==\n", "61", undefined],
  ["YQ==\r", "61", undefined],
  ["hunter2\n", undefined, undefined],
  ["YQ\r\n", undefined, undefined],
  ["YQ=\n", undefined, undefined],
  ["-/8=", undefined, undefined],
  ["YWJj*", undefined, undefined],
  ["Y===", undefined, undefined],
  ["Y=\n=\n=\n\n", undefined, undefined],
  ["YQ=", undefined, undefined],
  ["YQ=x", undefined, undefined],
  ["YQ==\nYQ==", undefined, undefined],
  ["\nYWJjY", undefined, undefined],
])("the base64 %j is read or rejected as in etcd 3.5 and 3.7", (key, hexIn35, hexIn37) => {
  expect([decodeKey(key, "3.5.16"), decodeKey(key, "3.7.0")]).toEqual([hexIn35, hexIn37]);
});

test("line breaks in base64 are ignored", () => {
  const { key } = read(PutRequestSchema, JSON.stringify({ key: "\nYW\r\nI\n=\n" }));
  expect(Buffer.from(key).toString()).toBe("ab");
});

test.each(["01", "1.", "-", "1e", "tru", "nulll", '"\\q"', '"\\u12"', '{"\\q":1}'])(
  "the invalid JSON %s is rejected even in an unknown field",
  (value) => {
    expect(() => read(PutRequestSchema, `{"x":${value}}`)).toThrow(REJECTED);
  },
);

test("gateway JSON limits the nesting depth", () => {
  const nest = (depth: number): string =>
    `${'{"success":[{"request_txn":'.repeat(depth)}{}${"}]}".repeat(depth)}`;
  expect(() => read(TxnRequestSchema, nest(290))).not.toThrow();
  for (const depth of [310, 3000, 100_000])
    expect(() => read(TxnRequestSchema, nest(depth))).toThrow(/^invalid JSON: .*depth/);
});

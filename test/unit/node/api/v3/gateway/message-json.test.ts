/** Every message of every service as JSON, and back. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { runToEnd, STEP_BYTES } from "#lib/limits/steps.ts";
import { GATEWAY_ROUTES } from "#node/api/v3/gateway/gateway.ts";
import { parseJsonFields } from "#node/api/v3/gateway/json-message.ts";
import {
  formatErrorChunk,
  formatErrorJson,
  formatMessageJson,
  generateJsonFragments,
} from "#node/api/v3/gateway/message-json.ts";
import { METHODS } from "#test/support/api-methods.ts";
import { codePoint } from "#test/support/code-point.ts";
import type { FieldDescriptor, MessageDescriptor } from "#wire/proto/descriptor.ts";
import { ENUMS, MESSAGES } from "#wire/proto/gen/descriptors.ts";
import { newKeyValue } from "#wire/proto/gen/kv.ts";
import { newRangeResponse, newResponseOp, newWatchResponse } from "#wire/proto/gen/rpc.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";

const getDescriptor = (name: string): MessageDescriptor => {
  const descriptor = MESSAGES[name];
  if (descriptor === undefined) throw new Error(`no message ${name}`);
  return descriptor;
};

function values(field: FieldDescriptor, depth: number): fc.Arbitrary<unknown> {
  switch (field.kind) {
    case "message":
      return depth > 3 ? fc.constant(undefined) : messages(getDescriptor(field.type ?? ""), depth + 1);
    case "enum":
      return fc.constantFrom(...Object.values(ENUMS[field.type ?? ""] ?? {}), 99, -1);
    case "bool":
      return fc.boolean();
    case "string":
      return fc.string({ unit: codePoint, maxLength: 20 });
    case "bytes":
      return fc.uint8Array({ maxLength: 20 });
    case "int32":
      return fc.integer();
    case "uint32":
      return fc.integer({ min: 0, max: 0xffff_ffff });
    case "int64":
      if (field.isCount === true) return fc.maxSafeInteger();
      return fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
    default:
      return field.isCount === true ? fc.maxSafeNat() : fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
  }
}

function messages(descriptor: MessageDescriptor, depth = 0): fc.Arbitrary<object> {
  const fields = descriptor.fields.map((field) => {
    const one = values(field, depth).filter((value) => field.isRepeated !== true || value !== undefined);
    const isCut = field.kind === "message" && depth > 3;
    if (isCut) return fc.constant(undefined);
    return fc.option(field.isRepeated === true ? fc.array(one, { maxLength: 3 }) : one, { nil: undefined });
  });
  return fc.tuple(...fields).map((given) => {
    const seen = new Set<string>();
    const entries = descriptor.fields.flatMap((field, at) => {
      const value = given[at];
      if (value === undefined) return [];
      if (field.oneof !== undefined) {
        if (seen.has(field.oneof)) return [];
        seen.add(field.oneof);
      }
      return [[field.property, value] as const];
    });
    return descriptor.create(Object.fromEntries(entries));
  });
}

const parseFields = (json: Uint8Array, descriptor: MessageDescriptor) =>
  runToEnd(parseJsonFields(json, descriptor));

const read = (json: string, descriptor: MessageDescriptor): object =>
  descriptor.create(parseFields(utf8Encode(json), descriptor));

test("every gRPC method has message descriptors and, except RangeStream, a gateway route", () => {
  expect(METHODS).toHaveLength(49);
  const routed = METHODS.filter(({ path }) => !path.endsWith("/RangeStream"));
  expect(new Set(Object.values(GATEWAY_ROUTES))).toEqual(new Set(routed));
  for (const { requestName, responseName } of METHODS)
    expect([getDescriptor(requestName), getDescriptor(responseName)]).toHaveLength(2);
});

test.each(Object.values(MESSAGES).map((descriptor) => [descriptor.name, descriptor] as const))(
  "%s survives a round trip through JSON and through protobuf",
  (_name, descriptor) => {
    fc.assert(
      fc.property(messages(descriptor), (message) => {
        expect(read(formatMessageJson(message, descriptor), descriptor)).toEqual(message);
        expect(descriptor.decode(descriptor.encode({ ...message }))).toEqual(message);
      }),
      { numRuns: 30 },
    );
  },
);

test("every response has the same JSON whether it is converted whole or in fragments", () => {
  for (const descriptor of METHODS.map(({ responseName }) => getDescriptor(responseName)))
    fc.assert(
      fc.property(messages(descriptor), (message) => {
        const fragments = [...generateJsonFragments(descriptor.encode({ ...message }), descriptor)];
        expect(fragments.join("")).toBe(formatMessageJson(message, descriptor));
      }),
      { numRuns: 20 },
    );
});

test("gateway JSON escapes strings as Go's encoding/json does", () => {
  const cancelReason = "<a> & \u2028 é\u0001";
  expect(
    formatMessageJson(
      newWatchResponse({ canceled: true, cancelReason }),
      getDescriptor("etcdserverpb.WatchResponse"),
    ),
  ).toBe('{"canceled":true,"cancel_reason":"\\u003ca\\u003e \\u0026 \\u2028 é\\u0001"}');
});

test("a long message becomes the same JSON in short fragments", () => {
  const descriptor = getDescriptor("etcdserverpb.TxnResponse");
  const kvs = [0, 1, 49_152, 49_153, 1_000_000].map((length) =>
    newKeyValue({ value: new Uint8Array(length).fill(length) }),
  );
  const responseRange = newRangeResponse({
    kvs: [...kvs, ...Array.from({ length: 9000 }, () => newKeyValue({ version: 1 }))],
    count: 3,
  });
  const message = { succeeded: true, responses: [newResponseOp({ responseRange })] };
  const fragments = [...generateJsonFragments(descriptor.encode(message), descriptor)];
  expect(fragments.join("") === formatMessageJson(message, descriptor)).toBe(true);
  expect(Math.max(...fragments.map(({ length }) => length))).toBeLessThan(STEP_BYTES);
});

test("a request with many values is read in steps", () => {
  const json = utf8Encode(JSON.stringify({ unknown: Array.from({ length: 5000 }, () => "a"), limit: 7 }));
  expect([...parseJsonFields(json, getDescriptor("etcdserverpb.RangeRequest"))].length).toBeGreaterThan(10);
});

test("gateway errors are encoded with their code and, if there is one, their message", () => {
  expect(formatErrorJson(new RpcError(Code.notFound, 'no "x"'))).toBe(
    '{"error":"no \\"x\\"","code":5,"message":"no \\"x\\""}',
  );
  expect(formatErrorChunk(new RpcError(Code.unknown, "a < b"))).toBe(
    '{"error":{"grpc_code":2,"http_code":500,"message":"a \\u003c b","http_status":"Internal Server Error"}}',
  );
  expect(formatErrorJson(new RpcError(Code.internal, ""))).toBe('{"code":13}');
});

/** Returns the error message for a put request, or "" if it is valid. */
function getPutError(json: string | Uint8Array): string {
  const bytes = typeof json === "string" ? utf8Encode(json) : json;
  try {
    parseFields(bytes, getDescriptor("etcdserverpb.PutRequest"));
    return "";
  } catch (error) {
    return error instanceof RpcError ? error.message : "not refused";
  }
}

test("invalid Unicode in gateway JSON is replaced with U+FFFD", () => {
  const name = (json: string | Uint8Array): unknown =>
    parseFields(
      typeof json === "string" ? utf8Encode(json) : json,
      getDescriptor("etcdserverpb.AuthRoleAddRequest"),
    );
  const notUtf8 = Buffer.concat([Buffer.from('{"name":"a'), Buffer.from([0xff]), Buffer.from('"}')]);
  expect(name(notUtf8)).toEqual({ name: "a\ufffd" });
  expect(name('{"name":"\\ud83d\\ude00\\ud83d \\\\\\""}')).toEqual({ name: '\u{1f600}\ufffd \\"' });
});

test.each([
  ["YQ", 0],
  ["YWJj*", 4],
  ["Y===", 1],
  ["YQ=", 3],
  ["YQ=x", 2],
  ["YQ==\nYQ==", 5],
  ["YWI=\r\nx", 6],
  ["\nYWJjY", 5],
])("the invalid base64 %j is reported at byte %i", (key, at) => {
  expect(getPutError(JSON.stringify({ key }))).toBe(`illegal base64 data at input byte ${at}`);
});

test.each(["01", "1.", "-", "1e", "tru", "nulll", '"\\q"', '"\\u12"', '{"\\q":1}'])(
  "the invalid JSON %s is rejected even in an unknown field",
  (value) => {
    expect(getPutError(`{"x":${value}}`)).toMatch(/^invalid JSON: /);
  },
);

test("line breaks in base64 are ignored", () => {
  const json = JSON.stringify({ key: "\nYW\r\nI\n=\n" });
  expect(read(json, getDescriptor("etcdserverpb.PutRequest"))).toMatchObject({ key: utf8Encode("ab") });
});

test.each([
  ["", expect.stringMatching(/^invalid JSON: /)],
  ["-", expect.stringMatching(/^invalid JSON: /)],
  ["5 x", expect.stringMatching(/^invalid JSON: /)],
  ["{}", "json: cannot unmarshal object into Go value of type int64"],
  ["true", "json: cannot unmarshal bool into Go value of type int64"],
  [" 7\t", ""],
  ["null", ""],
])("the quoted int64 %j is parsed as if it were unquoted", (lease, expected) => {
  expect(getPutError(`{"lease":"${lease}"}`)).toEqual(expected);
});

test("gateway JSON limits the nesting depth of messages", () => {
  const nested = (depth: number): Uint8Array =>
    utf8Encode(`${'{"success":[{"request_txn":'.repeat(depth)}{}${"}]}".repeat(depth)}`);
  const descriptor = getDescriptor("etcdserverpb.TxnRequest");
  expect(() => parseFields(nested(290), descriptor)).not.toThrow();
  expect(() => parseFields(nested(310), descriptor)).toThrow("exceeded max depth");
  const unknown = utf8Encode(`{"x":${"[".repeat(9000)}${"]".repeat(9000)}}`);
  expect(parseFields(unknown, descriptor)).toEqual({});
});

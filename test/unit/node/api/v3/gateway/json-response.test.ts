import { expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { TxnResponseSchema, WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { STEP_BYTES } from "#lib/limits/steps.ts";
import { GATEWAY_ROUTES } from "#node/api/v3/gateway/gateway.ts";
import { getGatewayDialect } from "#node/api/v3/gateway/gateway-dialect.ts";
import { formatJsonResponse, generateJsonFragments } from "#node/api/v3/gateway/json-response.ts";
import { Random } from "#test/sim/random.ts";
import { METHODS } from "#test/support/api-methods.ts";
import { drawMessage } from "#test/unit/fuzz/random-message.ts";

test("every gRPC method except RangeStream has a gateway route", () => {
  expect(METHODS).toHaveLength(49);
  const routed = METHODS.filter(({ name }) => name !== "RangeStream");
  expect(new Set(Object.values(GATEWAY_ROUTES).map(String))).toEqual(new Set(routed.map(String)));
});

test("every response has the same JSON whether it is converted whole or in fragments", () => {
  const random = new Random(1);
  for (const { output } of METHODS)
    for (let run = 0; run < 20; run += 1) {
      const message = encodeMessage(output, drawMessage(random, output));
      expect([...generateJsonFragments(output, message)].join("")).toBe(formatJsonResponse(output, message));
    }
});

test("gateway JSON escapes strings as Go's encoding/json does", () => {
  const cancelReason = "<a> & \u2028 é\u0001\udcff";
  const message = encodeMessage(WatchResponseSchema, { canceled: true, cancelReason });
  expect(formatJsonResponse(WatchResponseSchema, message)).toBe(
    '{"canceled":true,"cancel_reason":"\\u003ca\\u003e \\u0026 \\u2028 é\\u0001\\ufffd"}',
  );
});

test("a long message becomes the same JSON in short fragments", () => {
  const kvs = [
    ...[0, 1, 49_152, 49_153, 1_000_000].map((length) => ({ value: new Uint8Array(length).fill(length) })),
    ...Array.from({ length: 9000 }, () => ({ version: 1n })),
  ];
  const message = encodeMessage(TxnResponseSchema, {
    succeeded: true,
    responses: [{ response: { case: "responseRange", value: { kvs, count: 3n } } }],
  });
  const fragments = [...generateJsonFragments(TxnResponseSchema, message)];
  expect(fragments.join("") === formatJsonResponse(TxnResponseSchema, message)).toBe(true);
  expect(Math.max(...fragments.map(({ length }) => length))).toBeLessThan(STEP_BYTES);
});

test("gateway errors are encoded with their code and, if there is one, their message", () => {
  const { formatError, formatErrorChunk } = getGatewayDialect("3.5.16");
  expect(formatError(new RpcError(Code.notFound, 'no "x"'))).toBe(
    '{"error":"no \\"x\\"","code":5,"message":"no \\"x\\""}',
  );
  expect(formatErrorChunk(new RpcError(Code.unknown, "a < b"))).toBe(
    '{"error":{"grpc_code":2,"http_code":500,"message":"a \\u003c b","http_status":"Internal Server Error"}}',
  );
  expect(formatError(new RpcError(Code.internal, ""))).toBe('{"code":13}');
});

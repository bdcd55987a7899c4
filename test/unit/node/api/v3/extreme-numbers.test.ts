/** The highest and lowest 64-bit numbers in a request get a response or an RpcError, and never another exception. */

import { type DescMessage, type DescMethod, ScalarType } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { awaitWholeMessage } from "#etcd-api/server/service.ts";
import { METHODS } from "#test/support/api-methods.ts";
import { callUnary, openServerStream, openStream, TestCall, waitTurns } from "./support/calls.ts";
import { GRANT, PUT } from "./support/methods.ts";
import { bytes, type Opened, openApi } from "./support/open.ts";

type Fields = Record<string, unknown>;

const EXTREMES = new Map<ScalarType | undefined, readonly bigint[]>([
  [ScalarType.INT64, [2n ** 63n - 1n, -(2n ** 63n)]],
  [ScalarType.UINT64, [2n ** 64n - 1n, 2n ** 63n]],
]);
const KEY = bytes("a");
/** These get a request past the checks that would reject it before its number is used. */
const VALID: Fields = { key: KEY, name: KEY, peerURLs: ["http://a:1"] };

/** Yields a message for each extreme value of each 64-bit field, including those of nested messages. */
function* listVariants(schema: DescMessage, depth = 0): Generator<readonly [name: string, fields: Fields]> {
  if (depth > 3) return;
  for (const field of schema.fields) {
    const variants = field.message
      ? listVariants(field.message, depth + 1)
      : (EXTREMES.get(field.scalar) ?? []).map((value) => [String(value), value] as const);
    for (const [name, value] of variants) {
      const fields = field.oneof
        ? { [field.oneof.localName]: { case: field.localName, value } }
        : { [field.localName]: field.fieldKind === "list" ? [value] : value };
      // A condition uses only the number that its target names.
      const target = schema.field["target"]?.enum?.values.find((one) =>
        field.name.startsWith(one.name.toLowerCase()),
      );
      yield [`${field.name} ${name}`, { ...VALID, target: target?.number, ...fields }];
    }
  }
}

/** Sends a request, and resolves to the error that ends its call, if any. */
async function send({ api }: Opened, rpc: DescMethod, fields: Fields): Promise<unknown> {
  const path = getMethodPath(rpc);
  const message = encodeMessage(rpc.input, fields);
  const method = api.methods.get(path);
  const call = new TestCall(path);
  try {
    if (method?.type === "unary") return void (await awaitWholeMessage(method.handle(message, call), call));
    const stream =
      method?.type === "server_stream" ? openServerStream(api, path, message) : openStream(api, path);
    stream.send(message);
    await callUnary(api, PUT, { key: KEY });
    await waitTurns();
    return stream.status;
  } catch (error) {
    return error;
  }
}

const CASES = METHODS.map((rpc) => [rpc.name, rpc, [...listVariants(rpc.input)]] as const);

test.each(CASES.filter(([, , variants]) => variants.length > 0))(
  "%s accepts or rejects the extreme values of all its 64-bit fields",
  async (_name, rpc, variants) => {
    for (const hasLeases of [false, true])
      for (const [name, fields] of variants) {
        const opened = openApi();
        await callUnary(opened.api, PUT, { key: KEY });
        for (const id of (hasLeases && EXTREMES.get(ScalarType.INT64)) || [])
          await callUnary(opened.api, GRANT, { ID: id, TTL: 100n });
        const error = await send(opened, rpc, fields);
        const isProper =
          error === undefined ||
          error === "ok" ||
          (error instanceof RpcError && error.code !== Code.internal);
        const bugs = opened.logged.filter((line) => line.includes('"level":"error"'));
        expect([name, isProper ? undefined : error, bugs]).toEqual([name, undefined, []]);
      }
  },
);

/** Requests that would cost far more than their size are rejected, or are served in linear time. */

import { once } from "node:events";
import { request } from "node:http";
import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test, vi } from "vitest";
import { PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import type { Method } from "#etcd-api/server/service.ts";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { parseMediaType } from "#node/api/http/go-query.ts";
import { parsePeerUrls } from "#node/api/peer-urls.ts";
import { mergeRole, ROOT_ROLE } from "#node/api/v2/auth/permissions.ts";
import { stepClock } from "#test/support/stop-clock.ts";
import { serveApi } from "./v2/support/serve.ts";
import { serveGateway } from "./v3/gateway/support/serve.ts";
import { callUnary, describeRejection, TestCall, waitTurns } from "./v3/support/calls.ts";
import { MEMBER_ADD, MEMBER_UPDATE, PUT, RESIGN, TXN } from "./v3/support/methods.ts";
import { bytes, getValue, type Op, openApi } from "./v3/support/open.ts";

const DIGITS = "9".repeat(100_000);
const times = <T>(length: number, item: T): T[] => Array.from({ length }, () => item);

test.each([
  ["a long number", "kv/range", `{"limit":${DIGITS}}`, "characters in numeric literal"],
  ["a long quoted number", "kv/range", `{"limit":"${DIGITS}"}`, "must be a 64-bit decimal integer"],
  ["a long number in a stream", "lease/keepalive", `{"ID":${DIGITS}}`, "characters in numeric literal"],
  ["a long enum name", "kv/range", `{"sort_order":"${DIGITS}"}`, "cannot decode enum"],
  ["a long field name", "kv/range", `{"${DIGITS}":1}`, "bytes in a name"],
  ["a huge number as a key", "kv/range", '{"key":9007199254740993}', "cannot decode field"],
  ["too many values", "kv/txn", JSON.stringify({ success: times(17_000, {}) }), "max of 16384 values"],
  [
    "too many peer URLs",
    "cluster/member/add",
    JSON.stringify({ peerURLs: times(65, "http://a:1") }),
    "URLs are invalid",
  ],
])("the gateway rejects %s with a short message", async (_title, path, body, message) => {
  const { url } = await serveGateway();
  const response = await fetch(`${url}/v3/${path}`, { method: "POST", body });
  const text = await response.text();
  expect(text.length).toBeLessThan(500);
  expect([response.status, text]).toEqual([400, expect.stringContaining(message)]);
});

test.each([
  ["400 levels", 201, "/a".repeat(400)],
  ["600 levels", 400, "/a".repeat(600)],
  ["50 levels below a long name", 400, `/${"a".repeat(8000)}${"/a".repeat(50)}`],
  ["2,000 parameters", 400, `/a?${"x&".repeat(2000)}`],
])("a v2 write with %s gets status %i", async (_title, status, key) => {
  const { url } = await serveApi();
  for (const method of ["PUT", "POST"])
    expect((await fetch(`${url}/v2/keys/${method}${key}`, { method })).status).toBe(status);
});

test("a member may have exactly 64 peer URLs of 2,048 characters", () => {
  const buildUrl = (length: number): string => `${"http://".padEnd(length - 2, "a")}:1`;
  expect(parsePeerUrls(times(64, buildUrl(2048)))).toHaveLength(64);
  expect(() => parsePeerUrls([buildUrl(2049)])).toThrow("up to 2048 characters");
});

test("the gateway delays the rejection of a very large body, but not of a small one", async () => {
  const { url } = await serveGateway({ receiveBytesMax: 50_000 });
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const post = (body: string) =>
    once(request(`${url}/v3/kv/range`, { method: "POST" }).end(body), "response");
  let isAnswered = false;
  const large = post(`{"limit":${DIGITS}}`).finally(() => (isAnswered = true));
  const hasArrived = (): boolean => isAnswered || vi.getTimerCount() > 0;
  while (!hasArrived()) await waitTurns();
  expect(await post("x")).toMatchObject([{ statusCode: 400 }]);
  expect(isAnswered).toBe(false);
  vi.runAllTimers();
  expect(await large).toMatchObject([{ statusCode: 400 }]);
});

test("the gateway yields to the event loop between the many requests of one body", async () => {
  stepClock(0.1);
  let count = 0;
  let countAtNextTurn = 0;
  const counting: Method = {
    type: "bidi_stream",
    open(stream) {
      stream.onMessage(() => {
        if (count++ === 0) setImmediate(() => (countAtNextTurn = count));
      });
      stream.onEnd(() => stream.end());
    },
  };
  const { url } = await serveGateway({}, new Map([["/etcdserverpb.Watch/Watch", counting]]));
  await fetch(`${url}/v3/watch`, { method: "POST", body: "{}".repeat(5000) });
  expect(count).toBe(5000);
  expect(countAtNextTurn).toBeLessThan(1000);
});

const READ: Op = { request: { case: "requestRange", value: { key: bytes("a") } } };
const nest = (success: Op[]): Op => ({ request: { case: "requestTxn", value: { success } } });

test("the operations of nested transactions are limited in total", async () => {
  const { api } = openApi();
  const cube = (side: number) => ({ success: times(side, nest(times(side, nest(times(side, READ))))) });
  expect((await callUnary(api, TXN, cube(20))).succeeded).toBe(true);
  expect(await describeRejection(callUnary(api, TXN, cube(26)))).toContain("too many operations");
});

test.each([
  ["conditions", TXN, "0a00", 128 * 128, RPC_ERRORS.tooManyOps],
  ["operations with a request", TXN, "12020a00", 128 * 128, RPC_ERRORS.tooManyOps],
  ["operations that repeat their request", TXN, "12040a001200", 64 * 128, RPC_ERRORS.tooManyOps],
  ["repetitions of a nested message", RESIGN, "0a00", 1024, RPC_ERRORS.requestTooLarge],
  ["repetitions of an unknown field", RESIGN, "7800", 1024, RPC_ERRORS.requestTooLarge],
  ["peer URLs of a new member", MEMBER_ADD, "0a00", 64, RPC_ERRORS.memberBadUrls],
  ["peer URLs of an existing member", MEMBER_UPDATE, "1200", 64, RPC_ERRORS.memberBadUrls],
])("too many %s are rejected before they are decoded", (_title, rpc, field, countMax, error) => {
  const method = openApi().api.methods.get(getMethodPath(rpc));
  if (method?.type !== "unary") throw new Error("it is not unary");
  // The last byte is malformed, so a request fails differently if it is read to its end.
  const send = (count: number) => () =>
    method.handle(Buffer.from(`${field.repeat(count)}ff`, "hex"), new TestCall());
  expect(send(countMax)).toThrow("error unmarshalling request");
  expect(send(countMax + 1)).toThrow(error);
});

test("a transaction that would read more than 64 MiB is rejected before it writes", async () => {
  const { api } = openApi();
  await callUnary(api, PUT, { key: bytes("a"), value: new Uint8Array(2 ** 20) });
  const write: Op = { request: { case: "requestPut", value: { key: bytes("b"), value: bytes("written") } } };
  for (const success of [times(70, READ), [nest(times(70, READ)), write]])
    expect(await describeRejection(callUnary(api, TXN, { success }))).toContain("needs more than 64 MiB");
  expect(await getValue(api, "b")).toBeUndefined();
  expect((await callUnary(api, TXN, { success: [READ] })).responses).toHaveLength(1);
});

/** Returns the lowest CPU time of several runs. Unlike elapsed time, it does not include waiting for a core. */
function measureCpuTime(work: () => unknown): number {
  return Math.min(
    ...times(7, work).map((run) => {
      const start = process.cpuUsage();
      run();
      const { user, system } = process.cpuUsage(start);
      return user + system;
    }),
  );
}

const SIZE = 20_000;
const patterns = { read: Array.from({ length: SIZE }, (_, at) => `/${at}`), write: null };

test.each([
  ["a Content-Type with many spaces", () => parseMediaType(`a/b;c=d${" ".repeat(SIZE)}x`)],
  ["a name that is not UTF-8", () => encodeRawText("\udcff".repeat(5 * SIZE))],
  [
    "revoking many v2 permissions",
    () => mergeRole({ ...ROOT_ROLE, permissions: patterns }, { ...ROOT_ROLE, revoke: patterns }),
  ],
])("%s costs about as much as other linear work", (_title, work) => {
  expect(measureCpuTime(work)).toBeLessThan(20 * measureCpuTime(() => new Set(patterns.read)));
});

test("conditions that cover the same keys thousands of times are rejected", async () => {
  const { api, node } = openApi();
  for (let at = 0; at < 100; at++) node.machine.kv.put(create(PutRequestSchema, { key: bytes(`k${at}`) }));
  const compare = times(50, { key: bytes("k"), rangeEnd: bytes("l") });
  const nested: Op = { request: { case: "requestTxn", value: { compare } } };
  const send = (count: number) => callUnary(api, TXN, { success: times(count, nested) });
  expect(await send(20)).toMatchObject({ succeeded: true });
  await expect(send(21)).rejects.toThrow("cover too many keys");
});

/** The Lease service: granting, renewing in request order, inspecting and revoking. */

import { expect, test, vi } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { LeaseKeepAliveRequestSchema, LeaseKeepAliveResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import {
  callUnary,
  describeRejection,
  openStream,
  type TestCall,
  type TestStream,
  waitTurns,
} from "./support/calls.ts";
import { GRANT, KEEP_ALIVE, LEASES, PUT, REVOKE, TIME_TO_LIVE } from "./support/methods.ts";
import { bytes, enableAuth, logIn, openApi, ROOT_PASSWORD, text } from "./support/open.ts";

const renew = (stream: TestStream, id: bigint): void =>
  stream.send(encodeMessage(LeaseKeepAliveRequestSchema, { ID: id }));

function takeResponses(stream: TestStream): readonly string[] {
  return stream.written.splice(0).map((response) => {
    const { header, ID, TTL } = decodeMessage(LeaseKeepAliveResponseSchema, response);
    return `${ID}: ${TTL} @${header?.revision}`;
  });
}

test("LeaseGrant generates a missing ID, raises a short TTL to the minimum, and rejects a duplicate ID", async () => {
  const { api } = openApi();
  const { ID, TTL, header } = await callUnary(api, GRANT, { ID: 0n, TTL: 100n });
  expect([ID > 0n, TTL, header?.revision]).toEqual([true, 100n, 1n]);
  expect((await callUnary(api, GRANT, { ID: 7n, TTL: 1n })).TTL).toBe(2n);
  expect((await callUnary(api, LEASES, {})).leases).toMatchObject([{ ID: 7n }, { ID }]);
  expect(await describeRejection(callUnary(api, GRANT, { ID: 7n, TTL: 1n }))).toBe(
    "9 etcdserver: lease already exists",
  );
});

test("the remaining TTL is reported, with the keys for users who may read them", async () => {
  stopClock();
  const { api } = openApi();
  await callUnary(api, GRANT, { ID: 7n, TTL: 100n });
  await callUnary(api, PUT, { key: bytes("a"), lease: 7n });
  await callUnary(api, PUT, { key: bytes("z"), lease: 7n });
  vi.advanceTimersByTime(1);
  const { TTL, grantedTTL, keys, header } = await callUnary(api, TIME_TO_LIVE, { ID: 7n, keys: true });
  expect([TTL, grantedTTL, keys.map(text), header?.revision]).toEqual([99n, 100n, ["a", "z"], 3n]);
  expect(await callUnary(api, TIME_TO_LIVE, { ID: 8n, keys: true })).toMatchObject({
    ID: 8n,
    TTL: -1n,
    grantedTTL: 0n,
  });
  await enableAuth(api);
  const alice = await logIn(api, "alice", "a");
  const denied = `7 ${RPC_ERRORS.permissionDenied.message}`;
  expect(await describeRejection(callUnary(api, TIME_TO_LIVE, { ID: 7n, keys: true }, alice()))).toBe(denied);
  expect((await callUnary(api, TIME_TO_LIVE, { ID: 7n }, alice())).grantedTTL).toBe(100n);
  expect(await describeRejection(callUnary(api, REVOKE, { ID: 7n }, alice()))).toBe(denied);
});

test("with auth enabled, lease calls need a user, and listing or renewing needs access to the keys", async () => {
  const { api } = openApi();
  for (const [id, key] of [
    [7n, "a"],
    [8n, "z"],
  ] as const) {
    await callUnary(api, GRANT, { ID: id, TTL: 100n });
    await callUnary(api, PUT, { key: bytes(key), lease: id });
  }
  await enableAuth(api);
  const alice = await logIn(api, "alice", "a");
  const root = await logIn(api, "root", ROOT_PASSWORD);
  const nobody = `3 ${RPC_ERRORS.userEmpty.message}`;
  const denied = `7 ${RPC_ERRORS.permissionDenied.message}`;
  const asked = [
    callUnary(api, GRANT, { ID: 9n, TTL: 100n }),
    callUnary(api, REVOKE, { ID: 9n }),
    callUnary(api, TIME_TO_LIVE, { ID: 7n }),
    callUnary(api, LEASES, {}),
  ];
  expect(await Promise.all(asked.map(describeRejection))).toEqual(Array(4).fill(nobody));
  expect(await describeRejection(callUnary(api, LEASES, {}, alice()))).toBe(denied);
  expect((await callUnary(api, LEASES, {}, root())).leases).toHaveLength(2);

  const renewals = async (call?: TestCall): Promise<readonly unknown[]> => {
    const stream = openStream(api, KEEP_ALIVE, call);
    renew(stream, 7n);
    await waitTurns();
    renew(stream, 8n);
    await waitTurns();
    return [...takeResponses(stream), stream.status instanceof RpcError && stream.status.message];
  };
  expect(await renewals()).toEqual([RPC_ERRORS.userEmpty.message]);
  expect(await renewals(alice())).toEqual(["7: 100 @3", RPC_ERRORS.permissionDenied.message]);
  expect(await renewals(root())).toEqual(["7: 100 @3", "8: 100 @3", false]);
});

test("LeaseTimeToLive withholds the keys if permissions change during the call", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  node.applyNow("leaseGrant", { ID: 7n, TTL: 100n });
  const alice = await logIn(api, "alice", "a");
  node.catchUp = () => {
    node.applyNow("authRoleAdd", { name: "other" }, node.machine.auth.createCaller("root"));
  };
  expect(await describeRejection(callUnary(api, TIME_TO_LIVE, { ID: 7n, keys: true }, alice()))).toBe(
    `3 ${RPC_ERRORS.authOldRevision.message}`,
  );
});

test("keep-alives are answered in order, each with the revision at its arrival", async () => {
  const { api, node } = openApi();
  await callUnary(api, GRANT, { ID: 7n, TTL: 100n });
  const stream = openStream(api, KEEP_ALIVE);
  renew(stream, 7n);
  renew(stream, 8n);
  node.applyNow("put", { key: bytes("a") });
  renew(stream, 7n);
  stream.sendEnd();
  await waitTurns();
  expect([takeResponses(stream), stream.status]).toEqual([["7: 100 @1", "8: 0 @1", "7: 100 @2"], "ok"]);
});

test("a slow keep-alive response delays the later ones on its stream", async () => {
  const { api, node } = openApi();
  const later: (() => void)[] = [];
  node.leaseKeepAlive = (id) => new Promise((resolve) => later.push(() => resolve(Number(id))));
  const stream = openStream(api, KEEP_ALIVE);
  for (const id of [1n, 2n, 3n]) renew(stream, id);
  later[2]?.();
  later[1]?.();
  await waitTurns();
  expect(takeResponses(stream)).toEqual([]);
  later[0]?.();
  await waitTurns();
  expect(takeResponses(stream)).toEqual(["1: 1 @1", "2: 2 @1", "3: 3 @1"]);
});

test("a keep-alive stream is paused while too many renewals are pending or the client reads slowly", async () => {
  const { api, node } = openApi();
  const later: (() => void)[] = [];
  node.leaseKeepAlive = () => new Promise((resolve) => later.push(() => resolve(1)));
  const stream = openStream(api, KEEP_ALIVE);
  for (let at = 0; at < 300; at += 1) renew(stream, 1n);
  expect([later.length, stream.isPaused]).toEqual([256, true]);
  stream.room = 10;
  for (const settle of later.splice(0)) settle();
  await waitTurns();
  expect([stream.written.length, stream.isPaused]).toEqual([10, true]);
  stream.drain();
  expect(stream.written.length).toBe(256);
  for (const settle of later.splice(0)) settle();
  await waitTurns();
  expect(stream.written.length).toBe(300);
});

test("a failed keep-alive ends the stream after the earlier responses", async () => {
  const { api, node } = openApi();
  node.leaseKeepAlive = async (id) => {
    await waitTurns(1);
    if (id === 2n) throw RPC_ERRORS.notPrimaryLessor;
    return 5;
  };
  const stream = openStream(api, KEEP_ALIVE);
  for (const id of [1n, 2n, 3n]) renew(stream, id);
  await waitTurns();
  expect([takeResponses(stream), stream.status]).toEqual([["1: 5 @1"], RPC_ERRORS.notPrimaryLessor]);
  const closed = openStream(api, KEEP_ALIVE);
  api.close();
  expect(closed.status).toBe(RPC_ERRORS.stopped);
});

/** The Election service. */

import { expect, test } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  type LeaderKey,
  LeaderRequestSchema,
  LeaderResponseSchema,
} from "#etcd-api/proto/gen/election_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import {
  callUnary,
  describeRejection,
  openServerStream,
  TestCall,
  type TestStream,
  waitTurns,
} from "../support/calls.ts";
import { CAMPAIGN, DELETE, GRANT, LEADER, OBSERVE, PROCLAIM, RESIGN } from "../support/methods.ts";
import { bytes, enableAuth, getValue, logIn, type Opened, openApi, text } from "../support/open.ts";

const name = bytes("e");

async function openLeases(...ids: readonly bigint[]): Promise<Opened> {
  const opened = openApi();
  for (const id of ids) await callUnary(opened.api, GRANT, { ID: id, TTL: 100n });
  return opened;
}

async function campaign({ api }: Opened, lease: bigint, value: string, call?: TestCall): Promise<LeaderKey> {
  const { leader } = await callUnary(api, CAMPAIGN, { name, lease, value: bytes(value) }, call);
  if (leader === undefined) throw new Error("no leader");
  return leader;
}

/** Returns the leader as `KEY=VALUE`. */
async function readLeader({ api }: Opened): Promise<string> {
  const { kv } = await callUnary(api, LEADER, { name });
  if (kv === undefined) throw new Error("no leader");
  return `${text(kv.key)}=${text(kv.value)}`;
}

test("an election's leader can proclaim and resign, and the next candidate then leads", async () => {
  const opened = await openLeases(10n, 11n);
  const { api } = opened;
  expect(await describeRejection(callUnary(api, LEADER, { name }))).toBe("2 election: no leader");
  const first = await campaign(opened, 10n, "1");
  expect(first).toMatchObject({ name, key: bytes("e/a"), rev: 2n, lease: 10n });
  const second = campaign(opened, 11n, "2");
  await waitTurns(10);
  expect(await readLeader(opened)).toBe("e/a=1");
  await callUnary(api, PROCLAIM, { leader: first, value: bytes("1b") });
  expect(await readLeader(opened)).toBe("e/a=1b");
  await callUnary(api, RESIGN, { leader: first });
  expect((await second).rev).toBe(3n);
  expect(await readLeader(opened)).toBe("e/b=2");
  expect(await describeRejection(callUnary(api, PROCLAIM, { leader: first, value: bytes("x") }))).toBe(
    "2 election: not leader",
  );
  // Resigning a second time changes nothing.
  expect((await callUnary(api, RESIGN, { leader: first })).header?.revision).toBe(5n);
});

test("a second campaign with the same lease proclaims the new value", async () => {
  const opened = await openLeases(10n);
  const first = await campaign(opened, 10n, "1");
  expect(await campaign(opened, 10n, "2")).toEqual(first);
  expect(await readLeader(opened)).toBe("e/a=2");
});

test("a candidate that cancels its campaign is removed from the election", async () => {
  const opened = await openLeases(10n, 11n);
  await campaign(opened, 10n, "1");
  const call = new TestCall(getMethodPath(CAMPAIGN));
  const waiting = describeRejection(campaign(opened, 11n, "2", call));
  await expect.poll(() => opened.node.watches.watchCount).toBe(1);
  call.cancel();
  expect(await waiting).toBe("1 context canceled");
  await expect.poll(() => getValue(opened.api, "e/b")).toBeUndefined();
});

test("Proclaim and Resign require a leader key, and Proclaim requires an existing lease", async () => {
  const opened = await openLeases(10n);
  const { api } = opened;
  const missing = '2 "leader" field must be provided';
  expect(await describeRejection(callUnary(api, PROCLAIM, { value: name }))).toBe(missing);
  expect(await describeRejection(callUnary(api, RESIGN, {}))).toBe(missing);
  const leader = { ...(await campaign(opened, 10n, "1")), lease: 77n };
  expect(await describeRejection(callUnary(api, PROCLAIM, { leader, value: name }))).toBe(
    "2 etcdserver: requested lease not found",
  );
});

const takeResponses = (stream: TestStream): readonly string[] =>
  stream.written.splice(0).map((response) => {
    const { header, kv } = decodeMessage(LeaderResponseSchema, response);
    if (kv === undefined) throw new Error("no leader");
    return `${text(kv.key)}=${text(kv.value)}@${header?.revision}`;
  });

/** Lets pending work finish, including the delivery of past events by the watch hub. */
async function settle({ node }: Opened): Promise<void> {
  for (let i = 0; i < 5; i += 1) {
    await waitTurns();
    runToEnd(node.watches.catchUp());
  }
  await waitTurns();
}

test("an observer gets the leader at once, and then every change", async () => {
  const opened = await openLeases(10n, 11n);
  const { api, node } = opened;
  const stream = openServerStream(api, OBSERVE, encodeMessage(LeaderRequestSchema, { name }));
  await settle(opened);
  expect(takeResponses(stream)).toEqual([]);
  const first = await campaign(opened, 10n, "1");
  await settle(opened);
  expect(takeResponses(stream)).toEqual(["e/a=1@2"]);
  await callUnary(api, PROCLAIM, { leader: first, value: bytes("1b") });
  await settle(opened);
  const second = campaign(opened, 11n, "2");
  await settle(opened);
  await callUnary(api, RESIGN, { leader: first });
  await second;
  await settle(opened);
  expect(takeResponses(stream)).toEqual(["e/a=1b@3", "e/b=2@5"]);
  const late = openServerStream(api, OBSERVE, encodeMessage(LeaderRequestSchema, { name }));
  await settle(opened);
  expect(takeResponses(late)).toEqual(["e/b=2@5"]);
  stream.call.cancel();
  api.close();
  await settle(opened);
  expect([late.status, node.watches.watchCount]).toEqual([RPC_ERRORS.stopped, 0]);
});

test("an election observer does not leak listeners as leaders change", async () => {
  const opened = await openLeases(10n);
  const stream = openServerStream(opened.api, OBSERVE, encodeMessage(LeaderRequestSchema, { name }));
  const counts: number[] = [];
  for (const value of ["1", "2", "3"]) {
    const leader = await campaign(opened, 10n, value);
    await settle(opened);
    await callUnary(opened.api, RESIGN, { leader });
    await settle(opened);
    counts.push(stream.call.listenerCount);
  }
  expect(takeResponses(stream)).toHaveLength(3);
  expect(new Set(counts).size).toBe(1);
});

test("a slow observer gets its updates later", async () => {
  const opened = await openLeases(10n);
  const { api } = opened;
  const leader = await campaign(opened, 10n, "1");
  const stream = openServerStream(api, OBSERVE, encodeMessage(LeaderRequestSchema, { name }));
  stream.room = 1;
  for (const value of ["2", "3"]) await callUnary(api, PROCLAIM, { leader, value: bytes(value) });
  await settle(opened);
  expect(stream.written.length).toBe(1);
  stream.drain();
  await settle(opened);
  expect(takeResponses(stream).at(-1)).toBe("e/a=3@4");
});

test("an election observer that requires a Raft leader ends without one, and leaves no watch", async () => {
  const opened = await openLeases(10n);
  const { api, node } = opened;
  await campaign(opened, 10n, "1");
  const call = new TestCall(OBSERVE, { hasleader: "true" });
  const stream = openServerStream(api, OBSERVE, encodeMessage(LeaderRequestSchema, { name }), call);
  await settle(opened);
  expect(node.watches.watchCount).toBe(1);
  node.leader = 0n;
  await expect.poll(() => stream.status).toBe(RPC_ERRORS.noLeader);
  await expect.poll(() => node.watches.watchCount).toBe(0);
});

test("an observer without permission gets an empty stream, as from etcd", async () => {
  const opened = await openLeases(10n);
  const { api } = opened;
  await enableAuth(api);
  const alice = await logIn(api, "alice", "a");
  const stream = openServerStream(api, OBSERVE, encodeMessage(LeaderRequestSchema, { name }), alice());
  await expect.poll(() => stream.status).toBe("ok");
  expect(stream.written).toEqual([]);
  const deletion = { key: bytes("a") };
  expect((await callUnary(api, DELETE, deletion, alice())).deleted).toBe(0n);
});

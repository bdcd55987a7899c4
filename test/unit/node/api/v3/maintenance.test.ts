/** Alarms, status, hashes, snapshots, and who may ask for them. */

import { createHash } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmType,
  DefragmentResponseSchema,
  MoveLeaderResponseSchema,
  SnapshotResponseSchema,
  StatusResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import {
  callUnary,
  describeRejection,
  openServerStream,
  TestCall,
  type TestStream,
  waitTurns,
} from "./support/calls.ts";
import {
  ALARM,
  DEFRAGMENT,
  DOWNGRADE,
  HASH,
  HASH_KV,
  MOVE_LEADER,
  PUT,
  SNAPSHOT,
  STATUS,
} from "./support/methods.ts";
import { bytes, enableAuth, logIn, openApi, ROOT_PASSWORD } from "./support/open.ts";

const NOTHING = new Uint8Array(0);

test("Status reports the member's version, indexes, database size, leader and alarms", async () => {
  const { api, node } = openApi();
  await callUnary(api, PUT, { key: bytes("a") });
  node.leader = 0n;
  await callUnary(api, ALARM, {
    action: AlarmRequest_AlarmAction.ACTIVATE,
    memberID: 7n,
    alarm: AlarmType.NOSPACE,
  });
  node.machine.alarms.activate(0n, AlarmType.CORRUPT);
  expect(await callUnary(api, STATUS, {})).toEqual(
    create(StatusResponseSchema, {
      header: { clusterId: node.clusterId, memberId: node.memberId, revision: 2n, raftTerm: 2n },
      version: "3.5.16",
      dbSize: BigInt(node.dbSize),
      leader: 0n,
      raftIndex: 2n,
      raftTerm: 2n,
      raftAppliedIndex: 2n,
      errors: ["etcdserver: no leader", "memberID:7 alarm:NOSPACE ", "alarm:CORRUPT "],
      dbSizeInUse: BigInt(node.dbSizeInUse),
      storageVersion: "",
      dbSizeQuota: 0n,
      isLearner: false,
    }),
  );
});

test("Alarm rejects an unknown action or type, which would crash etcd, before it is proposed", async () => {
  const { api, node } = openApi();
  for (const request of [
    { action: AlarmRequest_AlarmAction.ACTIVATE, memberID: 7n, alarm: 3 },
    { action: AlarmRequest_AlarmAction.ACTIVATE, memberID: 7n, alarm: -1 },
    { action: 3, memberID: 7n, alarm: AlarmType.NOSPACE },
    { action: -1, memberID: 7n, alarm: AlarmType.NOSPACE },
  ]) {
    expect(await describeRejection(callUnary(api, ALARM, request as never))).toBe(
      `3 ${RPC_ERRORS.invalidAlarm.message}`,
    );
  }
  expect(node.proposed).toEqual([]);
});

test("any client may list alarms, but only root may activate or deactivate them", async () => {
  const { api } = openApi();
  const raised = { action: AlarmRequest_AlarmAction.ACTIVATE, memberID: 7n, alarm: AlarmType.NOSPACE };
  expect((await callUnary(api, ALARM, raised)).alarms).toMatchObject([
    { memberID: 7n, alarm: AlarmType.NOSPACE },
  ]);
  await enableAuth(api);
  const all = { action: AlarmRequest_AlarmAction.GET, memberID: 0n, alarm: AlarmType.NONE };
  const { alarms, header } = await callUnary(api, ALARM, all);
  expect([alarms.length, header?.revision]).toEqual([1, 1n]);
  const ended = { ...raised, action: AlarmRequest_AlarmAction.DEACTIVATE };
  const alice = await logIn(api, "alice", "a");
  for (const request of [raised, ended]) {
    expect(await describeRejection(callUnary(api, ALARM, request))).toBe(`3 ${RPC_ERRORS.userEmpty.message}`);
    expect(await describeRejection(callUnary(api, ALARM, request, alice()))).toBe(
      `7 ${RPC_ERRORS.permissionDenied.message}`,
    );
  }
  const root = await logIn(api, "root", ROOT_PASSWORD);
  expect((await callUnary(api, ALARM, ended, root())).alarms).toHaveLength(1);
  expect((await callUnary(api, ALARM, all)).alarms).toEqual([]);
});

test("HashKV covers the keys up to a revision, and differs from the database Hash", async () => {
  const { api } = openApi();
  await callUnary(api, PUT, { key: bytes("a"), value: bytes("1") });
  const before = await callUnary(api, HASH_KV, { revision: 0n });
  await callUnary(api, PUT, { key: bytes("a"), value: bytes("2") });
  const now = await callUnary(api, HASH_KV, { revision: 2n });
  expect([now.hash, now.compactRevision, now.header?.revision]).toEqual([before.hash, -1n, 3n]);
  const { hash, header } = await callUnary(api, HASH, {});
  expect([hash === now.hash, header?.revision]).toEqual([false, 3n]);
});

test("Hash, HashKV, Defragment and Snapshot reject non-root callers with etcd's messages", async () => {
  const { api, node } = openApi();
  const defragment = vi.spyOn(node, "defragment");
  await enableAuth(api);
  const alice = await logIn(api, "alice", "a");
  for (const [call, refusal] of [
    [undefined, "2 auth: user name is empty"],
    [alice, "2 auth: permission denied"],
    [(): TestCall => new TestCall("", { token: "x.1" }), "2 auth: invalid auth token"],
  ] as const) {
    expect(await describeRejection(callUnary(api, HASH, {}, call?.()))).toBe(refusal);
    expect(await describeRejection(callUnary(api, HASH_KV, { revision: 0n }, call?.()))).toBe(refusal);
    expect(await describeRejection(callUnary(api, DEFRAGMENT, {}, call?.()))).toBe(refusal);
    const stream = openServerStream(api, SNAPSHOT, NOTHING, call?.());
    await waitTurns();
    expect([stream.status instanceof RpcError && stream.status.message, stream.written.length]).toEqual([
      refusal.slice(2),
      0,
    ]);
  }
  const root = await logIn(api, "root", ROOT_PASSWORD);
  expect(await callUnary(api, DEFRAGMENT, {}, root())).toEqual(create(DefragmentResponseSchema));
  expect(defragment).toHaveBeenCalledOnce();
});

test("only root may call MoveLeader and Downgrade", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  const alice = await logIn(api, "alice", "a");
  for (const [call, refusal] of [
    [undefined, `3 ${RPC_ERRORS.userEmpty.message}`],
    [alice, `7 ${RPC_ERRORS.permissionDenied.message}`],
  ] as const) {
    expect(await describeRejection(callUnary(api, MOVE_LEADER, { targetID: 7n }, call?.()))).toBe(refusal);
    expect(await describeRejection(callUnary(api, DOWNGRADE, { version: "3.4" }, call?.()))).toBe(refusal);
  }
  const root = await logIn(api, "root", ROOT_PASSWORD);
  await callUnary(api, MOVE_LEADER, { targetID: 7n }, root());
  expect(node.transfers).toEqual([7n]);
  expect((await callUnary(api, DOWNGRADE, { version: "3.4" }, root())).version).toBe("3.5.0");
});

test("MoveLeader succeeds only on the leader", async () => {
  const { api, node } = openApi();
  expect(await callUnary(api, MOVE_LEADER, { targetID: 7n })).toEqual(create(MoveLeaderResponseSchema));
  expect(node.transfers).toEqual([7n]);
  node.isLeader = false;
  expect(await describeRejection(callUnary(api, MOVE_LEADER, { targetID: 7n }))).toBe(
    "9 etcdserver: not leader",
  );
});

test("Downgrade responds with the cluster version", async () => {
  const { api } = openApi();
  const { version, header } = await callUnary(api, DOWNGRADE, { version: "3.4" });
  expect([version, header?.revision]).toEqual(["3.5.0", 1n]);
});

/** Yields chunks of these sizes, with varying bytes. */
async function* generateChunks(sizes: readonly number[]): AsyncGenerator<Uint8Array, void> {
  let next = 0;
  for (const size of sizes) {
    await waitTurns(1);
    yield Uint8Array.from({ length: size }, () => (next += 7) & 0xff);
  }
}

async function waitForEnd(stream: TestStream): Promise<void> {
  await expect.poll(() => stream.status).toBeDefined();
}

test("a snapshot is sent in blobs of 32 KiB, followed by its SHA-256 hash", async () => {
  const { api, node } = openApi();
  for (const sizes of [[100_000], [10, 40_000, 1, 65_536, 20_000], [32_768, 32_768], [5]]) {
    const size = sizes.reduce((sum, each) => sum + each);
    Object.assign(node, { snapshotChunks: generateChunks(sizes), snapshotSize: size });
    const stream = openServerStream(api, SNAPSHOT, NOTHING);
    await waitForEnd(stream);
    const sent = stream.written.map((message) => decodeMessage(SnapshotResponseSchema, message));
    const blobs = sent.slice(0, -1).map(({ blob }) => Buffer.from(blob));
    const whole = Buffer.concat(blobs);
    expect([whole.length, stream.status]).toEqual([size, "ok"]);
    expect(blobs.slice(0, -1).every(({ length }) => length === 32_768)).toBe(true);
    let left = size;
    for (const { blob, remainingBytes } of sent.slice(0, -1))
      expect(remainingBytes).toBe(BigInt((left -= blob.length)));
    const digest = createHash("sha256").update(whole).digest();
    expect(sent.at(-1)).toEqual(create(SnapshotResponseSchema, { blob: new Uint8Array(digest) }));
  }
});

test.for([
  { unsentBytes: 100_000, kept: [0, 0, 262_144] },
  { unsentBytes: 300_000, kept: [262_144, 262_144, 262_144] },
])(
  "a snapshot's chunks are freed only once they are sent: $unsentBytes unsent",
  async ({ unsentBytes, kept }) => {
    const { api, node } = openApi();
    const chunks = kept.map(() => new Uint8Array(262_144));
    Object.assign(node, { snapshotChunks: ReadableStream.from(chunks), snapshotSize: 3 * 262_144 });
    const stream = openServerStream(api, SNAPSHOT, NOTHING);
    stream.unsentBytes = unsentBytes;
    await waitForEnd(stream);
    expect(chunks.map(({ length }) => length)).toEqual(kept);
  },
);

test("Snapshot applies back-pressure to a slow reader, and is released when the client cancels", async () => {
  const { api, node } = openApi();
  let isOpen = true;
  async function* endless(): AsyncGenerator<Uint8Array, void> {
    try {
      for (;;) {
        await waitTurns(1);
        yield new Uint8Array(32_768);
      }
    } finally {
      isOpen = false;
    }
  }
  Object.assign(node, { snapshotChunks: endless(), snapshotSize: 1e9 });
  const call = new TestCall(SNAPSHOT);
  const stream = openServerStream(api, SNAPSHOT, NOTHING, call);
  stream.room = 3;
  await waitTurns(20);
  expect([stream.written.length, isOpen]).toEqual([3, true]);
  stream.drain(2);
  await waitTurns(20);
  expect(stream.written.length).toBe(5);
  call.cancel();
  await waitTurns(20);
  expect([stream.written.length, isOpen]).toEqual([5, false]);
});

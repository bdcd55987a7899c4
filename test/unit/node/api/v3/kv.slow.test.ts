/** Puts, reads, deletes, transactions and compactions, and what is rejected before it gets into the log. */

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, onTestFinished, test, vi } from "vitest";
import { Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import { Compare_CompareTarget, type CompareSchema, PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { stepClock } from "#test/support/stop-clock.ts";
import { callUnary, describeRejection, TestCall, waitTurns } from "./support/calls.ts";
import { COMPACT, DELETE, PUT, RANGE, TXN } from "./support/methods.ts";
import {
  bytes,
  enableAuth,
  getValue,
  logIn,
  type Op,
  openApi,
  ROOT_PASSWORD,
  type Txn,
} from "./support/open.ts";

const put = (key: string, value = ""): Op => ({
  request: { case: "requestPut", value: { key: bytes(key), value: bytes(value) } },
});
const get = (key: string, revision = 0n): Op => ({
  request: { case: "requestRange", value: { key: bytes(key), revision } },
});
const nested = (...success: Op[]): Op => ({ request: { case: "requestTxn", value: { success } } });

test("KV response headers carry the cluster ID, member ID, term and current revision", async () => {
  const { api, node } = openApi();
  const { header } = await callUnary(api, PUT, { key: bytes("a"), value: bytes("1") });
  const { clusterId, memberId } = node;
  expect(header).toMatchObject({ clusterId, memberId, revision: 2n, raftTerm: 2n });
  const range = await callUnary(api, RANGE, { key: bytes("a"), revision: 1n });
  // The header has the current revision, not the requested one.
  expect([range.header?.revision, range.count]).toEqual([2n, 0n]);
  const deleted = await callUnary(api, DELETE, { key: bytes("none") });
  expect([deleted.header?.revision, deleted.deleted]).toEqual([2n, 0n]);
});

test("a range is linearizable unless the request is serializable", async () => {
  const { api, node } = openApi();
  node.catchUp = () => {
    node.applyNow("put", { key: bytes("a"), value: bytes("new") });
  };
  const serializable = { key: bytes("a"), serializable: true };
  expect((await callUnary(api, RANGE, serializable)).count).toBe(0n);
  expect(node.linearized).toBe(0);
  expect(await getValue(api, "a")).toBe("new");
  expect(node.linearized).toBe(1);
});

test("a read-only transaction is not proposed to Raft, unless it is nested", async () => {
  const { api, node } = openApi();
  const ranges: Txn = { success: [get("a")] };
  await callUnary(api, TXN, ranges);
  expect([node.linearized, node.proposed.length]).toEqual([1, 0]);
  const requestRange = { key: bytes("a"), serializable: true };
  await callUnary(api, TXN, { success: [{ request: { case: "requestRange", value: requestRange } }] });
  await callUnary(api, TXN, {});
  expect([node.linearized, node.proposed.length]).toEqual([1, 0]);
  await callUnary(api, TXN, { success: [nested(get("a"))] });
  expect(node.proposed.map(({ kind }) => kind)).toEqual(["txn"]);
});

test.each([
  ["a range without a key", RANGE, {}, RPC_ERRORS.emptyKey],
  [
    "a range with an unknown sort target",
    RANGE,
    { key: bytes("a"), sortTarget: 5 },
    RPC_ERRORS.invalidSortOption,
  ],
  ["a put without a key", PUT, {}, RPC_ERRORS.emptyKey],
  [
    "a put with both a value and ignore_value",
    PUT,
    { key: bytes("a"), value: bytes("1"), ignoreValue: true },
    RPC_ERRORS.valueProvided,
  ],
  [
    "a put with both a lease and ignore_lease",
    PUT,
    { key: bytes("a"), lease: 1n, ignoreLease: true },
    RPC_ERRORS.leaseProvided,
  ],
  ["a deletion without a key", DELETE, {}, RPC_ERRORS.emptyKey],
  ["a transaction with an empty operation", TXN, { success: [{}] }, RPC_ERRORS.keyNotFound],
  ["a transaction that puts a key twice", TXN, { success: [put("a"), put("a")] }, RPC_ERRORS.duplicateKey],
  [
    "a transaction with too many operations",
    TXN,
    { failure: Array.from({ length: 129 }, (_, at) => put(`${at}`)) },
    RPC_ERRORS.tooManyOps,
  ],
  ["a comparison without a key", TXN, { compare: [{}], success: [put("a")] }, RPC_ERRORS.emptyKey],
] as const)("%s is rejected before it is proposed", async (_what, method, request, error) => {
  const { api, node } = openApi();
  expect(await describeRejection(callUnary(api, method as typeof RANGE, request as never))).toBe(
    `${error.code} ${error.message}`,
  );
  expect([node.proposed.length, node.linearized]).toEqual([0, 0]);
});

test("a transaction that reads a future or compacted revision is rejected before it is proposed", async () => {
  const { api, node } = openApi();
  await callUnary(api, PUT, { key: bytes("a"), value: bytes("1") });
  const future = { success: [put("b"), get("a", 10n)] };
  expect(await describeRejection(callUnary(api, TXN, future))).toContain(
    "11 etcdserver: mvcc: required revision is a future",
  );
  await callUnary(api, COMPACT, { revision: 2n });
  const compacted = { success: [put("b"), get("a", 1n)] };
  expect(await describeRejection(callUnary(api, TXN, compacted))).toContain(
    "required revision has been compacted",
  );
  expect(node.proposed.filter(({ kind }) => kind === "txn")).toEqual([]);
  expect(await getValue(api, "b")).toBeUndefined();
  // The same read is accepted if it is in the branch that is not taken.
  const compare = [
    {
      key: bytes("a"),
      target: Compare_CompareTarget.VERSION,
      targetUnion: { case: "version", value: 5n } as const,
    },
  ];
  await callUnary(api, TXN, { compare, success: [get("a", 10n)], failure: [put("b", "2")] });
  expect(await getValue(api, "b")).toBe("2");
});

test("a member that is behind catches up before it rejects a future revision", async () => {
  const { api, node } = openApi();
  node.catchUp = () => {
    node.applyNow("put", { key: bytes("a"), value: bytes("1") });
  };
  const { responses } = await callUnary(api, TXN, { success: [get("a", 2n), put("b")] });
  expect(responses[0]?.response).toMatchObject({ case: "responseRange", value: { count: 1n } });
});

test("a put over the quota is rejected and raises the NOSPACE alarm", async () => {
  const { api, node } = openApi({ quotaBytes: 2000 });
  await callUnary(api, PUT, { key: bytes("a"), value: new Uint8Array(1000) });
  const error = `${RPC_ERRORS.noSpace.code} ${RPC_ERRORS.noSpace.message}`;
  const large = { key: bytes("a"), value: new Uint8Array(1000) };
  expect(await describeRejection(callUnary(api, PUT, large))).toBe(error);
  expect(node.proposed.map(({ kind }) => kind)).toEqual(["put", "alarm"]);
  expect(node.machine.alarms.get(0)).toMatchObject([{ memberID: node.memberId, alarm: 1 }]);
  // During the alarm, even a put that would fit is rejected.
  expect(await describeRejection(callUnary(api, PUT, { key: bytes("b") }))).toBe(error);
  await callUnary(api, DELETE, { key: bytes("a") });
});

test("a physical compaction is answered only after it has finished", async () => {
  const { api, node } = openApi();
  for (const value of ["1", "2", "3"]) await callUnary(api, PUT, { key: bytes("a"), value: bytes(value) });
  await callUnary(api, COMPACT, { revision: 3n });
  const { header } = await callUnary(api, COMPACT, { revision: 4n, physical: true });
  expect(header?.revision).toBe(4n);
  expect(node.machine.kv.finishedCompactRevision).toBe(4);
  expect(await describeRejection(callUnary(api, COMPACT, { revision: 4n }))).toContain("has been compacted");
});

test("a long range is read in slices at one revision, while writes continue", async () => {
  const { api, node } = openApi();
  const keys = 30_000;
  for (let at = 0; at < keys; at += 1)
    node.machine.kv.put(
      create(PutRequestSchema, { key: bytes(`k${String(at).padStart(5, "0")}`), value: bytes("1") }),
    );
  const request = { key: bytes("k"), rangeEnd: bytes("l") };
  const reading = callUnary(api, RANGE, request);
  await callUnary(api, DELETE, { key: bytes("k29999") });
  const { kvs, count } = await reading;
  expect([kvs.length, count]).toEqual([keys, BigInt(keys)]);
  // A cancelled call stops reading.
  const call = new TestCall(getMethodPath(RANGE));
  const lost = callUnary(api, RANGE, request, call);
  call.cancel();
  await expect(lost).rejects.toThrow("context canceled");
});

function openWithKeys(count: number): ReturnType<typeof openApi> {
  const opened = openApi();
  for (let at = 0; at < count; at += 1)
    opened.node.machine.kv.put(create(PutRequestSchema, { key: bytes(`k${at}`) }));
  return opened;
}

const ALL_KEYS = { key: bytes("k"), rangeEnd: bytes("l") };

test("a short read is answered before the long reads that began a turn earlier", async () => {
  const { api } = openWithKeys(30_000);
  stepClock(1);
  const order: string[] = [];
  const requestRange = ALL_KEYS;
  const long = [
    callUnary(api, RANGE, requestRange),
    callUnary(api, TXN, { success: [{ request: { case: "requestRange", value: requestRange } }] }),
    callUnary(api, TXN, { success: [{ request: { case: "requestRange", value: requestRange } }, put("z")] }),
  ].map((answer) => answer.then(() => order.push("long")));
  await waitTurns(1);
  await getValue(api, "k1");
  order.push("short");
  await Promise.all(long);
  expect(order).toEqual(["short", "long", "long", "long"]);
});

test("a long deletion returns all previous values, even if a compaction follows at once", async () => {
  const { api, node } = openWithKeys(30_000);
  const { kv } = node.machine;
  const deleting = callUnary(api, DELETE, { ...ALL_KEYS, prevKv: true });
  while (kv.keyCount > 0) await waitTurns(1);
  kv.compact(kv.revision);
  for (let at = 0; at < 100; at += 1) kv.compactSlice();
  expect((await deleting).prevKvs).toHaveLength(30_000);
  for (let at = 0; at < 100; at += 1) kv.compactSlice();
  expect(kv.finishedCompactRevision).toBe(kv.revision);
});

test("a slow read-only transaction delays a compaction for a minute at most", async () => {
  const { api, node } = openWithKeys(30_000);
  const { kv } = node.machine;
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const holds = vi.spyOn(kv, "hold");
  const read: Op = { request: { case: "requestRange", value: { ...ALL_KEYS, keysOnly: true } } };
  const reading = describeRejection(callUnary(api, TXN, { success: [read, read, read] }));
  while (holds.mock.calls.length === 0) await waitTurns(1);
  kv.compact(kv.revision);
  vi.advanceTimersByTime(60_000);
  for (let at = 0; at < 100; at += 1) kv.compactSlice();
  expect(kv.finishedCompactRevision).toBe(kv.revision);
  expect(await reading).toContain("compacted");
});

test("a transaction may compare more than 10,000 values only if it does not write", async () => {
  const { api } = openWithKeys(10_001);
  const compare = [{ ...ALL_KEYS, target: Compare_CompareTarget.VALUE }];
  expect((await callUnary(api, TXN, { compare })).succeeded).toBe(true);
  const writing = callUnary(api, TXN, { compare, success: [put("z")] });
  expect(await describeRejection(writing)).toContain("cover too many keys");
});

const comparing = (count: number, compare: MessageInitShape<typeof CompareSchema>): Txn => ({
  compare: Array.from({ length: count }, () => compare),
  success: [put("z")],
});

test("deleted keys count towards the limit on conditions until they are compacted", async () => {
  const { api, node } = openWithKeys(2000);
  const { kv } = node.machine;
  await callUnary(api, DELETE, ALL_KEYS);
  expect(await describeRejection(callUnary(api, TXN, comparing(128, ALL_KEYS)))).toContain(
    "cover too many keys",
  );
  await callUnary(api, PUT, { key: bytes("a") });
  kv.compact(kv.revision);
  while (kv.compactSlice());
  expect((await callUnary(api, TXN, comparing(128, ALL_KEYS))).responses).toBeDefined();
});

test("a transaction that writes may compare 64 MiB of stored values at most", async () => {
  const { api } = openApi();
  const compare = { key: bytes("a"), target: Compare_CompareTarget.LEASE };
  await callUnary(api, PUT, { key: compare.key, value: new Uint8Array(2 ** 20) });
  expect((await callUnary(api, TXN, comparing(63, compare))).succeeded).toBe(true);
  expect(await describeRejection(callUnary(api, TXN, comparing(64, compare)))).toContain(
    "cover too many keys",
  );
});

test("conditions are also limited for keys that appear after their transaction has arrived", async () => {
  const { api, node } = openApi();
  const inner: Op = {
    request: { case: "requestTxn", value: { compare: Array.from({ length: 60 }, () => ALL_KEYS) } },
  };
  const many = { success: [put("z"), ...Array.from({ length: 60 }, () => inner)] };
  expect(await describeRejection(callUnary(api, TXN, many))).toContain("cover too many keys");
  const waiting = describeRejection(callUnary(api, TXN, comparing(128, ALL_KEYS)));
  for (let at = 0; at < 2000; at++) node.machine.kv.put(create(PutRequestSchema, { key: bytes(`k${at}`) }));
  expect(await waiting).toContain("cover too many keys");
});

test("a KV request without permission, even a nested one, is rejected before it is proposed", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  const alice = await logIn(api, "alice", "a");
  const before = node.proposed.length;
  const denied = `${RPC_ERRORS.permissionDenied.code} ${RPC_ERRORS.permissionDenied.message}`;
  for (const pending of [
    () => callUnary(api, PUT, { key: bytes("z") }, alice()),
    () => callUnary(api, RANGE, { key: bytes("z") }, alice()),
    () => callUnary(api, TXN, { success: [get("z")] }, alice()),
    () => callUnary(api, TXN, { success: [put("a"), get("z")] }, alice()),
    () => callUnary(api, TXN, { success: [nested(put("z"))] }, alice()),
    () => callUnary(api, TXN, { success: [nested(get("z"))] }, alice()),
  ])
    expect(await describeRejection(pending())).toBe(denied);
  expect(node.proposed.length).toBe(before);
  await callUnary(api, TXN, { success: [nested(put("a", "1"))] }, alice());
  expect(await getValue(api, "a", alice())).toBe("1");
  expect(node.proposed.at(-1)?.caller).toEqual({
    username: "alice",
    authRevision: node.machine.auth.revision,
  });
  expect(await describeRejection(callUnary(api, PUT, { key: bytes("a") }))).toBe(
    `${RPC_ERRORS.userEmpty.code} ${RPC_ERRORS.userEmpty.message}`,
  );
});

test("a lagging member catches up before it denies a request or allows a nested transaction", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  const alice = await logIn(api, "alice", "a");
  const call = alice();
  node.catchUp = () => {
    const root = node.machine.auth.createCaller("root");
    const perm = { permType: Permission_Type.READWRITE, key: bytes("z"), rangeEnd: bytes("") };
    node.applyNow("authRoleGrantPermission", { name: "ofA", perm }, root);
  };
  await callUnary(api, PUT, { key: bytes("z"), value: bytes("1") }, call);
  node.catchUp = () => {
    const root = node.machine.auth.createCaller("root");
    const given = { role: "ofA", key: bytes("z"), rangeEnd: bytes("") };
    node.applyNow("authRoleRevokePermission", given, root);
  };
  const before = node.proposed.length;
  expect(await describeRejection(callUnary(api, TXN, { success: [nested(put("z"))] }, alice()))).toContain(
    "permission denied",
  );
  expect(node.proposed.length).toBe(before);
  const root = await logIn(api, "root", ROOT_PASSWORD);
  expect(await getValue(api, "z", root())).toBe("1");
});

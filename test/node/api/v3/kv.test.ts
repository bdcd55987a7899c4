/** Puts, reads, deletes, transactions and compactions, and what is refused before it gets into the log. */
import { expect, test } from "vitest";
import {
  CompareTarget,
  newCompactionRequest,
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newTxnRequest,
  type RequestOp,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { ask, refusalOf, TestCall, turns } from "./support/calls.ts";
import { COMPACT, DELETE, PUT, RANGE, TXN } from "./support/methods.ts";
import { bytes, callOf, enableAuth, openApi, ROOT_PASSWORD, valueOf } from "./support/open.ts";

const put = (key: string, value = ""): RequestOp =>
  newRequestOp({ requestPut: newPutRequest({ key: bytes(key), value: bytes(value) }) });
const get = (key: string, revision = 0): RequestOp =>
  newRequestOp({ requestRange: newRangeRequest({ key: bytes(key), revision }) });
const nested = (...success: RequestOp[]): RequestOp =>
  newRequestOp({ requestTxn: newTxnRequest({ success }) });

test("answers say which cluster, member, term and revision they are of", async () => {
  const { api, node } = openApi();
  const { header } = await ask(api, PUT, newPutRequest({ key: bytes("a"), value: bytes("1") }));
  const { clusterId, memberId } = node;
  expect(header).toEqual({ clusterId, memberId, revision: 2, raftTerm: 2 });
  const range = await ask(api, RANGE, newRangeRequest({ key: bytes("a"), revision: 1 }));
  // The current one, whatever was asked for.
  expect([range.header?.revision, range.count]).toEqual([2, 0]);
  const deleted = await ask(api, DELETE, newDeleteRangeRequest({ key: bytes("none") }));
  expect([deleted.header?.revision, deleted.deleted]).toEqual([2, 0]);
});

test("a read is linearizable, unless it is asked for as a serializable one", async () => {
  const { api, node } = openApi();
  node.catchUp = () => {
    node.applyNow("put", newPutRequest({ key: bytes("a"), value: bytes("new") }));
  };
  const serializable = newRangeRequest({ key: bytes("a"), serializable: true });
  expect((await ask(api, RANGE, serializable)).count).toBe(0);
  expect(node.linearized).toBe(0);
  expect(await valueOf(api, "a")).toBe("new");
  expect(node.linearized).toBe(1);
});

test("a transaction that only reads does not go through the log", async () => {
  const { api, node } = openApi();
  const ranges = newTxnRequest({ success: [get("a")] });
  await ask(api, TXN, ranges);
  expect([node.linearized, node.proposed.length]).toEqual([1, 0]);
  const requestRange = newRangeRequest({ key: bytes("a"), serializable: true });
  await ask(api, TXN, newTxnRequest({ success: [newRequestOp({ requestRange })] }));
  await ask(api, TXN, newTxnRequest());
  expect([node.linearized, node.proposed.length]).toEqual([1, 0]);
  await ask(api, TXN, newTxnRequest({ success: [nested(get("a"))] }));
  expect(node.proposed.map(({ kind }) => kind)).toEqual(["txn"]);
});

test.each([
  ["a range without a key", RANGE, newRangeRequest(), RPC_ERRORS.emptyKey],
  [
    "a range sorted by nothing that is known",
    RANGE,
    newRangeRequest({ key: bytes("a"), sortTarget: 5 }),
    RPC_ERRORS.invalidSortOption,
  ],
  ["a put without a key", PUT, newPutRequest(), RPC_ERRORS.emptyKey],
  [
    "a put of a value that is to be kept",
    PUT,
    newPutRequest({ key: bytes("a"), value: bytes("1"), ignoreValue: true }),
    RPC_ERRORS.valueProvided,
  ],
  [
    "a put with a lease that is to be kept",
    PUT,
    newPutRequest({ key: bytes("a"), lease: 1n, ignoreLease: true }),
    RPC_ERRORS.leaseProvided,
  ],
  ["a deletion without a key", DELETE, newDeleteRangeRequest(), RPC_ERRORS.emptyKey],
  [
    "a transaction with an empty operation",
    TXN,
    newTxnRequest({ success: [newRequestOp()] }),
    RPC_ERRORS.keyNotFound,
  ],
  [
    "a transaction that puts a key twice",
    TXN,
    newTxnRequest({ success: [put("a"), put("a")] }),
    RPC_ERRORS.duplicateKey,
  ],
  [
    "a transaction with too many operations",
    TXN,
    newTxnRequest({ failure: Array.from({ length: 129 }, (_, at) => put(`${at}`)) }),
    RPC_ERRORS.tooManyOps,
  ],
  [
    "a comparison without a key",
    TXN,
    newTxnRequest({ compare: [newCompare()], success: [put("a")] }),
    RPC_ERRORS.emptyKey,
  ],
] as const)("%s is refused before it is proposed", async (_what, method, request, error) => {
  const { api, node } = openApi();
  expect(await refusalOf(ask(api, method as typeof RANGE, request as never))).toBe(
    `${error.code} ${error.message}`,
  );
  expect([node.proposed.length, node.linearized]).toEqual([0, 0]);
});

test("a transaction whose read must fail is not proposed: the others would do its writes", async () => {
  const { api, node } = openApi();
  await ask(api, PUT, newPutRequest({ key: bytes("a"), value: bytes("1") }));
  const future = newTxnRequest({ success: [put("b"), get("a", 10)] });
  expect(await refusalOf(ask(api, TXN, future))).toContain(
    "11 etcdserver: mvcc: required revision is a future",
  );
  await ask(api, COMPACT, newCompactionRequest({ revision: 2 }));
  const compacted = newTxnRequest({ success: [put("b"), get("a", 1)] });
  expect(await refusalOf(ask(api, TXN, compacted))).toContain("required revision has been compacted");
  expect(node.proposed.filter(({ kind }) => kind === "txn")).toEqual([]);
  expect(await valueOf(api, "b")).toBeUndefined();
  // Not on the branch that is taken.
  const compare = [newCompare({ key: bytes("a"), target: CompareTarget.version, version: 5 })];
  await ask(api, TXN, newTxnRequest({ compare, success: [get("a", 10)], failure: [put("b", "2")] }));
  expect(await valueOf(api, "b")).toBe("2");
});

test("a member that is behind catches up before it rejects a future revision", async () => {
  const { api, node } = openApi();
  node.catchUp = () => {
    node.applyNow("put", newPutRequest({ key: bytes("a"), value: bytes("1") }));
  };
  const { responses } = await ask(api, TXN, newTxnRequest({ success: [get("a", 2), put("b")] }));
  expect(responses[0]?.responseRange?.count).toBe(1);
});

test("what is over the quota is refused, and told to all members", async () => {
  const { api, node } = openApi({ quotaBytes: 2000 });
  await ask(api, PUT, newPutRequest({ key: bytes("a"), value: new Uint8Array(1000) }));
  const error = `${RPC_ERRORS.noSpace.code} ${RPC_ERRORS.noSpace.message}`;
  const large = newPutRequest({ key: bytes("a"), value: new Uint8Array(1000) });
  expect(await refusalOf(ask(api, PUT, large))).toBe(error);
  expect(node.proposed.map(({ kind }) => kind)).toEqual(["put", "alarm"]);
  expect(node.machine.alarms.get(0)).toEqual([{ memberId: node.memberId, alarm: 1 }]);
  // From now on also what would have room.
  expect(await refusalOf(ask(api, PUT, newPutRequest({ key: bytes("b") })))).toBe(error);
  await ask(api, DELETE, newDeleteRangeRequest({ key: bytes("a") }));
});

test("a physical compaction is answered when it is done", async () => {
  const { api, node } = openApi();
  for (const value of ["1", "2", "3"])
    await ask(api, PUT, newPutRequest({ key: bytes("a"), value: bytes(value) }));
  await ask(api, COMPACT, newCompactionRequest({ revision: 3 }));
  const { header } = await ask(api, COMPACT, newCompactionRequest({ revision: 4, physical: true }));
  expect(header?.revision).toBe(4);
  expect(node.machine.kv.finishedCompactRevision).toBe(4);
  expect(await refusalOf(ask(api, COMPACT, newCompactionRequest({ revision: 4 })))).toContain(
    "has been compacted",
  );
});

test("a long range is read in slices, of one revision, while others go on", async () => {
  const { api, node } = openApi();
  const keys = 30_000;
  for (let at = 0; at < keys; at += 1)
    node.machine.kv.put(newPutRequest({ key: bytes(`k${String(at).padStart(5, "0")}`), value: bytes("1") }));
  const request = newRangeRequest({ key: bytes("k"), rangeEnd: bytes("l") });
  const reading = ask(api, RANGE, request);
  await ask(api, DELETE, newDeleteRangeRequest({ key: bytes("k29999") }));
  const { kvs, count } = await reading;
  expect([kvs.length, count]).toEqual([keys, keys]);
  // A cancelled call stops reading.
  const call = new TestCall(RANGE.path);
  const lost = ask(api, RANGE, request, call);
  call.cancel();
  expect((await lost).kvs).toEqual([]);
});

test("of long ranges that are asked for together one is answered in a turn: what is short goes in between", async () => {
  const { api, node } = openApi();
  const value = new Uint8Array(600_000);
  for (const key of ["k1", "k2", "k3"]) node.machine.kv.put(newPutRequest({ key: bytes(key), value }));
  const request = newRangeRequest({ key: bytes("k"), rangeEnd: bytes("l") });
  const counts: number[] = [];
  for (let at = 0; at < 5; at += 1) void ask(api, RANGE, request).then(({ kvs }) => counts.push(kvs.length));
  const seen = new Set<number>();
  while (counts.length < 5) {
    await turns(1);
    seen.add(counts.length);
  }
  expect([...seen]).toEqual(expect.arrayContaining([1, 2, 3, 4, 5]));
  expect(counts).toEqual([3, 3, 3, 3, 3]);
});

test("who may not read or write is refused, nested or not, before it is proposed", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  const alice = await callOf(api, "alice", "a");
  const before = node.proposed.length;
  const denied = `${RPC_ERRORS.permissionDenied.code} ${RPC_ERRORS.permissionDenied.message}`;
  for (const asking of [
    () => ask(api, PUT, newPutRequest({ key: bytes("z") }), alice()),
    () => ask(api, RANGE, newRangeRequest({ key: bytes("z") }), alice()),
    () => ask(api, TXN, newTxnRequest({ success: [get("z")] }), alice()),
    () => ask(api, TXN, newTxnRequest({ success: [put("a"), get("z")] }), alice()),
    () => ask(api, TXN, newTxnRequest({ success: [nested(put("z"))] }), alice()),
    () => ask(api, TXN, newTxnRequest({ success: [nested(get("z"))] }), alice()),
  ])
    expect(await refusalOf(asking())).toBe(denied);
  expect(node.proposed.length).toBe(before);
  await ask(api, TXN, newTxnRequest({ success: [nested(put("a", "1"))] }), alice());
  expect(await valueOf(api, "a", alice())).toBe("1");
  expect(node.proposed.at(-1)?.caller).toEqual({
    username: "alice",
    authRevision: node.machine.auth.revision,
  });
  expect(await refusalOf(ask(api, PUT, newPutRequest({ key: bytes("a") })))).toBe(
    `${RPC_ERRORS.userEmpty.code} ${RPC_ERRORS.userEmpty.message}`,
  );
});

test("a member that is behind catches up before it denies, and before it allows what only it looks at", async () => {
  const { api, node } = openApi();
  await enableAuth(api);
  const alice = await callOf(api, "alice", "a");
  const call = alice();
  node.catchUp = () => {
    const root = node.machine.auth.callerNamed("root");
    const perm = { permType: 2, key: bytes("z"), rangeEnd: bytes("") };
    node.applyNow("authRoleGrantPermission", { name: "ofA", perm }, root);
  };
  await ask(api, PUT, newPutRequest({ key: bytes("z"), value: bytes("1") }), call);
  node.catchUp = () => {
    const root = node.machine.auth.callerNamed("root");
    const given = { role: "ofA", key: bytes("z"), rangeEnd: bytes("") };
    node.applyNow("authRoleRevokePermission", given, root);
  };
  const before = node.proposed.length;
  expect(await refusalOf(ask(api, TXN, newTxnRequest({ success: [nested(put("z"))] }), alice()))).toContain(
    "permission denied",
  );
  expect(node.proposed.length).toBe(before);
  const root = await callOf(api, "root", ROOT_PASSWORD);
  expect(await valueOf(api, "z", root())).toBe("1");
});

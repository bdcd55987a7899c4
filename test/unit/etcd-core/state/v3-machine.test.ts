import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { ClusterVersionSetRequestSchema } from "#etcd-api/proto/gen/membership_pb.ts";
import { InternalRaftRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmRequestSchema,
  AlarmType,
  AuthStatusResponseSchema,
  AuthUserGetResponseSchema,
  LeaseGrantResponseSchema,
  PutRequestSchema,
  RangeRequestSchema,
  RequestOpSchema,
  ResponseHeaderSchema,
  type TxnRequest,
  TxnRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { type Fields, unknownEnum } from "./mvcc/support/requests.ts";
import { buildRaftRequest, bytes, Member } from "./support/member.ts";

const put = (key: string, more: Fields<typeof PutRequestSchema> = {}) =>
  create(PutRequestSchema, { key: bytes(key), value: bytes("v"), ...more });
const buildRange = (key: string, rangeEnd = "") =>
  create(RangeRequestSchema, { key: bytes(key), rangeEnd: bytes(rangeEnd) });
const grant = (id: bigint, TTL = 60n) => ({ ID: id, TTL });
const alarm = (action: AlarmRequest_AlarmAction, type: AlarmType, memberID = 1n) =>
  create(AlarmRequestSchema, { action, alarm: type, memberID });
const { ACTIVATE: activate, DEACTIVATE: deactivate, GET: get } = AlarmRequest_AlarmAction;
const { NOSPACE: nospace, CORRUPT: corrupt, NONE: none } = AlarmType;

/** Root, alice who writes in [a, c) and reads in [a, b), and auth enabled. */
function withUsers(member = new Member()): Member {
  for (const name of ["root", "alice"]) member.mustServe("authUserAdd", { name, hashedPassword: "aGFzaA==" });
  member.mustServe("authUserGrantRole", { user: "root", role: "root" });
  member.mustServe("authRoleAdd", { name: "r" });
  for (const [permType, rangeEnd] of [
    [1, "c"],
    [2, "b"],
  ] as const) {
    member.mustServe("authRoleGrantPermission", {
      name: "r",
      perm: { permType, key: bytes("a"), rangeEnd: bytes(rangeEnd) },
    });
  }
  member.mustServe("authUserGrantRole", { user: "alice", role: "r" });
  member.mustServe("authEnable", {});
  return member;
}

test("a response header from the state machine carries only the store's revision", () => {
  const member = new Member();
  const header = (revision: bigint) => create(ResponseHeaderSchema, { revision });
  expect(member.mustServe("leaseGrant", grant(7n, 1n))).toEqual(
    create(LeaseGrantResponseSchema, { header: header(1n), ID: 7n, TTL: 2n }),
  );
  expect(member.mustServe("put", put("a")).header).toEqual(header(2n));
  expect(member.mustServe("compaction", { revision: 2n }).header).toEqual(header(2n));
  expect(member.mustServe("leaseCheckpoint", {}).header).toEqual(header(2n));
  expect(member.mustServe("authStatus", {})).toEqual(
    create(AuthStatusResponseSchema, { header: header(2n), enabled: false, authRevision: 1n }),
  );
  expect(member.mustServe("authUserAdd", { name: "u" }).header).toEqual(header(2n));
  expect(member.mustServe("authUserGet", { name: "u" })).toEqual(
    create(AuthUserGetResponseSchema, { header: header(2n), roles: [] }),
  );
});

test("revoking a lease deletes its keys in order in one revision, or in none if it has no keys", () => {
  const member = new Member();
  member.mustServe("leaseGrant", grant(1n));
  member.mustServe("leaseGrant", grant(2n));
  for (const key of ["b", "a", "c"]) member.mustServe("put", put(key, { lease: 1n }));
  member.mustServe("put", put("c"));
  expect(member.mustServe("leaseRevoke", { ID: 2n }).header?.revision).toBe(5n);
  expect(member.mustServe("leaseRevoke", { ID: 1n }).header?.revision).toBe(6n);
  expect(member.contents.filter((line) => line.startsWith("key 6_"))).toEqual([
    "key 6_0t 0a0161",
    "key 6_1t 0a0162",
  ]);
  expect(member.serve("leaseRevoke", { ID: 1n })).toEqual({
    type: "rejected",
    error: RPC_ERRORS.leaseNotFound,
  });
  expect(member.serve("put", put("a", { lease: 1n }))).toEqual({
    type: "rejected",
    error: RPC_ERRORS.leaseNotFound,
  });
});

test("keys are attached to their leases again after a restart", () => {
  const member = new Member();
  member.mustServe("leaseGrant", grant(1n));
  member.mustServe("put", put("a", { lease: 1n }));
  member.mustServe("put", put("b", { lease: 1n }));
  member.mustServe("put", put("b"));
  member.restart();
  expect(member.machine.lessor.listKeys(1n)).toEqual(["a"]);
  member.mustServe("leaseRevoke", { ID: 1n });
  expect(member.mustServe("range", buildRange("\0", "\0"))).toMatchObject({ count: 1n });
});

test("one entry checkpoints several leases, and skips unknown ones", () => {
  const member = new Member({
    leases: { minTtl: 2, retryMs: 1, checkpointMs: 1000, isCheckpointKept: true },
  });
  member.mustServe("leaseGrant", grant(1n));
  member.mustServe("leaseGrant", grant(2n));
  member.mustServe("leaseCheckpoint", {
    checkpoints: [
      { ID: 1n, remainingTTL: 30n },
      { ID: 9n, remainingTTL: 30n },
      { ID: 2n, remainingTTL: 20n },
    ],
  });
  member.restart();
  member.machine.lessor.promote(0, 0);
  expect([1n, 2n].map((id) => member.machine.lessor.timeToLive(id, 0)?.ttl)).toEqual([30, 20]);
});

test("read-only requests are skipped on a member where no client waits", () => {
  const member = new Member();
  expect(member.apply(buildRaftRequest("range", buildRange("a")), {})).toEqual({ type: "skipped" });
  for (const kind of ["authUserGet", "authRoleGet"] as const) {
    expect(member.apply(buildRaftRequest(kind, { name: "x", role: "x" }), {})).toEqual({ type: "skipped" });
  }
  expect(member.apply(buildRaftRequest("authStatus", {}), {})).toEqual({ type: "skipped" });
  expect(member.apply(buildRaftRequest("authUserList", {}), {})).toEqual({ type: "skipped" });
});

test("membership commands are passed on, and unknown ones are reported", () => {
  const member = new Member();
  const request = create(ClusterVersionSetRequestSchema, { ver: "3.5.0" });
  expect(member.apply(buildRaftRequest("clusterVersionSet", request), {})).toEqual({
    type: "membership",
    command: { kind: "clusterVersionSet", request },
  });
  expect(member.apply(create(InternalRaftRequestSchema), {})).toEqual({ type: "unknown" });
  // If a request has several commands, the first one in etcd's order is used.
  const both = create(InternalRaftRequestSchema, {
    put: put("a"),
    deleteRange: {},
    authEnable: {},
  });
  expect(member.apply(both, {})).toMatchObject({ type: "responded", response: { header: { revision: 2n } } });
});

test("a request without a header is treated as anonymous", () => {
  const member = withUsers();
  expect(member.apply(create(InternalRaftRequestSchema, { put: put("a") }), {})).toEqual({
    type: "rejected",
    error: RPC_ERRORS.userEmpty,
  });
});

test("a simple token carries the index before its entry's, as in etcd 3.5", () => {
  const member = withUsers();
  const answer = member.apply(
    buildRaftRequest("authenticate", { name: "alice", password: "", simpleToken: "AbC" }),
    { index: 40 },
  );
  expect(answer).toMatchObject({ type: "responded", response: { token: "AbC.39" } });
  expect(member.machine.auth.resolveToken("AbC.39", 0).username).toBe("alice");
});

test("a write beyond the quota is applied, but returns a NOSPACE error", () => {
  const member = new Member({ quotaBytes: 400 });
  expect(member.serve("put", put("a")).type).toBe("responded");
  expect(member.serve("put", put("b", { value: new Uint8Array(100) }))).toEqual({
    type: "rejected",
    error: RPC_ERRORS.noSpace,
  });
  expect(member.machine.kv.revision).toBe(3);
  const txn = create(TxnRequestSchema, {
    success: [create(RequestOpSchema, { request: { case: "requestPut", value: put("c") } })],
  });
  expect(member.serve("txn", txn)).toEqual({ type: "rejected", error: RPC_ERRORS.noSpace });
  expect(member.machine.kv.revision).toBe(4);
  expect(member.serve("deleteRange", { key: bytes("a") }).type).toBe("responded");
  // Any other error takes precedence over the quota's.
  expect(member.serve("put", put("a", { lease: 5n }))).toEqual({
    type: "rejected",
    error: RPC_ERRORS.leaseNotFound,
  });
});

test("a put that would fill the quota exactly exceeds it", () => {
  const { machine } = new Member({ quotaBytes: 1000 });
  const fits = (valueBytes: number): boolean =>
    machine.isWithinQuota({ kind: "put", request: put("a", { value: new Uint8Array(valueBytes) }) });
  // Like etcd, a member charges 256 bytes on top of the key and the value.
  const freeBytes = 1000 - machine.backend.size - 256 - "a".length;
  expect([fits(freeBytes - 1), fits(freeBytes)]).toEqual([true, false]);
});

test("the NOSPACE alarm blocks puts and lease grants, but not deletes, revokes or compactions", () => {
  const member = new Member();
  member.mustServe("put", put("a"));
  member.mustServe("leaseGrant", grant(1n));
  expect(member.mustServe("alarm", alarm(activate, nospace))).toMatchObject({
    alarms: [{ memberID: 1n, alarm: nospace }],
  });
  const rejected = { type: "rejected", error: RPC_ERRORS.noSpace };
  const writing = [create(RequestOpSchema, { request: { case: "requestPut", value: put("b") } })];
  const inside = create(TxnRequestSchema, { success: writing });
  expect(member.serve("put", put("b"))).toEqual(rejected);
  expect(member.serve("leaseGrant", grant(2n))).toEqual(rejected);
  expect(member.serve("txn", inside)).toEqual(rejected);
  expect(member.serve("txn", { failure: writing })).toEqual(rejected);
  // No member checks nested transactions for puts.
  expect(
    member.serve("txn", {
      success: [create(RequestOpSchema, { request: { case: "requestTxn", value: inside } })],
    }).type,
  ).toBe("responded");
  expect(member.machine.kv.revision).toBe(3);
  expect(member.serve("leaseRevoke", { ID: 1n }).type).toBe("responded");
  expect(member.serve("compaction", { revision: 2n }).type).toBe("responded");
  expect(member.serve("deleteRange", { key: bytes("a") }).type).toBe("responded");
  member.mustServe("alarm", alarm(deactivate, nospace));
  expect(member.serve("put", put("b")).type).toBe("responded");
});

test("the CORRUPT alarm blocks key and lease requests, and survives a restart", () => {
  const member = new Member();
  member.mustServe("leaseGrant", grant(1n));
  member.mustServe("alarm", alarm(activate, corrupt));
  member.restart();
  const before = member.contents;
  const rejected = { type: "rejected", error: RPC_ERRORS.corrupt };
  const outcomes = [
    member.serve("put", put("b")),
    member.serve("range", buildRange("b")),
    member.serve("deleteRange", { key: bytes("a") }),
    member.serve("txn", {}),
    member.serve("compaction", {}),
    member.serve("leaseGrant", grant(2n)),
    member.serve("leaseRevoke", { ID: 1n }),
  ];
  for (const outcome of outcomes) expect(outcome).toEqual(rejected);
  expect(member.contents).toEqual(before);
  expect(member.serve("leaseCheckpoint", {}).type).toBe("responded");
  expect(member.serve("authUserList", {}).type).toBe("responded");
});

test("deactivating one alarm leaves another active", () => {
  const member = new Member();
  for (const kind of [corrupt, nospace]) member.mustServe("alarm", alarm(activate, kind));
  member.mustServe("alarm", alarm(deactivate, nospace));
  expect(member.serve("put", put("a"))).toEqual({ type: "rejected", error: RPC_ERRORS.corrupt });
});

test("alarms are listed, activated and deactivated; unknown types and actions do nothing", () => {
  const member = new Member();
  const alarms = (request: ReturnType<typeof alarm>): unknown => member.mustServe("alarm", request);
  alarms(alarm(activate, nospace, 2n));
  expect(alarms(alarm(activate, nospace, 2n))).toMatchObject({ alarms: [{ memberID: 2n, alarm: nospace }] });
  expect(alarms(alarm(get, none, 9n))).toMatchObject({ alarms: [{ memberID: 2n, alarm: nospace }] });
  expect(alarms(alarm(get, corrupt))).toMatchObject({ alarms: [] });
  for (const request of [
    alarm(deactivate, nospace, 1n),
    alarm(deactivate, none, 0n),
    alarm(activate, none),
    alarm(activate, unknownEnum(9)),
    alarm(unknownEnum(9), nospace),
  ]) {
    expect(alarms(request)).toMatchObject({ alarms: [] });
  }
  expect(alarms(alarm(deactivate, nospace, 2n))).toMatchObject({
    alarms: [{ memberID: 2n, alarm: nospace }],
  });
  expect(alarms(alarm(get, none))).toMatchObject({ alarms: [] });
});

test("permissions are still checked while an alarm is active", () => {
  const member = withUsers();
  member.mustServe("alarm", alarm(activate, nospace));
  expect(member.serve("authDisable", {})).toEqual({ type: "rejected", error: RPC_ERRORS.userEmpty });
  expect(member.serve("deleteRange", { key: bytes("a") }, member.as("x"))).toEqual({
    type: "rejected",
    error: RPC_ERRORS.permissionDenied,
  });
});

// Transactions whose reads fail on the serving member, while the other members skip those reads.

/** Builds a transaction with the given range, which is meant to fail, and a put of `a`. */
const putAndRead = (read: ReturnType<typeof buildRange>): TxnRequest =>
  create(TxnRequestSchema, {
    success: [
      create(RequestOpSchema, { request: { case: "requestRange", value: read } }),
      create(RequestOpSchema, { request: { case: "requestPut", value: put("a") } }),
    ],
  });

test.each([
  [
    "at a future revision",
    () => create(RangeRequestSchema, { key: bytes("a"), revision: 99n }),
    RPC_ERRORS.futureRevision,
  ],
  [
    "at a compacted revision",
    () => create(RangeRequestSchema, { key: bytes("a"), revision: 2n }),
    RPC_ERRORS.compacted,
  ],
  ["without permission", () => buildRange("b"), RPC_ERRORS.permissionDenied],
  [
    "with an unknown sort target",
    () => create(RangeRequestSchema, { key: bytes("a"), sortTarget: unknownEnum(9) }),
    RPC_ERRORS.invalidSortOption,
  ],
])("a transaction with a range %s fails, but applies its writes", (_, read, error) => {
  const members = [withUsers(), withUsers()] as const;
  for (const member of members) {
    for (const key of ["a", "a", "a"]) member.mustServe("put", put(key), member.as("root"));
    member.mustServe("compaction", { revision: 3n });
  }
  const [serving, other] = members;
  const request = buildRaftRequest("txn", putAndRead(read()), serving.as("alice"));
  expect(serving.apply(request, { isServing: true })).toEqual({ type: "rejected", error });
  expect(other.apply(request, { isServing: false }).type).toBe("responded");
  expect(serving.machine.kv.revision).toBe(5);
  expect(serving.contents).toEqual(other.contents);
});

test("a transaction whose writes are also rejected changes nothing on any member", () => {
  const serving = withUsers();
  const other = withUsers();
  const before = serving.contents;
  for (const denied of [put("x"), put("a", { lease: 9n })]) {
    const txn = create(TxnRequestSchema, {
      success: [
        create(RequestOpSchema, { request: { case: "requestRange", value: buildRange("b") } }),
        create(RequestOpSchema, { request: { case: "requestPut", value: denied } }),
      ],
    });
    const request = buildRaftRequest("txn", txn, serving.as("alice"));
    expect(serving.apply(request, { isServing: true }).type).toBe("rejected");
    expect(other.apply(request, {}).type).toBe("rejected");
  }
  expect(serving.contents).toEqual(before);
  expect(other.contents).toEqual(before);
});

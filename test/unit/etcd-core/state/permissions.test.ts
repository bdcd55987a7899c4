import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import type { Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import {
  AlarmRequest_AlarmAction,
  AlarmRequestSchema,
  AuthDisableRequestSchema,
  AuthRoleGetRequestSchema,
  AuthUserChangePasswordRequestSchema,
  AuthUserGetRequestSchema,
  AuthUserListRequestSchema,
  CompactionRequestSchema,
  CompareSchema,
  DeleteRangeRequestSchema,
  LeaseGrantRequestSchema,
  LeaseRevokeRequestSchema,
  type PutRequest,
  PutRequestSchema,
  RangeRequestSchema,
  type RequestOp,
  RequestOpSchema,
  TxnRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { type AuthCaller, NOBODY } from "#etcd-core/state/auth/caller.ts";
import type { V3Command } from "#etcd-core/state/command.ts";
import {
  checkApplied,
  checkProposal,
  checkReads,
  needsCurrentAuthState,
} from "#etcd-core/state/permissions.ts";
import type { Fields } from "./mvcc/support/requests.ts";
import { buildRaftRequest, bytes, Member } from "./support/member.ts";

/** Alice reads [a, b), writes [a, c), and holds lease 1 with key `a`; lease 2 has key `z`, which is not hers. */
const member = new Member();
for (const name of ["root", "alice"]) member.mustServe("authUserAdd", { name });
member.mustServe("authUserGrantRole", { user: "root", role: "root" });
member.mustServe("authRoleAdd", { name: "r" });
member.mustServe("authRoleAdd", { name: "other" });
const grant = (permType: Permission_Type, rangeEnd: string): void => {
  const perm = { permType, key: bytes("a"), rangeEnd: bytes(rangeEnd) };
  member.mustServe("authRoleGrantPermission", { name: "r", perm });
};
grant(2, "b");
grant(1, "c");
member.mustServe("authUserGrantRole", { user: "alice", role: "r" });
for (const [id, key] of [
  [1n, "a"],
  [2n, "z"],
] as const) {
  member.mustServe("leaseGrant", { ID: id, TTL: 60n });
  member.mustServe("put", { key: bytes(key), lease: id });
}
member.mustServe("authEnable", {});
const by = member.machine;
const alice = member.as("alice");
const root = member.as("root");

const buildPut = (key: string, more: Fields<typeof PutRequestSchema> = {}): PutRequest =>
  create(PutRequestSchema, { key: bytes(key), ...more });
const put = (key: string, more: Fields<typeof PutRequestSchema> = {}): V3Command => ({
  kind: "put",
  request: buildPut(key, more),
});
const range = (key: string, rangeEnd = ""): V3Command => ({
  kind: "range",
  request: create(RangeRequestSchema, { key: bytes(key), rangeEnd: bytes(rangeEnd) }),
});
const deletion = (key: string, prevKv = false): V3Command => ({
  kind: "deleteRange",
  request: create(DeleteRangeRequestSchema, { key: bytes(key), prevKv }),
});
const txn = (...success: RequestOp[]): V3Command & { kind: "txn" } => ({
  kind: "txn",
  request: create(TxnRequestSchema, { success }),
});
const opPut = (key: string, more: Fields<typeof PutRequestSchema> = {}): RequestOp =>
  create(RequestOpSchema, { request: { case: "requestPut", value: buildPut(key, more) } });
const opDelete = (key: string, prevKv = false): RequestOp =>
  create(RequestOpSchema, { request: { case: "requestDeleteRange", value: { key: bytes(key), prevKv } } });
const opRange = (key: string): RequestOp =>
  create(RequestOpSchema, { request: { case: "requestRange", value: { key: bytes(key) } } });
const opTxn = (command: V3Command & { kind: "txn" }): RequestOp =>
  create(RequestOpSchema, { request: { case: "requestTxn", value: command.request } });

type Verdict = "allowed" | Error;

function getVerdict(check: () => void): Verdict {
  try {
    check();
    return "allowed";
  } catch (error) {
    return error as Error;
  }
}

const checkOnApply = (command: V3Command, caller: AuthCaller = alice): Verdict =>
  getVerdict(() => {
    checkApplied(by, caller, command);
  });
const checkOnProposal = (command: V3Command, caller: AuthCaller = alice): Verdict =>
  getVerdict(() => {
    checkProposal(by, caller, command);
  });

const denied = RPC_ERRORS.permissionDenied;

test.each<[string, V3Command, Verdict]>([
  ["a range on a readable key", range("a"), "allowed"],
  ["a range on a write-only key", range("b"), denied],
  ["a range beyond the readable keys", range("a", "b\0"), denied],
  ["a put on a writable key", put("b"), "allowed"],
  ["a put on a forbidden key", put("c"), denied],
  ["a put with prevKv on a readable key", put("a", { prevKv: true }), "allowed"],
  ["a put with prevKv on a write-only key", put("b", { prevKv: true }), denied],
  ["a put with a lease whose keys are writable", put("b", { lease: 1n }), "allowed"],
  ["a put with a lease on a forbidden key", put("b", { lease: 2n }), denied],
  ["a put with an unknown lease", put("b", { lease: 3n }), "allowed"],
  ["a delete on a writable key", deletion("b"), "allowed"],
  ["a delete with prevKv on a write-only key", deletion("b", true), denied],
  ["a delete on a forbidden key", deletion("z"), denied],
  [
    "revoking a lease",
    { kind: "leaseRevoke", request: create(LeaseRevokeRequestSchema, { ID: 1n }) },
    "allowed",
  ],
  [
    "revoking a lease on a forbidden key",
    { kind: "leaseRevoke", request: create(LeaseRevokeRequestSchema, { ID: 2n }) },
    denied,
  ],
  [
    "revoking an unknown lease",
    { kind: "leaseRevoke", request: create(LeaseRevokeRequestSchema, { ID: 3n }) },
    "allowed",
  ],
  ["granting a lease", { kind: "leaseGrant", request: create(LeaseGrantRequestSchema) }, "allowed"],
  [
    "getting their own user",
    { kind: "authUserGet", request: create(AuthUserGetRequestSchema, { name: "alice" }) },
    "allowed",
  ],
  [
    "getting another user",
    { kind: "authUserGet", request: create(AuthUserGetRequestSchema, { name: "root" }) },
    denied,
  ],
  [
    "getting their own role",
    { kind: "authRoleGet", request: create(AuthRoleGetRequestSchema, { role: "r" }) },
    "allowed",
  ],
  [
    "getting another role",
    { kind: "authRoleGet", request: create(AuthRoleGetRequestSchema, { role: "other" }) },
    denied,
  ],
  ["listing all users", { kind: "authUserList", request: create(AuthUserListRequestSchema) }, denied],
  [
    "changing their own password",
    {
      kind: "authUserChangePassword",
      request: create(AuthUserChangePasswordRequestSchema, { name: "alice" }),
    },
    denied,
  ],
])("a user's permission is checked correctly for %s", (_, command, expected) => {
  expect(checkOnApply(command)).toBe(expected);
  expect(checkOnProposal(command)).toBe(expected);
  expect(checkOnApply(command, root)).toBe("allowed");
  expect(checkOnProposal(command, root)).toBe("allowed");
});

/** The checks that etcd omits in transactions run only before the proposal. */
test.each<[string, V3Command & { kind: "txn" }, Verdict, Verdict]>([
  ["puts on writable keys", txn(opPut("a"), opPut("b")), "allowed", "allowed"],
  ["a put on a forbidden key", txn(opPut("a"), opPut("c")), denied, denied],
  ["a delete on a writable key", txn(opDelete("b")), "allowed", "allowed"],
  ["a delete with prevKv on a write-only key", txn(opDelete("b", true)), denied, denied],
  ["a put with prevKv on a write-only key", txn(opPut("b", { prevKv: true })), "allowed", denied],
  ["a put with a lease on a forbidden key", txn(opPut("b", { lease: 2n })), "allowed", denied],
  ["a nested put on a forbidden key", txn(opTxn(txn(opPut("c")))), "allowed", denied],
  ["a doubly nested range on a write-only key", txn(opTxn(txn(opTxn(txn(opRange("b")))))), "allowed", denied],
  ["a nested delete on a forbidden key", txn(opTxn(txn(opDelete("c")))), "allowed", denied],
  ["permitted nested operations", txn(opTxn(txn(opPut("b"), opRange("a")))), "allowed", "allowed"],
])("a user's transaction is checked correctly for %s", (_, command, whenApplied, whenProposed) => {
  expect(checkOnApply(command)).toBe(whenApplied);
  expect(checkOnProposal(command)).toBe(whenProposed);
  const otherBranch: V3Command = {
    kind: "txn",
    request: create(TxnRequestSchema, { failure: command.request.success }),
  };
  expect(checkOnApply(otherBranch)).toBe(whenApplied);
  expect(checkOnProposal(otherBranch)).toBe(whenProposed);
  // If the two verdicts differ, the transaction must be flagged. It may also be flagged when they agree.
  expect(whenApplied === whenProposed || needsCurrentAuthState(command)).toBe(true);
});

test("a transaction's compares require read permission", () => {
  const compare = [create(CompareSchema, { key: bytes("b") })];
  const outer: V3Command & { kind: "txn" } = { kind: "txn", request: create(TxnRequestSchema, { compare }) };
  expect([checkOnApply(outer), checkOnProposal(outer)]).toEqual([denied, denied]);
  const inner = txn(opTxn(outer));
  expect([checkOnApply(inner), checkOnProposal(inner)]).toEqual(["allowed", denied]);
});

test("top-level ranges are checked at proposal and by checkReads, but not when applied", () => {
  const command = txn(opRange("b"), opPut("a"));
  expect(checkOnApply(command)).toBe("allowed");
  expect(checkOnProposal(command)).toBe(denied);
  expect(
    getVerdict(() => {
      checkReads(by, alice, command.request);
    }),
  ).toBe(denied);
  expect(
    getVerdict(() => {
      checkReads(by, alice, txn(opRange("a"), opPut("z")).request);
    }),
  ).toBe("allowed");
});

test("only root may propose alarm changes, any user may list alarms, and apply checks neither", () => {
  const alarm = (action: AlarmRequest_AlarmAction): V3Command => ({
    kind: "alarm",
    request: create(AlarmRequestSchema, { action }),
  });
  const { GET: get, ACTIVATE: activate, DEACTIVATE: deactivate } = AlarmRequest_AlarmAction;
  expect([get, activate, deactivate].map((action) => checkOnProposal(alarm(action)))).toEqual([
    "allowed",
    denied,
    denied,
  ]);
  expect([activate, deactivate].map((action) => checkOnProposal(alarm(action), NOBODY))).toEqual(
    Array(2).fill(RPC_ERRORS.userEmpty),
  );
  expect([activate, deactivate].map((action) => checkOnProposal(alarm(action), root))).toEqual([
    "allowed",
    "allowed",
  ]);
  expect([get, activate, deactivate].map((action) => checkOnApply(alarm(action)))).toEqual(
    Array(3).fill("allowed"),
  );
  expect([get, activate, deactivate].map((action) => needsCurrentAuthState(alarm(action)))).toEqual([
    false,
    true,
    true,
  ]);
});

test("only root may propose a compaction, and apply does not check it", () => {
  const compaction: V3Command = { kind: "compaction", request: create(CompactionRequestSchema) };
  expect([NOBODY, alice, root].map((caller) => checkOnProposal(compaction, caller))).toEqual([
    RPC_ERRORS.userEmpty,
    denied,
    "allowed",
  ]);
  expect([NOBODY, alice].map((caller) => checkOnApply(compaction, caller))).toEqual(["allowed", "allowed"]);
  expect(needsCurrentAuthState(compaction)).toBe(true);
});

test("needsCurrentAuthState flags transactions with checks that run only before the proposal", () => {
  for (const op of [opPut("b", { prevKv: true }), opPut("b", { lease: 2n }), opTxn(txn())])
    expect(needsCurrentAuthState(txn(op))).toBe(true);
  expect(needsCurrentAuthState(txn(opPut("a"), opRange("a"), opDelete("a", true)))).toBe(false);
  expect(needsCurrentAuthState(put("a", { prevKv: true, lease: 1n }))).toBe(false);
});

test("proposing a lease grant or revoke requires a user, but applying it does not", () => {
  for (const command of [
    { kind: "leaseGrant", request: create(LeaseGrantRequestSchema) },
    { kind: "leaseRevoke", request: create(LeaseRevokeRequestSchema, { ID: 3n }) },
  ] as const) {
    expect(checkOnProposal(command, NOBODY)).toBe(RPC_ERRORS.userEmpty);
    expect(checkOnApply(command, NOBODY)).toBe("allowed");
  }
});

test("an anonymous caller may only do what needs no permission", () => {
  expect(checkOnApply(put("a"), NOBODY)).toBe(RPC_ERRORS.userEmpty);
  expect(checkOnProposal(txn(opPut("a")), NOBODY)).toBe(RPC_ERRORS.userEmpty);
  expect(checkOnApply(txn(), NOBODY)).toBe("allowed");
  expect(checkOnApply({ kind: "authDisable", request: create(AuthDisableRequestSchema) }, NOBODY)).toBe(
    RPC_ERRORS.userEmpty,
  );
});

test("a caller with an outdated auth revision is rejected", () => {
  const late = { ...alice, authRevision: alice.authRevision - 1 };
  expect(checkOnApply(put("a"), late)).toBe(RPC_ERRORS.authOldRevision);
  expect(checkOnProposal(txn(opTxn(txn(opPut("a")))), late)).toBe(RPC_ERRORS.authOldRevision);
});

test("while auth is disabled, anonymous callers may do everything", () => {
  const open = new Member().machine;
  for (const command of [
    put("z"),
    txn(opTxn(txn(opPut("z")))),
    { kind: "authDisable", request: create(AuthDisableRequestSchema) } as const,
  ]) {
    for (const check of [checkApplied, checkProposal]) {
      expect(
        getVerdict(() => {
          check(open, NOBODY, command);
        }),
      ).toBe("allowed");
    }
  }
});

test("with etcd 3.4 members, a lease revoke by root with an outdated auth revision is rejected", () => {
  const cluster = new Member();
  cluster.mustServe("authUserAdd", { name: "root" });
  cluster.mustServe("authUserGrantRole", { user: "root", role: "root" });
  for (const id of [1n, 2n]) {
    cluster.mustServe("leaseGrant", { ID: id, TTL: 60n });
    cluster.mustServe("put", { key: bytes(`k${id}`), lease: id });
  }
  cluster.mustServe("authEnable", {});
  const before = cluster.as("root");
  cluster.mustServe("authRoleAdd", { name: "new" }, before);
  const end = (id: bigint, hasOldMembers: boolean, caller: AuthCaller): unknown => {
    const request = buildRaftRequest("leaseRevoke", { ID: id }, caller);
    const outcome = cluster.apply(request, { hasOldMembers });
    return outcome.type === "rejected" ? outcome.error : outcome.type;
  };
  expect(end(1n, true, before)).toBe(RPC_ERRORS.authOldRevision);
  expect(end(1n, true, cluster.as("root"))).toBe("responded");
  expect(end(2n, false, before)).toBe("responded");
});

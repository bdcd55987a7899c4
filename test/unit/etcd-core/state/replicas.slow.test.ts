/**
 * Any log leaves three members with equal state: one that serves, one that follows, and one that restarts from its
 * backend now and then. This does not hold for etcd; see "Mixed clusters" in docs/reference/compatibility.md.
 */

import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { InternalRaftRequest } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import {
  CompareSchema,
  DeleteRangeRequestSchema,
  PutRequestSchema,
  RangeRequestSchema,
  type RequestOp,
  RequestOpSchema,
  type TxnRequest,
  TxnRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { V3Kind, V3RequestInits } from "#etcd-api/proto/v3-requests.ts";
import type { AuthCaller } from "#etcd-core/state/auth/caller.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { asEnum } from "./mvcc/support/arbitrary.ts";
import { buildRaftRequest, bytes, Member } from "./support/member.ts";

const key = fc.constantFrom("a", "b", "c", "d").map(bytes);
const rangeEnd = fc.constantFrom("", "", "b", "c", "\0").map(bytes);
const lease = fc.constantFrom(0n, 0n, 1n, 2n);
const revision = fc.constantFrom(0n, 0n, 0n, 1n, 3n, 8n, 90n);
const name = fc.constantFrom("root", "alice", "bob");
const role = fc.constantFrom("root", "r", "w");
const flag = fc.boolean();
const rarely = fc.integer({ min: 0, max: 9 }).map((chance) => chance === 0);

const range = fc
  .record({ key, rangeEnd, revision, sortTarget: asEnum(fc.constantFrom(0, 0, 0, 4, 9)) })
  .map((fields) => create(RangeRequestSchema, fields));
const put = fc
  .record({
    key,
    value: fc.constantFrom("", "v", "w").map(bytes),
    lease,
    prevKv: flag,
    ignoreValue: rarely,
    ignoreLease: rarely,
  })
  .map((fields) => create(PutRequestSchema, fields));
const deletion = fc
  .record({ key, rangeEnd, prevKv: flag })
  .map((fields) => create(DeleteRangeRequestSchema, fields));
const compare = fc
  .record({
    key,
    target: fc.constantFrom(0, 1, 2),
    result: fc.constantFrom(0, 1, 2, 3),
    targetUnion: fc.record({ case: fc.constant("version"), value: fc.constantFrom(0n, 1n) }),
  })
  .map((fields) => create(CompareSchema, fields));

function txnArbitrary(op: fc.Arbitrary<RequestOp>): fc.Arbitrary<TxnRequest> {
  const ops = fc.array(op, { maxLength: 3 });
  return fc
    .record({ compare: fc.array(compare, { maxLength: 2 }), success: ops, failure: ops })
    .map((fields) => create(TxnRequestSchema, fields));
}
const flatOp = fc.oneof(
  range.map((requestRange) =>
    create(RequestOpSchema, { request: { case: "requestRange", value: requestRange } }),
  ),
  put.map((requestPut) => create(RequestOpSchema, { request: { case: "requestPut", value: requestPut } })),
  deletion.map((requestDeleteRange) =>
    create(RequestOpSchema, { request: { case: "requestDeleteRange", value: requestDeleteRange } }),
  ),
);
const txn = txnArbitrary(
  fc.oneof(
    { weight: 4, arbitrary: flatOp },
    {
      weight: 1,
      arbitrary: txnArbitrary(flatOp).map((requestTxn) =>
        create(RequestOpSchema, { request: { case: "requestTxn", value: requestTxn } }),
      ),
    },
  ),
);

const permission = fc.record({ permType: fc.constantFrom(0, 1, 2), key, rangeEnd });
const member = fc.constantFrom(1n, 2n);

type Step = readonly [...Parameters<typeof buildRaftRequest>];
const step = <K extends V3Kind>(kind: K, request: fc.Arbitrary<V3RequestInits[K]>): fc.Arbitrary<Step> =>
  request.map((fields) => [kind, fields]);

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 8, arbitrary: step("txn", txn) },
  { weight: 6, arbitrary: step("put", put) },
  { weight: 3, arbitrary: step("deleteRange", deletion) },
  { weight: 1, arbitrary: step("range", range) },
  {
    weight: 1,
    arbitrary: step("compaction", fc.record({ revision: fc.bigInt({ min: 0n, max: 20n }), physical: flag })),
  },
  { weight: 4, arbitrary: step("leaseGrant", fc.record({ ID: lease, TTL: fc.constantFrom(0n, 60n) })) },
  { weight: 2, arbitrary: step("leaseRevoke", fc.record({ ID: lease })) },
  {
    weight: 1,
    arbitrary: step(
      "leaseCheckpoint",
      fc.record({
        checkpoints: fc.array(fc.record({ ID: lease, remainingTTL: fc.nat(50).map(BigInt) }), {
          maxLength: 2,
        }),
      }),
    ),
  },
  {
    weight: 2,
    arbitrary: step(
      "alarm",
      fc.record({ action: fc.constantFrom(0, 1, 2, 2), memberID: member, alarm: asEnum(fc.nat(3)) }),
    ),
  },
  { weight: 2, arbitrary: step("authEnable", fc.constant({})) },
  { weight: 1, arbitrary: step("authDisable", fc.constant({})) },
  { weight: 1, arbitrary: step("authStatus", fc.constant({})) },
  {
    weight: 1,
    arbitrary: step(
      "authenticate",
      fc.record({ name, password: fc.constant(""), simpleToken: fc.constant("t") }),
    ),
  },
  {
    weight: 3,
    arbitrary: step(
      "authUserAdd",
      fc.record({
        name,
        password: fc.constant(""),
        hashedPassword: fc.constantFrom("aGFzaA==", "?"),
      }),
    ),
  },
  { weight: 1, arbitrary: step("authUserDelete", fc.record({ name })) },
  {
    weight: 1,
    arbitrary: step(
      "authUserChangePassword",
      fc.record({ name, password: fc.constant(""), hashedPassword: fc.constant("aGE=") }),
    ),
  },
  { weight: 4, arbitrary: step("authUserGrantRole", fc.record({ user: name, role })) },
  { weight: 1, arbitrary: step("authUserRevokeRole", fc.record({ name, role })) },
  { weight: 1, arbitrary: step("authUserGet", fc.record({ name })) },
  { weight: 2, arbitrary: step("authRoleAdd", fc.record({ name: role })) },
  { weight: 1, arbitrary: step("authRoleDelete", fc.record({ role })) },
  { weight: 4, arbitrary: step("authRoleGrantPermission", fc.record({ name: role, perm: permission })) },
  { weight: 1, arbitrary: step("authRoleRevokePermission", fc.record({ role, key, rangeEnd })) },
  { weight: 1, arbitrary: step("authRoleGet", fc.record({ role })) },
);

/** The caller as the serving member sees it. Its auth revision is sometimes out of date. */
const sender = fc.record({
  username: fc.constantFrom("", "root", "root", "alice", "bob", "eve"),
  isLate: rarely,
});

interface Entry {
  readonly step: Step;
  readonly asker: { readonly username: string; readonly isLate: boolean };
  readonly isRestarted: boolean;
}

const entry: fc.Arbitrary<Entry> = fc.record({ step: anyStep, asker: sender, isRestarted: rarely });

/** Whether the request's writes are applied although it returns an error. */
function isAppliedDespiteError(
  serving: Member,
  { txn: request }: InternalRaftRequest,
  error: Error,
): boolean {
  if (error === RPC_ERRORS.noSpace) return !serving.machine.alarms.isActive(1);
  return (
    request !== undefined &&
    [...request.success, ...request.failure].some((op) => op.request.case === "requestRange")
  );
}

/** These steps enable auth, so that permissions matter from the start. Alice may put in [a, c), and read only `a`. */
const USERS: readonly Step[] = [
  ["authUserAdd", { name: "root", password: "", hashedPassword: "aGFzaA==" }],
  ["authUserAdd", { name: "alice", password: "", hashedPassword: "aGFzaA==" }],
  ["authUserGrantRole", { user: "root", role: "root" }],
  ["authRoleAdd", { name: "r" }],
  ["authRoleGrantPermission", { name: "r", perm: { permType: 1, key: bytes("a"), rangeEnd: bytes("c") } }],
  ["authRoleGrantPermission", { name: "r", perm: { permType: 0, key: bytes("a"), rangeEnd: bytes("") } }],
  ["authUserGrantRole", { user: "alice", role: "r" }],
  ["authEnable", {}],
];

const asRoot = (made: Step): Entry => ({
  step: made,
  asker: { username: "root", isLate: false },
  isRestarted: false,
});

test("members that apply the same log reach the same state", async () => {
  await fc.assert(
    fc.property(
      fc.array(entry, { minLength: 20, maxLength: 80 }),
      fc.constantFrom(USERS, []),
      fc.constantFrom(Infinity, 900),
      (entries, users, quotaBytes) => {
        const [serving, following, restarted] = [0, 0, 0].map(() => new Member({ quotaBytes })) as [
          Member,
          Member,
          Member,
        ];
        for (const {
          step: [kind, content],
          asker: { username, isLate },
          isRestarted,
        } of [...users.map(asRoot), ...entries]) {
          const { auth } = serving.machine;
          const caller: AuthCaller = {
            username,
            authRevision: username === "" ? 0 : auth.revision - Number(isLate),
          };
          const made = buildRaftRequest(kind, content, caller);
          const before = serving.contents;
          const outcome = serving.apply(made, { isServing: true });
          const isRejected =
            outcome.type === "rejected" && !isAppliedDespiteError(serving, made, outcome.error);
          expect(isRejected ? serving.contents : before).toEqual(before);
          following.apply(made, { isServing: false });
          if (isRestarted) restarted.restart();
          restarted.apply(made, { isServing: false });
        }
        const listLeases = ({ machine: { lessor } }: Member): unknown =>
          runToEnd(lessor.list()).map((id) => [id, lessor.listKeys(id)?.toSorted()]);
        for (const other of [following, restarted]) {
          expect(other.contents).toEqual(serving.contents);
          expect(listLeases(other)).toEqual(listLeases(serving));
        }
        for (const { machine } of [serving, following, restarted]) while (machine.kv.compactSlice());
        for (const other of [following, restarted]) expect(other.contents).toEqual(serving.contents);
      },
    ),
    { numRuns: 300 },
  );
});

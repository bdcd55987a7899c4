/**
 * Any log leaves three members with equal state: one that serves, one that follows, and one that restarts from its
 * backend now and then. This does not hold for etcd; see docs/internals/differences.md.
 */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { AuthCaller } from "#etcd/state/auth/caller.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import type { InternalRaftRequest } from "#wire/proto/gen/raft-internal.ts";
import {
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newTxnRequest,
  type RequestOp,
  type TxnRequest,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { buildRaftRequest, bytes, Member } from "./support/member.ts";

const key = fc.constantFrom("a", "b", "c", "d").map(bytes);
const rangeEnd = fc.constantFrom("", "", "b", "c", "\0").map(bytes);
const lease = fc.constantFrom(0n, 0n, 1n, 2n);
const revision = fc.constantFrom(0, 0, 0, 1, 3, 8, 90);
const name = fc.constantFrom("root", "alice", "bob");
const role = fc.constantFrom("root", "r", "w");
const flag = fc.boolean();
const rarely = fc.integer({ min: 0, max: 9 }).map((chance) => chance === 0);

const range = fc
  .record({ key, rangeEnd, revision, sortTarget: fc.constantFrom(0, 0, 0, 4, 9) })
  .map((fields) => newRangeRequest(fields));
const put = fc
  .record({
    key,
    value: fc.constantFrom("", "v", "w").map(bytes),
    lease,
    prevKv: flag,
    ignoreValue: rarely,
    ignoreLease: rarely,
  })
  .map((fields) => newPutRequest(fields));
const deletion = fc.record({ key, rangeEnd, prevKv: flag }).map((fields) => newDeleteRangeRequest(fields));
const compare = fc
  .record({
    key,
    target: fc.constantFrom(0, 1, 2),
    result: fc.constantFrom(0, 1, 2, 3),
    version: fc.constantFrom(0, 1),
  })
  .map((fields) => newCompare(fields));

function txnArbitrary(op: fc.Arbitrary<RequestOp>): fc.Arbitrary<TxnRequest> {
  const ops = fc.array(op, { maxLength: 3 });
  return fc
    .record({ compare: fc.array(compare, { maxLength: 2 }), success: ops, failure: ops })
    .map((fields) => newTxnRequest(fields));
}
const flatOp = fc.oneof(
  range.map((requestRange) => newRequestOp({ requestRange })),
  put.map((requestPut) => newRequestOp({ requestPut })),
  deletion.map((requestDeleteRange) => newRequestOp({ requestDeleteRange })),
);
const txn = txnArbitrary(
  fc.oneof(
    { weight: 4, arbitrary: flatOp },
    { weight: 1, arbitrary: txnArbitrary(flatOp).map((requestTxn) => newRequestOp({ requestTxn })) },
  ),
);

const permission = fc.record({ permType: fc.constantFrom(0, 1, 2), key, rangeEnd });
const member = fc.constantFrom(1n, 2n);

type Step = readonly [...Parameters<typeof buildRaftRequest>];
const step = (kind: Step[0], request: fc.Arbitrary<object>): fc.Arbitrary<Step> =>
  request.map((fields) => [kind, fields] as unknown as Step);

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 8, arbitrary: step("txn", txn) },
  { weight: 6, arbitrary: step("put", put) },
  { weight: 3, arbitrary: step("deleteRange", deletion) },
  { weight: 1, arbitrary: step("range", range) },
  {
    weight: 1,
    arbitrary: step("compaction", fc.record({ revision: fc.integer({ min: 0, max: 20 }), physical: flag })),
  },
  { weight: 4, arbitrary: step("leaseGrant", fc.record({ id: lease, ttl: fc.constantFrom(0, 60) })) },
  { weight: 2, arbitrary: step("leaseRevoke", fc.record({ id: lease })) },
  {
    weight: 1,
    arbitrary: step(
      "leaseCheckpoint",
      fc.record({
        checkpoints: fc.array(fc.record({ id: lease, remainingTtl: fc.nat(50) }), { maxLength: 2 }),
      }),
    ),
  },
  {
    weight: 2,
    arbitrary: step(
      "alarm",
      fc.record({ action: fc.constantFrom(0, 1, 2, 2), memberId: member, alarm: fc.nat(3) }),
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
        options: fc.constant(undefined),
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
    [...request.success, ...request.failure].some((op) => op.requestRange !== undefined)
  );
}

/** These steps enable auth, so that permissions matter from the start. Alice may put in [a, c), and read only `a`. */
const USERS: readonly Step[] = [
  ["authUserAdd", { name: "root", password: "", hashedPassword: "aGFzaA==", options: undefined }],
  ["authUserAdd", { name: "alice", password: "", hashedPassword: "aGFzaA==", options: undefined }],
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

test("members that apply the same log reach the same state", () => {
  fc.assert(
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

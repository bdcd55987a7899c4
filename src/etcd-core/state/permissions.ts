/**
 * The permissions that each request needs. Pure.
 *
 * `checkApplied` runs on every member when it applies an entry. It makes the same checks as etcd up to 3.5.27, and
 * skips the same ones, because a member that was the only one to reject an entry would diverge. `checkProposal` runs
 * before a request enters the log, and makes all checks. Both throw RpcError userEmpty, userNotFound, authOldRevision
 * or permissionDenied.
 *
 * Source: etcd `server/etcdserver/apply_auth.go`, `server/etcdserver/v3_server.go`.
 */

import {
  AlarmRequest_AlarmAction,
  type DeleteRangeRequest,
  type PutRequest,
  type RequestOp,
  type TxnRequest,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { unreachable } from "#lib/assert.ts";
import type { AuthStore } from "./auth/auth-store.ts";
import type { AuthCaller } from "./auth/caller.ts";
import type { V3Command } from "./command.ts";
import type { Lessor } from "./lease/lessor.ts";

/** The state that the checks read. */
export interface Permissions {
  readonly auth: AuthStore;
  readonly lessor: Lessor;
}

/**
 * Checks a command that is being applied. It skips a transaction's top-level ranges, because etcd drops them on all but
 * the serving member. See `checkReads`.
 */
export function checkApplied(
  state: Permissions,
  caller: AuthCaller,
  command: V3Command,
  hasOldMembers = false,
): void {
  if (command.kind === "txn") checkAppliedTxn(state, caller, command.request);
  // etcd 3.4 rejects even root if the auth revision has changed since the request was made.
  else if (command.kind === "leaseRevoke" && hasOldMembers) checkEachKey(state, caller, command.request.ID);
  else checkSimple(state, caller, command);
}

/** Checks a transaction's top-level ranges. Only the serving member does this, in addition to `checkApplied`. */
export function checkReads({ auth }: Permissions, caller: AuthCaller, request: TxnRequest): void {
  for (const op of listOps(request)) {
    if (op.case === "requestRange") auth.checkRead(caller, op.value.key, op.value.rangeEnd);
  }
}

/**
 * Checks a command before it is proposed. This member's auth state may be stale, so if the check fails, or if
 * `needsCurrentAuthState` is true, catch up with a linearizable read and check again.
 */
export function checkProposal(state: Permissions, caller: AuthCaller, command: V3Command): void {
  const { auth } = state;
  if (!auth.isEnabled) return;
  switch (command.kind) {
    case "txn":
      checkWholeTxn(state, caller, command.request);
      return;
    case "alarm":
      if (command.request.action !== AlarmRequest_AlarmAction.GET) auth.checkAdmin(caller);
      return;
    case "compaction":
      auth.checkAdmin(caller);
      return;
    case "leaseGrant":
    case "leaseRevoke":
      auth.checkUser(caller);
      checkSimple(state, caller, command);
      return;
    default:
      checkSimple(state, caller, command);
  }
}

/** Whether `checkProposal` is stricter than `checkApplied` for this command, and so needs current state. */
export function needsCurrentAuthState(command: V3Command): boolean {
  if (command.kind === "alarm") return command.request.action !== AlarmRequest_AlarmAction.GET;
  if (command.kind === "compaction") return true;
  if (command.kind !== "txn") return false;
  return listOps(command.request).some(
    (op) =>
      op.case === "requestTxn" || (op.case === "requestPut" && (op.value.prevKv || op.value.lease !== 0n)),
  );
}

/** Checks a lease renewal. It bypasses the log, and needs the same permissions as revoking the lease. */
export function checkRenewal(state: Permissions, caller: AuthCaller, lease: bigint): void {
  state.auth.checkUser(caller);
  checkLeaseKeys(state, caller, lease);
}

/** Using or revoking a lease needs write permission on all its keys, because they are deleted with it. */
function checkLeaseKeys(state: Permissions, caller: AuthCaller, lease: bigint): void {
  if (!state.auth.isAdmin(caller)) checkEachKey(state, caller, lease);
}

function checkEachKey({ auth, lessor }: Permissions, caller: AuthCaller, lease: bigint): void {
  for (const key of lessor.listKeys(lease) ?? []) auth.checkKey(caller, "write", key);
}

function checkSimple(
  state: Permissions,
  caller: AuthCaller,
  { kind, request }: Exclude<V3Command, { kind: "txn" }>,
): void {
  const { auth } = state;
  switch (kind) {
    case "range":
      auth.checkRead(caller, request.key, request.rangeEnd);
      return;
    case "put":
      checkPut(state, caller, request);
      return;
    case "deleteRange":
      auth.checkWrite(caller, request.key, request.rangeEnd);
      if (request.prevKv) auth.checkRead(caller, request.key, request.rangeEnd);
      return;
    case "leaseRevoke":
      checkLeaseKeys(state, caller, request.ID);
      return;
    case "authUserGet":
      if (request.name !== caller.username) auth.checkAdmin(caller);
      return;
    case "authRoleGet":
      if (!auth.hasRole(caller.username, request.role)) auth.checkAdmin(caller);
      return;
    case "authEnable":
    case "authDisable":
    case "authStatus":
    case "authUserAdd":
    case "authUserDelete":
    case "authUserChangePassword":
    case "authUserGrantRole":
    case "authUserRevokeRole":
    case "authUserList":
    case "authRoleList":
    case "authRoleAdd":
    case "authRoleDelete":
    case "authRoleGrantPermission":
    case "authRoleRevokePermission":
      auth.checkAdmin(caller);
      return;
    case "compaction":
    case "leaseGrant":
    case "leaseCheckpoint":
    case "alarm":
    case "authenticate":
    case "clusterVersionSet":
    case "clusterMemberAttrSet":
    case "downgradeInfoSet":
      return;
    default:
      unreachable(kind);
  }
}

function checkPut(state: Permissions, caller: AuthCaller, { key, lease, prevKv }: PutRequest): void {
  state.auth.checkWrite(caller, key);
  if (lease !== 0n) checkLeaseKeys(state, caller, lease);
  if (prevKv) state.auth.checkRead(caller, key);
}

/** The order of the checks is etcd's, because it determines the error. */
function checkDeleteInTxn(
  { auth }: Permissions,
  caller: AuthCaller,
  { key, rangeEnd, prevKv }: DeleteRangeRequest,
): void {
  if (prevKv) auth.checkRead(caller, key, rangeEnd);
  auth.checkWrite(caller, key, rangeEnd);
}

function checkAppliedTxn(state: Permissions, caller: AuthCaller, request: TxnRequest): void {
  const { auth } = state;
  if (!auth.isEnabled) return;
  checkCompares(auth, caller, request);
  for (const op of listOps(request)) {
    if (op.case === "requestPut") auth.checkWrite(caller, op.value.key);
    if (op.case === "requestDeleteRange") checkDeleteInTxn(state, caller, op.value);
  }
}

/**
 * Checks every condition and operation of a transaction, including nested ones.
 * @param withRanges If false, the top-level ranges are skipped.
 */
export function checkWholeTxn(
  state: Permissions,
  caller: AuthCaller,
  request: TxnRequest,
  withRanges = true,
): void {
  checkCompares(state.auth, caller, request);
  for (const op of listOps(request)) {
    if (withRanges && op.case === "requestRange")
      state.auth.checkRead(caller, op.value.key, op.value.rangeEnd);
    if (op.case === "requestPut") checkPut(state, caller, op.value);
    if (op.case === "requestDeleteRange") checkDeleteInTxn(state, caller, op.value);
    if (op.case === "requestTxn") checkWholeTxn(state, caller, op.value);
  }
}

function checkCompares(auth: AuthStore, caller: AuthCaller, { compare }: TxnRequest): void {
  for (const { key, rangeEnd } of compare) auth.checkRead(caller, key, rangeEnd);
}

const listOps = ({ success, failure }: TxnRequest): readonly RequestOp["request"][] =>
  [...success, ...failure].map(({ request }) => request);

/**
 * What a caller needs for a request. There are two answers. `checkApplied` is that of all members when they apply an
 * entry: etcd's up to 3.5.27, gaps included, for who refuses what the others do has other data from then on.
 * `checkProposal` is the one before a request gets into the log, and has no gaps. Pure. Source: etcd
 * `server/etcdserver/apply_auth.go`, `server/etcdserver/v3_server.go`.
 *
 * Both throw RpcError userEmpty, userNotFound, authOldRevision, permissionDenied.
 */

import { unreachable } from "../../lib/assert.ts";
import {
  AlarmAction,
  type DeleteRangeRequest,
  type PutRequest,
  type RequestOp,
  type TxnRequest,
} from "../../wire/proto/gen/rpc.ts";
import type { AuthStore } from "./auth/auth-store.ts";
import type { Caller } from "./auth/caller.ts";
import type { V3Command } from "./command.ts";
import type { Lessor } from "./lease/lessor.ts";

/** What it takes to tell. */
export interface Permissions {
  readonly auth: AuthStore;
  readonly lessor: Lessor;
}

/**
 * As every member does when it applies the entry. The ranges of a transaction's outermost level are not looked at: where
 * nobody waits for the answer etcd leaves them out, see `checkReads`.
 */
export function checkApplied(
  by: Permissions,
  caller: Caller,
  command: V3Command,
  hasOldMembers = false,
): void {
  if (command.kind === "txn") checkAppliedTxn(by, caller, command.request);
  // An etcd 3.4 refuses root, too, if anything about users has changed since it was asked.
  else if (command.kind === "leaseRevoke" && hasOldMembers) checkEachKey(by, caller, command.request.id);
  else checkSimple(by, caller, command);
}

/** What a transaction needs on top of `checkApplied` to be answered: to read what it asks for. */
export function checkReads({ auth }: Permissions, caller: Caller, request: TxnRequest): void {
  for (const { requestRange: range } of opsOf(request)) {
    if (range !== undefined) auth.checkRead(caller, range.key, range.rangeEnd);
  }
}

/**
 * Before anything is proposed. This member may not have applied yet what lets the caller in, or keeps them out: where
 * this refuses, or where `isBeyondApplied`, let it catch up (a linearizable read) and ask again.
 */
export function checkProposal(by: Permissions, caller: Caller, command: V3Command): void {
  const { auth } = by;
  if (!auth.isEnabled) return;
  switch (command.kind) {
    case "txn":
      checkWholeTxn(by, caller, command.request);
      return;
    case "alarm":
      if (command.request.action !== AlarmAction.get) auth.checkAdmin(caller);
      return;
    case "compaction":
      auth.checkAdmin(caller);
      return;
    case "leaseGrant":
    case "leaseRevoke":
      auth.checkUser(caller);
      checkSimple(by, caller, command);
      return;
    default:
      checkSimple(by, caller, command);
  }
}

/** Whether `checkProposal` asks for more than `checkApplied` will: then it must not ask a state that is old. */
export function isBeyondApplied(command: V3Command): boolean {
  if (command.kind === "alarm") return command.request.action !== AlarmAction.get;
  if (command.kind === "compaction") return true;
  if (command.kind !== "txn") return false;
  const { success, failure } = command.request;
  return [...success, ...failure].some(
    ({ requestPut: put, requestTxn }) =>
      requestTxn !== undefined || (put !== undefined && (put.prevKv || put.lease !== 0n)),
  );
}

/** To renew a lease, which the log does not see, takes what it takes to end it. */
export function checkRenewal(by: Permissions, caller: Caller, lease: bigint): void {
  by.auth.checkUser(caller);
  checkLeaseKeys(by, caller, lease);
}

/** Whoever may put with a lease, or end it, may write all of its keys: they go with it. */
function checkLeaseKeys(by: Permissions, caller: Caller, lease: bigint): void {
  if (!by.auth.isAdmin(caller)) checkEachKey(by, caller, lease);
}

function checkEachKey({ auth, lessor }: Permissions, caller: Caller, lease: bigint): void {
  for (const key of lessor.keysOf(lease) ?? []) auth.checkKey(caller, "write", key);
}

function checkSimple(
  by: Permissions,
  caller: Caller,
  { kind, request }: Exclude<V3Command, { kind: "txn" }>,
): void {
  const { auth } = by;
  switch (kind) {
    case "range":
      auth.checkRead(caller, request.key, request.rangeEnd);
      return;
    case "put":
      checkPut(by, caller, request);
      return;
    case "deleteRange":
      auth.checkWrite(caller, request.key, request.rangeEnd);
      if (request.prevKv) auth.checkRead(caller, request.key, request.rangeEnd);
      return;
    case "leaseRevoke":
      checkLeaseKeys(by, caller, request.id);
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

function checkPut(by: Permissions, caller: Caller, { key, lease, prevKv }: PutRequest): void {
  by.auth.checkWrite(caller, key);
  if (lease !== 0n) checkLeaseKeys(by, caller, lease);
  if (prevKv) by.auth.checkRead(caller, key);
}

/** In etcd's order, which decides which refusal is given. */
function checkDeleteInTxn(
  { auth }: Permissions,
  caller: Caller,
  { key, rangeEnd, prevKv }: DeleteRangeRequest,
): void {
  if (prevKv) auth.checkRead(caller, key, rangeEnd);
  auth.checkWrite(caller, key, rangeEnd);
}

function checkAppliedTxn(by: Permissions, caller: Caller, request: TxnRequest): void {
  const { auth } = by;
  if (!auth.isEnabled) return;
  checkCompares(auth, caller, request);
  for (const { requestPut: put, requestDeleteRange: deletion } of opsOf(request)) {
    if (put !== undefined) auth.checkWrite(caller, put.key);
    if (deletion !== undefined) checkDeleteInTxn(by, caller, deletion);
  }
}

function checkWholeTxn(by: Permissions, caller: Caller, request: TxnRequest): void {
  checkCompares(by.auth, caller, request);
  for (const { requestRange: range, requestPut: put, requestDeleteRange: deletion, requestTxn } of opsOf(
    request,
  )) {
    if (range !== undefined) by.auth.checkRead(caller, range.key, range.rangeEnd);
    if (put !== undefined) checkPut(by, caller, put);
    if (deletion !== undefined) checkDeleteInTxn(by, caller, deletion);
    if (requestTxn !== undefined) checkWholeTxn(by, caller, requestTxn);
  }
}

function checkCompares(auth: AuthStore, caller: Caller, { compare }: TxnRequest): void {
  for (const { key, rangeEnd } of compare) auth.checkRead(caller, key, rangeEnd);
}

const opsOf = ({ success, failure }: TxnRequest): readonly RequestOp[] => [...success, ...failure];

/**
 * The replicated state of the v3 API: keyspace, leases, users and alarms on one backend. Every member applies each
 * request in the same way, and the member that received it responds. Pure.
 *
 * Checks run in etcd's order: alarms, permissions, then the state machine. A quota error comes last, after the write.
 * Unlike in etcd, an active alarm does not disable the permission checks.
 * Source: etcd `server/etcdserver/{server,apply,apply_auth,corrupt}.go`.
 */
import { create } from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import type { InternalRaftRequest } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { catchRpcError, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { V3Kind, V3Requests, V3Response } from "#etcd-api/proto/v3-requests.ts";
import { unreachable } from "#lib/assert.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";
import type { Backend } from "../storage/backend.ts";
import { AuthStore, type AuthStoreOptions } from "./auth/auth-store.ts";
import { type AuthCaller, NOBODY } from "./auth/caller.ts";
import {
  isMembership,
  type MembershipCommand,
  type StoreCommand,
  toV3Command,
  type V3Command,
} from "./command.ts";
import type { Milliseconds } from "./lease/lease.ts";
import { Lessor, type LessorOptions } from "./lease/lessor.ts";
import { KeySpace } from "./mvcc/key-space.ts";
import { checkApplied, checkReads, checkWholeTxn } from "./permissions.ts";

export interface V3Options {
  readonly leases: LessorOptions;
  readonly auth: AuthStoreOptions;
  /** The limit on the backend's size, or Infinity. */
  readonly quotaBytes: number;
}

/** The log entry that carries a request. */
export interface AppliedEntry {
  readonly index: number;
  readonly now: Milliseconds;
  /** A client of this member is waiting for the response. */
  readonly isServing: boolean;
  /** The cluster may have etcd 3.4 members, so their stricter checks apply. */
  readonly hasOldMembers?: boolean;
  /**
   * Some rules depend on the version: etcd 3.6 and 3.7 each reject more transactions than the release before, and both
   * store every lease checkpoint.
   */
  readonly clusterVersion?: string | undefined;
}

export type V3Outcome =
  /** The response header has only the revision. */
  | { readonly type: "responded"; readonly response: V3Response }
  /**
   * The state is unchanged, with two exceptions. One is the write that exceeds the quota (`noSpace` without an active
   * alarm, which the caller must raise). The other is a transaction whose reads alone failed.
   */
  | { readonly type: "rejected"; readonly error: RpcError }
  /** A membership command, which the caller applies. */
  | { readonly type: "membership"; readonly command: MembershipCommand }
  /** A read that no client of this member is waiting for. */
  | { readonly type: "skipped" }
  /** A kind that etcd 3.5 and older do not know. They crash on it. */
  | { readonly type: "unknown" };

const SKIPPED: V3Outcome = { type: "skipped" };
const UNKNOWN: V3Outcome = { type: "unknown" };

/** Read-only requests, which only the serving member executes. */
const READS: ReadonlySet<V3Kind> = new Set<V3Kind>([
  "range",
  "authUserGet",
  "authUserList",
  "authRoleGet",
  "authRoleList",
  "authStatus",
]);
const REJECTED_WHEN_CORRUPT: ReadonlySet<V3Kind> = new Set<V3Kind>([
  "range",
  "put",
  "deleteRange",
  "txn",
  "compaction",
  "leaseGrant",
  "leaseRevoke",
]);

/** The responses that have only a header. */
const HEADER_ONLY = {
  leaseRevoke: rpc.LeaseRevokeResponseSchema,
  leaseCheckpoint: rpc.LeaseCheckpointResponseSchema,
  authEnable: rpc.AuthEnableResponseSchema,
  authDisable: rpc.AuthDisableResponseSchema,
  authUserAdd: rpc.AuthUserAddResponseSchema,
  authUserDelete: rpc.AuthUserDeleteResponseSchema,
  authUserChangePassword: rpc.AuthUserChangePasswordResponseSchema,
  authUserGrantRole: rpc.AuthUserGrantRoleResponseSchema,
  authUserRevokeRole: rpc.AuthUserRevokeRoleResponseSchema,
  authRoleAdd: rpc.AuthRoleAddResponseSchema,
  authRoleDelete: rpc.AuthRoleDeleteResponseSchema,
  authRoleGrantPermission: rpc.AuthRoleGrantPermissionResponseSchema,
  authRoleRevokePermission: rpc.AuthRoleRevokePermissionResponseSchema,
};

export class V3Machine {
  readonly backend: Backend;
  readonly kv: KeySpace;
  readonly lessor: Lessor;
  readonly auth: AuthStore;
  readonly alarms: Alarms;
  readonly #quotaBytes: number;

  /** Loads the state from the backend, and yields regularly so that the caller can do other work. */
  static *openInSteps(backend: Backend, options: V3Options): Generator<void, V3Machine, void> {
    const lessor = new Lessor(backend, options.leases);
    return new V3Machine(backend, options, lessor, yield* KeySpace.openInSteps(backend, lessor));
  }

  constructor(backend: Backend, options: V3Options, lessor: Lessor, kv: KeySpace) {
    this.backend = backend;
    this.kv = kv;
    this.lessor = lessor;
    this.auth = new AuthStore(backend, options.auth);
    this.alarms = new Alarms(backend);
    this.#quotaBytes = options.quotaBytes;
  }

  /**
   * Whether the command fits into the quota. This is checked both before a request is proposed and when it is applied.
   */
  isWithinQuota({ kind, request }: V3Command): boolean {
    const cost = estimateQuotaCost(kind, request);
    return cost === 0 || this.backend.size + cost < this.#quotaBytes;
  }

  apply(request: InternalRaftRequest, entry: AppliedEntry): V3Outcome {
    const command = toV3Command(request);
    if (command === undefined) return UNKNOWN;
    if (isMembership(command)) return { type: "membership", command };
    if (!entry.isServing && READS.has(command.kind)) return SKIPPED;
    try {
      return this.#applyCommand(command, getCaller(request), entry);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      return { type: "rejected", error };
    }
  }

  /** @throws RpcError */
  #applyCommand(command: StoreCommand, caller: AuthCaller, entry: AppliedEntry): V3Outcome {
    this.#checkAlarms(command);
    if (command.kind === "txn" && isVersionAtLeast(entry.clusterVersion, "3.6"))
      this.#checkTxn(command.request, caller, isVersionAtLeast(entry.clusterVersion, "3.7"));
    checkApplied(this, caller, command, entry.hasOldMembers);
    // The check adds the write's cost to the size, so it must run before the write.
    const isWithinQuota = this.isWithinQuota(command);
    const outcome =
      command.kind === "txn"
        ? this.#applyTxn(command.request, caller, entry.isServing)
        : respondWith(this.#execute(command, entry));
    return isWithinQuota || outcome.type === "rejected"
      ? outcome
      : { type: "rejected", error: RPC_ERRORS.noSpace };
  }

  /**
   * Rejects a command that an active alarm forbids. Every member's alarms count, so that all members decide alike.
   * @throws RpcError corrupt, noSpace
   */
  #checkAlarms({ kind, request }: StoreCommand): void {
    if (this.alarms.isActive(rpc.AlarmType.CORRUPT) && REJECTED_WHEN_CORRUPT.has(kind))
      throw RPC_ERRORS.corrupt;
    if (this.alarms.isActive(rpc.AlarmType.NOSPACE) && estimateQuotaCost(kind, request) > 0)
      throw RPC_ERRORS.noSpace;
  }

  /**
   * The extra checks of etcd 3.6, which covers the permissions that `checkApplied` skips. In 3.7, a top-level range
   * that fails also prevents the writes.
   * @throws RpcError
   */
  #checkTxn(request: rpc.TxnRequest, caller: AuthCaller, withRanges: boolean): void {
    if (this.auth.isEnabled) checkWholeTxn(this, caller, request, withRanges);
    if (withRanges) this.kv.checkTxnNow(request);
  }

  /**
   * Applies a transaction. Missing read permissions only affect the response, because the other members do not check
   * them.
   */
  #applyTxn(request: rpc.TxnRequest, caller: AuthCaller, isServing: boolean): V3Outcome {
    const rejection = isServing ? catchRpcError(() => checkReads(this, caller, request)) : undefined;
    const done = this.kv.txn(request, isServing && rejection === undefined);
    if (rejection !== undefined) return { type: "rejected", error: rejection };
    return "error" in done ? { type: "rejected", error: done.error } : respondWith(done.response);
  }

  /** @throws RpcError, leaving the state unchanged. */
  #execute(
    command: Exclude<StoreCommand, { kind: "txn" }>,
    { index, now, clusterVersion, isServing }: AppliedEntry,
  ): V3Response {
    const { auth, kv, lessor } = this;
    switch (command.kind) {
      case "range":
        return kv.range(command.request);
      case "put":
        return kv.put(command.request, isServing);
      case "deleteRange":
        return kv.deleteRange(command.request, isServing);
      case "compaction":
        return kv.compact(toNumber(command.request.revision));
      case "leaseGrant": {
        const { ID, TTL } = command.request;
        const granted = lessor.grant(ID, toNumber(TTL), now);
        return create(rpc.LeaseGrantResponseSchema, {
          header: this.#buildHeader(),
          ID,
          TTL: BigInt(granted),
        });
      }
      case "leaseRevoke":
        this.#revokeLease(command.request.ID);
        break;
      case "leaseCheckpoint":
        for (const { ID, remainingTTL } of command.request.checkpoints)
          lessor.checkpoint(ID, toNumber(remainingTTL), now, isVersionAtLeast(clusterVersion, "3.6"));
        break;
      case "alarm":
        return this.#changeAlarm(command.request);
      case "authenticate": {
        const { name, simpleToken } = command.request;
        const token = auth.authenticate(name, simpleToken, index, now);
        return create(rpc.AuthenticateResponseSchema, { header: this.#buildHeader(), token });
      }
      case "authEnable":
        auth.enable();
        break;
      case "authDisable":
        auth.disable();
        break;
      case "authStatus":
        return create(rpc.AuthStatusResponseSchema, {
          header: this.#buildHeader(),
          enabled: auth.isEnabled,
          authRevision: BigInt(auth.revision),
        });
      case "authUserAdd":
        auth.addUser(command.request);
        break;
      case "authUserDelete":
        auth.deleteUser(command.request.name);
        break;
      case "authUserChangePassword":
        auth.changePassword(command.request);
        break;
      case "authUserGrantRole":
        auth.grantRole(command.request.user, command.request.role);
        break;
      case "authUserRevokeRole":
        auth.revokeRole(command.request.name, command.request.role);
        break;
      case "authUserGet":
        return create(rpc.AuthUserGetResponseSchema, {
          header: this.#buildHeader(),
          roles: [...auth.getUserRoles(command.request.name)],
        });
      case "authUserList":
        return create(rpc.AuthUserListResponseSchema, {
          header: this.#buildHeader(),
          users: [...auth.userNames],
        });
      case "authRoleAdd":
        auth.addRole(command.request.name);
        break;
      case "authRoleDelete":
        auth.deleteRole(command.request.role);
        break;
      case "authRoleGet":
        return create(rpc.AuthRoleGetResponseSchema, {
          header: this.#buildHeader(),
          perm: [...auth.getRolePermissions(command.request.role)],
        });
      case "authRoleGrantPermission":
        auth.grantPermission(command.request);
        break;
      case "authRoleRevokePermission":
        auth.revokePermission(command.request);
        break;
      case "authRoleList":
        return create(rpc.AuthRoleListResponseSchema, {
          header: this.#buildHeader(),
          roles: [...auth.roleNames],
        });
      default:
        unreachable(command);
    }
    return create(HEADER_ONLY[command.kind], { header: this.#buildHeader() });
  }

  /** Deletes the lease's keys, if it has any, in one revision. @throws RpcError leaseNotFound */
  #revokeLease(id: bigint): void {
    const keys = this.lessor.listKeys(id);
    if (keys === undefined) throw RPC_ERRORS.leaseNotFound;
    this.kv.deleteKeys(keys);
    this.lessor.revoke(id);
  }

  /**
   * Lists, raises or clears alarms. An unknown action or type gets an empty response, whereas in etcd it crashes every
   * member.
   */
  #changeAlarm({ action, memberID, alarm }: rpc.AlarmRequest): rpc.AlarmResponse {
    const { alarms } = this;
    const header = this.#buildHeader();
    if (action === rpc.AlarmRequest_AlarmAction.GET)
      return create(rpc.AlarmResponseSchema, { header, alarms: alarms.get(alarm) });
    let changed: rpc.AlarmMember | undefined;
    if (action === rpc.AlarmRequest_AlarmAction.ACTIVATE) changed = alarms.activate(memberID, alarm);
    else if (action === rpc.AlarmRequest_AlarmAction.DEACTIVATE) changed = alarms.deactivate(memberID, alarm);
    return create(rpc.AlarmResponseSchema, { header, alarms: changed === undefined ? [] : [changed] });
  }

  #buildHeader(): rpc.ResponseHeader {
    return create(rpc.ResponseHeaderSchema, { revision: BigInt(this.kv.revision) });
  }
}

const getCaller = ({ header }: InternalRaftRequest): AuthCaller =>
  header === undefined ? NOBODY : { username: header.username, authRevision: toNumber(header.authRevision) };

const respondWith = (response: V3Response): V3Outcome => ({ type: "responded", response });

/**
 * The replicated alarms of all members (NOSPACE and CORRUPT), stored in the bucket `alarm`. Source: etcd
 * `server/etcdserver/api/v3alarm/alarms.go`.
 */
export class Alarms {
  readonly #backend: Backend;
  /** Active alarms by their key in the bucket. */
  readonly #active = new Map<string, rpc.AlarmMember>();

  constructor(backend: Backend) {
    this.#backend = backend;
    for (const [key] of backend.entries("alarm"))
      this.#active.set(key, decodeMessage(rpc.AlarmMemberSchema, encodeLatin1(key)));
  }

  /** Whether any member has this alarm. */
  isActive(alarm: rpc.AlarmType): boolean {
    for (const member of this.#active.values()) if (member.alarm === alarm) return true;
    return false;
  }

  /** Lists alarms sorted by type, then by member. @param alarm `NONE` selects all types. */
  get(alarm: rpc.AlarmType): rpc.AlarmMember[] {
    return [...this.#active.values()]
      .filter((member) => alarm === rpc.AlarmType.NONE || member.alarm === alarm)
      .toSorted(compareAlarms);
  }

  /**
   * Raises an alarm, unless it is already active. Returns undefined for an unknown alarm type, which would crash etcd.
   */
  activate(memberId: bigint, alarm: rpc.AlarmType): rpc.AlarmMember | undefined {
    if (alarm !== rpc.AlarmType.NOSPACE && alarm !== rpc.AlarmType.CORRUPT) return undefined;
    const member = create(rpc.AlarmMemberSchema, { memberID: memberId, alarm });
    const key = toAlarmKey(member);
    if (!this.#active.has(key)) {
      this.#active.set(key, member);
      this.#backend.put("alarm", key, EMPTY_BYTES);
    }
    return member;
  }

  /** Clears an alarm. Returns undefined if the member did not have it. */
  deactivate(memberId: bigint, alarm: rpc.AlarmType): rpc.AlarmMember | undefined {
    const key = toAlarmKey(create(rpc.AlarmMemberSchema, { memberID: memberId, alarm }));
    const member = this.#active.get(key);
    if (member === undefined) return undefined;
    this.#active.delete(key);
    this.#backend.delete("alarm", key);
    return member;
  }
}

const toAlarmKey = (member: rpc.AlarmMember): string =>
  decodeLatin1(encodeMessage(rpc.AlarmMemberSchema, member));

function compareAlarms(a: rpc.AlarmMember, b: rpc.AlarmMember): number {
  if (a.alarm !== b.alarm) return a.alarm - b.alarm;
  return a.memberID < b.memberID ? -1 : 1;
}

/** The bytes charged in addition to key and value. */
const PUT_OVERHEAD = 256;
const LEASE_COST = 64;

/**
 * Estimates how much of the storage quota a write uses. The estimate depends only on the request, so all members agree.
 * Source: etcd `server/etcdserver/quota.go`.
 * Returns the cost in bytes, or 0 if the request does not grow the database.
 */
export function estimateQuotaCost<K extends V3Kind>(kind: K, request: V3Requests[K]): number;
export function estimateQuotaCost(kind: V3Kind, request: V3Requests[V3Kind]): number {
  switch (kind) {
    case "put":
      return getPutCost(request as rpc.PutRequest);
    case "txn":
      return getTxnCost(request as rpc.TxnRequest);
    case "leaseGrant":
      return LEASE_COST;
    default:
      return 0;
  }
}

const getPutCost = ({ key, value }: rpc.PutRequest): number => PUT_OVERHEAD + key.length + value.length;

/** Nested transactions cost nothing, as in etcd, because all members must reject the same writes. */
const getTxnCost = ({ success, failure }: rpc.TxnRequest): number =>
  Math.max(getBranchCost(success), getBranchCost(failure));

const getBranchCost = (ops: readonly rpc.RequestOp[]): number =>
  ops.reduce((sum, { request: op }) => sum + (op.case === "requestPut" ? getPutCost(op.value) : 0), 0);

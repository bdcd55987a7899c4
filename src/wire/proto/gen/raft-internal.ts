/** Messages of `raft_internal.proto`, written by `scripts/generate-proto.ts`: do not edit. Pure. */
import { Slab } from "../slab.ts";
import { emptyWriter, Reader, type Writer } from "../wire.ts";
import {
  CLUSTER_MEMBER_ATTR_SET_REQUEST,
  CLUSTER_VERSION_SET_REQUEST,
  type ClusterMemberAttrSetRequest,
  type ClusterVersionSetRequest,
  DOWNGRADE_INFO_SET_REQUEST,
  type DowngradeInfoSetRequest,
  readClusterMemberAttrSetRequest,
  readClusterVersionSetRequest,
  readDowngradeInfoSetRequest,
  writeClusterMemberAttrSetRequest,
  writeClusterVersionSetRequest,
  writeDowngradeInfoSetRequest,
} from "./membership.ts";
import {
  ALARM_REQUEST,
  type AlarmRequest,
  AUTH_DISABLE_REQUEST,
  AUTH_ENABLE_REQUEST,
  AUTH_ROLE_ADD_REQUEST,
  AUTH_ROLE_DELETE_REQUEST,
  AUTH_ROLE_GET_REQUEST,
  AUTH_ROLE_GRANT_PERMISSION_REQUEST,
  AUTH_ROLE_LIST_REQUEST,
  AUTH_ROLE_REVOKE_PERMISSION_REQUEST,
  AUTH_STATUS_REQUEST,
  AUTH_USER_ADD_REQUEST,
  AUTH_USER_CHANGE_PASSWORD_REQUEST,
  AUTH_USER_DELETE_REQUEST,
  AUTH_USER_GET_REQUEST,
  AUTH_USER_GRANT_ROLE_REQUEST,
  AUTH_USER_LIST_REQUEST,
  AUTH_USER_REVOKE_ROLE_REQUEST,
  type AuthDisableRequest,
  type AuthEnableRequest,
  type AuthRoleAddRequest,
  type AuthRoleDeleteRequest,
  type AuthRoleGetRequest,
  type AuthRoleGrantPermissionRequest,
  type AuthRoleListRequest,
  type AuthRoleRevokePermissionRequest,
  type AuthStatusRequest,
  type AuthUserAddRequest,
  type AuthUserChangePasswordRequest,
  type AuthUserDeleteRequest,
  type AuthUserGetRequest,
  type AuthUserGrantRoleRequest,
  type AuthUserListRequest,
  type AuthUserRevokeRoleRequest,
  COMPACTION_REQUEST,
  type CompactionRequest,
  DELETE_RANGE_REQUEST,
  type DeleteRangeRequest,
  LEASE_CHECKPOINT_REQUEST,
  LEASE_GRANT_REQUEST,
  LEASE_REVOKE_REQUEST,
  type LeaseCheckpointRequest,
  type LeaseGrantRequest,
  type LeaseRevokeRequest,
  PUT_REQUEST,
  type PutRequest,
  RANGE_REQUEST,
  type RangeRequest,
  readAlarmRequest,
  readAuthDisableRequest,
  readAuthEnableRequest,
  readAuthRoleAddRequest,
  readAuthRoleDeleteRequest,
  readAuthRoleGetRequest,
  readAuthRoleGrantPermissionRequest,
  readAuthRoleListRequest,
  readAuthRoleRevokePermissionRequest,
  readAuthStatusRequest,
  readAuthUserAddRequest,
  readAuthUserChangePasswordRequest,
  readAuthUserDeleteRequest,
  readAuthUserGetRequest,
  readAuthUserGrantRoleRequest,
  readAuthUserListRequest,
  readAuthUserRevokeRoleRequest,
  readCompactionRequest,
  readDeleteRangeRequest,
  readLeaseCheckpointRequest,
  readLeaseGrantRequest,
  readLeaseRevokeRequest,
  readPutRequest,
  readRangeRequest,
  readTxnRequest,
  TXN_REQUEST,
  type TxnRequest,
  writeAlarmRequest,
  writeAuthDisableRequest,
  writeAuthEnableRequest,
  writeAuthRoleAddRequest,
  writeAuthRoleDeleteRequest,
  writeAuthRoleGetRequest,
  writeAuthRoleGrantPermissionRequest,
  writeAuthRoleListRequest,
  writeAuthRoleRevokePermissionRequest,
  writeAuthStatusRequest,
  writeAuthUserAddRequest,
  writeAuthUserChangePasswordRequest,
  writeAuthUserDeleteRequest,
  writeAuthUserGetRequest,
  writeAuthUserGrantRoleRequest,
  writeAuthUserListRequest,
  writeAuthUserRevokeRoleRequest,
  writeCompactionRequest,
  writeDeleteRangeRequest,
  writeLeaseCheckpointRequest,
  writeLeaseGrantRequest,
  writeLeaseRevokeRequest,
  writePutRequest,
  writeRangeRequest,
  writeTxnRequest,
} from "./rpc.ts";

// Each file has its own slab, because its messages have similar lifetimes.
const slab = new Slab();

export interface RequestHeader {
  readonly id: bigint;
  readonly username: string;
  readonly authRevision: number;
}

export const REQUEST_HEADER: RequestHeader = {
  id: 0n,
  username: "",
  authRevision: 0,
};

export function newRequestHeader(fields: Partial<RequestHeader> = {}): RequestHeader {
  return {
    id: fields.id ?? 0n,
    username: fields.username ?? "",
    authRevision: fields.authRevision ?? 0,
  };
}

/** @throws RefusedError malformed_message */
export function decodeRequestHeader(bytes: Uint8Array): RequestHeader {
  return readRequestHeader(new Reader(bytes, "RequestHeader"), REQUEST_HEADER);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readRequestHeader(reader: Reader, base: RequestHeader): RequestHeader {
  let id = base.id;
  let username = base.username;
  let authRevision = base.authRevision;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.uint64();
        break;
      case 2:
        username = reader.string();
        break;
      case 3:
        authRevision = reader.safeUint();
        break;
      default:
        reader.skip();
    }
  }
  return { id, username, authRevision };
}

export function encodeRequestHeader(message: RequestHeader): Uint8Array {
  const writer = emptyWriter();
  writeRequestHeader(writer, message);
  return slab.copy(writer.view());
}

export function writeRequestHeader(writer: Writer, message: RequestHeader): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
  if (message.username !== "") writer.string(2, message.username);
  if (message.authRevision !== 0) writer.uint(3, message.authRevision);
}

export interface InternalRaftRequest {
  readonly id: bigint;
  readonly range: RangeRequest | undefined;
  readonly put: PutRequest | undefined;
  readonly deleteRange: DeleteRangeRequest | undefined;
  readonly txn: TxnRequest | undefined;
  readonly compaction: CompactionRequest | undefined;
  readonly leaseGrant: LeaseGrantRequest | undefined;
  readonly leaseRevoke: LeaseRevokeRequest | undefined;
  readonly alarm: AlarmRequest | undefined;
  readonly leaseCheckpoint: LeaseCheckpointRequest | undefined;
  readonly header: RequestHeader | undefined;
  readonly authEnable: AuthEnableRequest | undefined;
  readonly authDisable: AuthDisableRequest | undefined;
  readonly authenticate: InternalAuthenticateRequest | undefined;
  readonly authStatus: AuthStatusRequest | undefined;
  readonly authUserAdd: AuthUserAddRequest | undefined;
  readonly authUserDelete: AuthUserDeleteRequest | undefined;
  readonly authUserGet: AuthUserGetRequest | undefined;
  readonly authUserChangePassword: AuthUserChangePasswordRequest | undefined;
  readonly authUserGrantRole: AuthUserGrantRoleRequest | undefined;
  readonly authUserRevokeRole: AuthUserRevokeRoleRequest | undefined;
  readonly authUserList: AuthUserListRequest | undefined;
  readonly authRoleList: AuthRoleListRequest | undefined;
  readonly authRoleAdd: AuthRoleAddRequest | undefined;
  readonly authRoleDelete: AuthRoleDeleteRequest | undefined;
  readonly authRoleGet: AuthRoleGetRequest | undefined;
  readonly authRoleGrantPermission: AuthRoleGrantPermissionRequest | undefined;
  readonly authRoleRevokePermission: AuthRoleRevokePermissionRequest | undefined;
  readonly clusterVersionSet: ClusterVersionSetRequest | undefined;
  readonly clusterMemberAttrSet: ClusterMemberAttrSetRequest | undefined;
  readonly downgradeInfoSet: DowngradeInfoSetRequest | undefined;
}

export const INTERNAL_RAFT_REQUEST: InternalRaftRequest = {
  id: 0n,
  range: undefined,
  put: undefined,
  deleteRange: undefined,
  txn: undefined,
  compaction: undefined,
  leaseGrant: undefined,
  leaseRevoke: undefined,
  alarm: undefined,
  leaseCheckpoint: undefined,
  header: undefined,
  authEnable: undefined,
  authDisable: undefined,
  authenticate: undefined,
  authStatus: undefined,
  authUserAdd: undefined,
  authUserDelete: undefined,
  authUserGet: undefined,
  authUserChangePassword: undefined,
  authUserGrantRole: undefined,
  authUserRevokeRole: undefined,
  authUserList: undefined,
  authRoleList: undefined,
  authRoleAdd: undefined,
  authRoleDelete: undefined,
  authRoleGet: undefined,
  authRoleGrantPermission: undefined,
  authRoleRevokePermission: undefined,
  clusterVersionSet: undefined,
  clusterMemberAttrSet: undefined,
  downgradeInfoSet: undefined,
};

export function newInternalRaftRequest(fields: Partial<InternalRaftRequest> = {}): InternalRaftRequest {
  return {
    id: fields.id ?? 0n,
    range: fields.range,
    put: fields.put,
    deleteRange: fields.deleteRange,
    txn: fields.txn,
    compaction: fields.compaction,
    leaseGrant: fields.leaseGrant,
    leaseRevoke: fields.leaseRevoke,
    alarm: fields.alarm,
    leaseCheckpoint: fields.leaseCheckpoint,
    header: fields.header,
    authEnable: fields.authEnable,
    authDisable: fields.authDisable,
    authenticate: fields.authenticate,
    authStatus: fields.authStatus,
    authUserAdd: fields.authUserAdd,
    authUserDelete: fields.authUserDelete,
    authUserGet: fields.authUserGet,
    authUserChangePassword: fields.authUserChangePassword,
    authUserGrantRole: fields.authUserGrantRole,
    authUserRevokeRole: fields.authUserRevokeRole,
    authUserList: fields.authUserList,
    authRoleList: fields.authRoleList,
    authRoleAdd: fields.authRoleAdd,
    authRoleDelete: fields.authRoleDelete,
    authRoleGet: fields.authRoleGet,
    authRoleGrantPermission: fields.authRoleGrantPermission,
    authRoleRevokePermission: fields.authRoleRevokePermission,
    clusterVersionSet: fields.clusterVersionSet,
    clusterMemberAttrSet: fields.clusterMemberAttrSet,
    downgradeInfoSet: fields.downgradeInfoSet,
  };
}

/** @throws RefusedError malformed_message */
export function decodeInternalRaftRequest(bytes: Uint8Array): InternalRaftRequest {
  return readInternalRaftRequest(new Reader(bytes, "InternalRaftRequest"), INTERNAL_RAFT_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readInternalRaftRequest(reader: Reader, base: InternalRaftRequest): InternalRaftRequest {
  let id = base.id;
  let range = base.range;
  let put = base.put;
  let deleteRange = base.deleteRange;
  let txn = base.txn;
  let compaction = base.compaction;
  let leaseGrant = base.leaseGrant;
  let leaseRevoke = base.leaseRevoke;
  let alarm = base.alarm;
  let leaseCheckpoint = base.leaseCheckpoint;
  let header = base.header;
  let authEnable = base.authEnable;
  let authDisable = base.authDisable;
  let authenticate = base.authenticate;
  let authStatus = base.authStatus;
  let authUserAdd = base.authUserAdd;
  let authUserDelete = base.authUserDelete;
  let authUserGet = base.authUserGet;
  let authUserChangePassword = base.authUserChangePassword;
  let authUserGrantRole = base.authUserGrantRole;
  let authUserRevokeRole = base.authUserRevokeRole;
  let authUserList = base.authUserList;
  let authRoleList = base.authRoleList;
  let authRoleAdd = base.authRoleAdd;
  let authRoleDelete = base.authRoleDelete;
  let authRoleGet = base.authRoleGet;
  let authRoleGrantPermission = base.authRoleGrantPermission;
  let authRoleRevokePermission = base.authRoleRevokePermission;
  let clusterVersionSet = base.clusterVersionSet;
  let clusterMemberAttrSet = base.clusterMemberAttrSet;
  let downgradeInfoSet = base.downgradeInfoSet;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        id = reader.uint64();
        break;
      case 3:
        range = readRangeRequest(reader.message("RangeRequest"), range ?? RANGE_REQUEST);
        break;
      case 4:
        put = readPutRequest(reader.message("PutRequest"), put ?? PUT_REQUEST);
        break;
      case 5:
        deleteRange = readDeleteRangeRequest(reader.message("DeleteRangeRequest"), deleteRange ?? DELETE_RANGE_REQUEST);
        break;
      case 6:
        txn = readTxnRequest(reader.message("TxnRequest"), txn ?? TXN_REQUEST);
        break;
      case 7:
        compaction = readCompactionRequest(reader.message("CompactionRequest"), compaction ?? COMPACTION_REQUEST);
        break;
      case 8:
        leaseGrant = readLeaseGrantRequest(reader.message("LeaseGrantRequest"), leaseGrant ?? LEASE_GRANT_REQUEST);
        break;
      case 9:
        leaseRevoke = readLeaseRevokeRequest(reader.message("LeaseRevokeRequest"), leaseRevoke ?? LEASE_REVOKE_REQUEST);
        break;
      case 10:
        alarm = readAlarmRequest(reader.message("AlarmRequest"), alarm ?? ALARM_REQUEST);
        break;
      case 11:
        leaseCheckpoint = readLeaseCheckpointRequest(reader.message("LeaseCheckpointRequest"), leaseCheckpoint ?? LEASE_CHECKPOINT_REQUEST);
        break;
      case 100:
        header = readRequestHeader(reader.message("RequestHeader"), header ?? REQUEST_HEADER);
        break;
      case 1000:
        authEnable = readAuthEnableRequest(reader.message("AuthEnableRequest"), authEnable ?? AUTH_ENABLE_REQUEST);
        break;
      case 1011:
        authDisable = readAuthDisableRequest(reader.message("AuthDisableRequest"), authDisable ?? AUTH_DISABLE_REQUEST);
        break;
      case 1012:
        authenticate = readInternalAuthenticateRequest(reader.message("InternalAuthenticateRequest"), authenticate ?? INTERNAL_AUTHENTICATE_REQUEST);
        break;
      case 1013:
        authStatus = readAuthStatusRequest(reader.message("AuthStatusRequest"), authStatus ?? AUTH_STATUS_REQUEST);
        break;
      case 1100:
        authUserAdd = readAuthUserAddRequest(reader.message("AuthUserAddRequest"), authUserAdd ?? AUTH_USER_ADD_REQUEST);
        break;
      case 1101:
        authUserDelete = readAuthUserDeleteRequest(reader.message("AuthUserDeleteRequest"), authUserDelete ?? AUTH_USER_DELETE_REQUEST);
        break;
      case 1102:
        authUserGet = readAuthUserGetRequest(reader.message("AuthUserGetRequest"), authUserGet ?? AUTH_USER_GET_REQUEST);
        break;
      case 1103:
        authUserChangePassword = readAuthUserChangePasswordRequest(reader.message("AuthUserChangePasswordRequest"), authUserChangePassword ?? AUTH_USER_CHANGE_PASSWORD_REQUEST);
        break;
      case 1104:
        authUserGrantRole = readAuthUserGrantRoleRequest(reader.message("AuthUserGrantRoleRequest"), authUserGrantRole ?? AUTH_USER_GRANT_ROLE_REQUEST);
        break;
      case 1105:
        authUserRevokeRole = readAuthUserRevokeRoleRequest(reader.message("AuthUserRevokeRoleRequest"), authUserRevokeRole ?? AUTH_USER_REVOKE_ROLE_REQUEST);
        break;
      case 1106:
        authUserList = readAuthUserListRequest(reader.message("AuthUserListRequest"), authUserList ?? AUTH_USER_LIST_REQUEST);
        break;
      case 1107:
        authRoleList = readAuthRoleListRequest(reader.message("AuthRoleListRequest"), authRoleList ?? AUTH_ROLE_LIST_REQUEST);
        break;
      case 1200:
        authRoleAdd = readAuthRoleAddRequest(reader.message("AuthRoleAddRequest"), authRoleAdd ?? AUTH_ROLE_ADD_REQUEST);
        break;
      case 1201:
        authRoleDelete = readAuthRoleDeleteRequest(reader.message("AuthRoleDeleteRequest"), authRoleDelete ?? AUTH_ROLE_DELETE_REQUEST);
        break;
      case 1202:
        authRoleGet = readAuthRoleGetRequest(reader.message("AuthRoleGetRequest"), authRoleGet ?? AUTH_ROLE_GET_REQUEST);
        break;
      case 1203:
        authRoleGrantPermission = readAuthRoleGrantPermissionRequest(reader.message("AuthRoleGrantPermissionRequest"), authRoleGrantPermission ?? AUTH_ROLE_GRANT_PERMISSION_REQUEST);
        break;
      case 1204:
        authRoleRevokePermission = readAuthRoleRevokePermissionRequest(reader.message("AuthRoleRevokePermissionRequest"), authRoleRevokePermission ?? AUTH_ROLE_REVOKE_PERMISSION_REQUEST);
        break;
      case 1300:
        clusterVersionSet = readClusterVersionSetRequest(reader.message("ClusterVersionSetRequest"), clusterVersionSet ?? CLUSTER_VERSION_SET_REQUEST);
        break;
      case 1301:
        clusterMemberAttrSet = readClusterMemberAttrSetRequest(reader.message("ClusterMemberAttrSetRequest"), clusterMemberAttrSet ?? CLUSTER_MEMBER_ATTR_SET_REQUEST);
        break;
      case 1302:
        downgradeInfoSet = readDowngradeInfoSetRequest(reader.message("DowngradeInfoSetRequest"), downgradeInfoSet ?? DOWNGRADE_INFO_SET_REQUEST);
        break;
      default:
        reader.skip();
    }
  }
  return { id, range, put, deleteRange, txn, compaction, leaseGrant, leaseRevoke, alarm, leaseCheckpoint, header, authEnable, authDisable, authenticate, authStatus, authUserAdd, authUserDelete, authUserGet, authUserChangePassword, authUserGrantRole, authUserRevokeRole, authUserList, authRoleList, authRoleAdd, authRoleDelete, authRoleGet, authRoleGrantPermission, authRoleRevokePermission, clusterVersionSet, clusterMemberAttrSet, downgradeInfoSet };
}

export function encodeInternalRaftRequest(message: InternalRaftRequest): Uint8Array {
  const writer = emptyWriter();
  writeInternalRaftRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeInternalRaftRequest(writer: Writer, message: InternalRaftRequest): void {
  if (message.id !== 0n) writer.uint64(1, message.id);
  if (message.range !== undefined) {
    const body = writer.begin(3);
    writeRangeRequest(writer, message.range);
    writer.end(body);
  }
  if (message.put !== undefined) {
    const body = writer.begin(4);
    writePutRequest(writer, message.put);
    writer.end(body);
  }
  if (message.deleteRange !== undefined) {
    const body = writer.begin(5);
    writeDeleteRangeRequest(writer, message.deleteRange);
    writer.end(body);
  }
  if (message.txn !== undefined) {
    const body = writer.begin(6);
    writeTxnRequest(writer, message.txn);
    writer.end(body);
  }
  if (message.compaction !== undefined) {
    const body = writer.begin(7);
    writeCompactionRequest(writer, message.compaction);
    writer.end(body);
  }
  if (message.leaseGrant !== undefined) {
    const body = writer.begin(8);
    writeLeaseGrantRequest(writer, message.leaseGrant);
    writer.end(body);
  }
  if (message.leaseRevoke !== undefined) {
    const body = writer.begin(9);
    writeLeaseRevokeRequest(writer, message.leaseRevoke);
    writer.end(body);
  }
  if (message.alarm !== undefined) {
    const body = writer.begin(10);
    writeAlarmRequest(writer, message.alarm);
    writer.end(body);
  }
  if (message.leaseCheckpoint !== undefined) {
    const body = writer.begin(11);
    writeLeaseCheckpointRequest(writer, message.leaseCheckpoint);
    writer.end(body);
  }
  if (message.header !== undefined) {
    const body = writer.begin(100);
    writeRequestHeader(writer, message.header);
    writer.end(body);
  }
  if (message.authEnable !== undefined) {
    const body = writer.begin(1000);
    writeAuthEnableRequest(writer, message.authEnable);
    writer.end(body);
  }
  if (message.authDisable !== undefined) {
    const body = writer.begin(1011);
    writeAuthDisableRequest(writer, message.authDisable);
    writer.end(body);
  }
  if (message.authenticate !== undefined) {
    const body = writer.begin(1012);
    writeInternalAuthenticateRequest(writer, message.authenticate);
    writer.end(body);
  }
  if (message.authStatus !== undefined) {
    const body = writer.begin(1013);
    writeAuthStatusRequest(writer, message.authStatus);
    writer.end(body);
  }
  if (message.authUserAdd !== undefined) {
    const body = writer.begin(1100);
    writeAuthUserAddRequest(writer, message.authUserAdd);
    writer.end(body);
  }
  if (message.authUserDelete !== undefined) {
    const body = writer.begin(1101);
    writeAuthUserDeleteRequest(writer, message.authUserDelete);
    writer.end(body);
  }
  if (message.authUserGet !== undefined) {
    const body = writer.begin(1102);
    writeAuthUserGetRequest(writer, message.authUserGet);
    writer.end(body);
  }
  if (message.authUserChangePassword !== undefined) {
    const body = writer.begin(1103);
    writeAuthUserChangePasswordRequest(writer, message.authUserChangePassword);
    writer.end(body);
  }
  if (message.authUserGrantRole !== undefined) {
    const body = writer.begin(1104);
    writeAuthUserGrantRoleRequest(writer, message.authUserGrantRole);
    writer.end(body);
  }
  if (message.authUserRevokeRole !== undefined) {
    const body = writer.begin(1105);
    writeAuthUserRevokeRoleRequest(writer, message.authUserRevokeRole);
    writer.end(body);
  }
  if (message.authUserList !== undefined) {
    const body = writer.begin(1106);
    writeAuthUserListRequest(writer, message.authUserList);
    writer.end(body);
  }
  if (message.authRoleList !== undefined) {
    const body = writer.begin(1107);
    writeAuthRoleListRequest(writer, message.authRoleList);
    writer.end(body);
  }
  if (message.authRoleAdd !== undefined) {
    const body = writer.begin(1200);
    writeAuthRoleAddRequest(writer, message.authRoleAdd);
    writer.end(body);
  }
  if (message.authRoleDelete !== undefined) {
    const body = writer.begin(1201);
    writeAuthRoleDeleteRequest(writer, message.authRoleDelete);
    writer.end(body);
  }
  if (message.authRoleGet !== undefined) {
    const body = writer.begin(1202);
    writeAuthRoleGetRequest(writer, message.authRoleGet);
    writer.end(body);
  }
  if (message.authRoleGrantPermission !== undefined) {
    const body = writer.begin(1203);
    writeAuthRoleGrantPermissionRequest(writer, message.authRoleGrantPermission);
    writer.end(body);
  }
  if (message.authRoleRevokePermission !== undefined) {
    const body = writer.begin(1204);
    writeAuthRoleRevokePermissionRequest(writer, message.authRoleRevokePermission);
    writer.end(body);
  }
  if (message.clusterVersionSet !== undefined) {
    const body = writer.begin(1300);
    writeClusterVersionSetRequest(writer, message.clusterVersionSet);
    writer.end(body);
  }
  if (message.clusterMemberAttrSet !== undefined) {
    const body = writer.begin(1301);
    writeClusterMemberAttrSetRequest(writer, message.clusterMemberAttrSet);
    writer.end(body);
  }
  if (message.downgradeInfoSet !== undefined) {
    const body = writer.begin(1302);
    writeDowngradeInfoSetRequest(writer, message.downgradeInfoSet);
    writer.end(body);
  }
}

export type EmptyResponse = Readonly<Record<string, never>>;

export const EMPTY_RESPONSE: EmptyResponse = {};

export function newEmptyResponse(_fields?: Partial<EmptyResponse>): EmptyResponse {
  return EMPTY_RESPONSE;
}

/** @throws RefusedError malformed_message */
export function decodeEmptyResponse(bytes: Uint8Array): EmptyResponse {
  return readEmptyResponse(new Reader(bytes, "EmptyResponse"), EMPTY_RESPONSE);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readEmptyResponse(reader: Reader, base: EmptyResponse): EmptyResponse {
  while (reader.next()) reader.skip();
  return base;
}

export function encodeEmptyResponse(message: EmptyResponse): Uint8Array {
  const writer = emptyWriter();
  writeEmptyResponse(writer, message);
  return slab.copy(writer.view());
}

export function writeEmptyResponse(_writer: Writer, _message: EmptyResponse): void {}

export interface InternalAuthenticateRequest {
  readonly name: string;
  readonly password: string;
  readonly simpleToken: string;
}

export const INTERNAL_AUTHENTICATE_REQUEST: InternalAuthenticateRequest = {
  name: "",
  password: "",
  simpleToken: "",
};

export function newInternalAuthenticateRequest(fields: Partial<InternalAuthenticateRequest> = {}): InternalAuthenticateRequest {
  return {
    name: fields.name ?? "",
    password: fields.password ?? "",
    simpleToken: fields.simpleToken ?? "",
  };
}

/** @throws RefusedError malformed_message */
export function decodeInternalAuthenticateRequest(bytes: Uint8Array): InternalAuthenticateRequest {
  return readInternalAuthenticateRequest(new Reader(bytes, "InternalAuthenticateRequest"), INTERNAL_AUTHENTICATE_REQUEST);
}

/** Merges the fields into a copy of `base`, as protobuf requires for a message field that occurs twice. */
export function readInternalAuthenticateRequest(reader: Reader, base: InternalAuthenticateRequest): InternalAuthenticateRequest {
  let name = base.name;
  let password = base.password;
  let simpleToken = base.simpleToken;
  while (reader.next()) {
    switch (reader.field) {
      case 1:
        name = reader.string();
        break;
      case 2:
        password = reader.string();
        break;
      case 3:
        simpleToken = reader.string();
        break;
      default:
        reader.skip();
    }
  }
  return { name, password, simpleToken };
}

export function encodeInternalAuthenticateRequest(message: InternalAuthenticateRequest): Uint8Array {
  const writer = emptyWriter();
  writeInternalAuthenticateRequest(writer, message);
  return slab.copy(writer.view());
}

export function writeInternalAuthenticateRequest(writer: Writer, message: InternalAuthenticateRequest): void {
  if (message.name !== "") writer.string(1, message.name);
  if (message.password !== "") writer.string(2, message.password);
  if (message.simpleToken !== "") writer.string(3, message.simpleToken);
}

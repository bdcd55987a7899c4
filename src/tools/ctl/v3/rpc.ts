/** The calls that commands make, with their messages. */
import * as m from "../../../wire/proto/gen/rpc.ts";

export interface Rpc<Request, Response> {
  readonly path: string;
  readonly encode: (request: Request) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => Response;
  /** It changes nothing: it may be asked again when nobody knows what became of it. */
  readonly isRepeatable: boolean;
}

function read<Q, R>(path: string, encode: Rpc<Q, R>["encode"], decode: Rpc<Q, R>["decode"]): Rpc<Q, R> {
  return { path: `/etcdserverpb.${path}`, encode, decode, isRepeatable: true };
}

function change<Q, R>(path: string, encode: Rpc<Q, R>["encode"], decode: Rpc<Q, R>["decode"]): Rpc<Q, R> {
  return { path: `/etcdserverpb.${path}`, encode, decode, isRepeatable: false };
}

/** Of a request without fields. */
const nothing = (): Uint8Array => new Uint8Array();

export const range: Rpc<m.RangeRequest, m.RangeResponse> = read(
  "KV/Range",
  m.encodeRangeRequest,
  m.decodeRangeResponse,
);
export const put: Rpc<m.PutRequest, m.PutResponse> = change(
  "KV/Put",
  m.encodePutRequest,
  m.decodePutResponse,
);
export const deleteRange: Rpc<m.DeleteRangeRequest, m.DeleteRangeResponse> = change(
  "KV/DeleteRange",
  m.encodeDeleteRangeRequest,
  m.decodeDeleteRangeResponse,
);
export const txn: Rpc<m.TxnRequest, m.TxnResponse> = change(
  "KV/Txn",
  m.encodeTxnRequest,
  m.decodeTxnResponse,
);
export const compact: Rpc<m.CompactionRequest, m.CompactionResponse> = change(
  "KV/Compact",
  m.encodeCompactionRequest,
  m.decodeCompactionResponse,
);

export const watch: Rpc<m.WatchRequest, m.WatchResponse> = read(
  "Watch/Watch",
  m.encodeWatchRequest,
  m.decodeWatchResponse,
);

export const leaseGrant: Rpc<m.LeaseGrantRequest, m.LeaseGrantResponse> = change(
  "Lease/LeaseGrant",
  m.encodeLeaseGrantRequest,
  m.decodeLeaseGrantResponse,
);
export const leaseRevoke: Rpc<m.LeaseRevokeRequest, m.LeaseRevokeResponse> = change(
  "Lease/LeaseRevoke",
  m.encodeLeaseRevokeRequest,
  m.decodeLeaseRevokeResponse,
);
export const leaseKeepAlive: Rpc<m.LeaseKeepAliveRequest, m.LeaseKeepAliveResponse> = read(
  "Lease/LeaseKeepAlive",
  m.encodeLeaseKeepAliveRequest,
  m.decodeLeaseKeepAliveResponse,
);
export const leaseTimeToLive: Rpc<m.LeaseTimeToLiveRequest, m.LeaseTimeToLiveResponse> = read(
  "Lease/LeaseTimeToLive",
  m.encodeLeaseTimeToLiveRequest,
  m.decodeLeaseTimeToLiveResponse,
);
export const leaseLeases: Rpc<void, m.LeaseLeasesResponse> = read(
  "Lease/LeaseLeases",
  nothing,
  m.decodeLeaseLeasesResponse,
);

export const memberList: Rpc<m.MemberListRequest, m.MemberListResponse> = read(
  "Cluster/MemberList",
  m.encodeMemberListRequest,
  m.decodeMemberListResponse,
);
export const memberAdd: Rpc<m.MemberAddRequest, m.MemberAddResponse> = change(
  "Cluster/MemberAdd",
  m.encodeMemberAddRequest,
  m.decodeMemberAddResponse,
);
export const memberRemove: Rpc<m.MemberRemoveRequest, m.MemberRemoveResponse> = change(
  "Cluster/MemberRemove",
  m.encodeMemberRemoveRequest,
  m.decodeMemberRemoveResponse,
);
export const memberUpdate: Rpc<m.MemberUpdateRequest, m.MemberUpdateResponse> = change(
  "Cluster/MemberUpdate",
  m.encodeMemberUpdateRequest,
  m.decodeMemberUpdateResponse,
);
export const memberPromote: Rpc<m.MemberPromoteRequest, m.MemberPromoteResponse> = change(
  "Cluster/MemberPromote",
  m.encodeMemberPromoteRequest,
  m.decodeMemberPromoteResponse,
);

export const status: Rpc<void, m.StatusResponse> = read(
  "Maintenance/Status",
  nothing,
  m.decodeStatusResponse,
);
export const hashKv: Rpc<m.HashKVRequest, m.HashKVResponse> = read(
  "Maintenance/HashKV",
  m.encodeHashKVRequest,
  m.decodeHashKVResponse,
);
export const alarm: Rpc<m.AlarmRequest, m.AlarmResponse> = change(
  "Maintenance/Alarm",
  m.encodeAlarmRequest,
  m.decodeAlarmResponse,
);
export const defragment: Rpc<void, m.DefragmentResponse> = change(
  "Maintenance/Defragment",
  nothing,
  m.decodeDefragmentResponse,
);
export const moveLeader: Rpc<m.MoveLeaderRequest, m.MoveLeaderResponse> = change(
  "Maintenance/MoveLeader",
  m.encodeMoveLeaderRequest,
  m.decodeMoveLeaderResponse,
);
export const snapshot: Rpc<void, m.SnapshotResponse> = read(
  "Maintenance/Snapshot",
  nothing,
  m.decodeSnapshotResponse,
);

export const authenticate: Rpc<m.AuthenticateRequest, m.AuthenticateResponse> = read(
  "Auth/Authenticate",
  m.encodeAuthenticateRequest,
  m.decodeAuthenticateResponse,
);
export const authEnable: Rpc<void, m.AuthEnableResponse> = change(
  "Auth/AuthEnable",
  nothing,
  m.decodeAuthEnableResponse,
);
export const authDisable: Rpc<void, m.AuthDisableResponse> = change(
  "Auth/AuthDisable",
  nothing,
  m.decodeAuthDisableResponse,
);
export const authStatus: Rpc<void, m.AuthStatusResponse> = read(
  "Auth/AuthStatus",
  nothing,
  m.decodeAuthStatusResponse,
);
export const userAdd: Rpc<m.AuthUserAddRequest, m.AuthUserAddResponse> = change(
  "Auth/UserAdd",
  m.encodeAuthUserAddRequest,
  m.decodeAuthUserAddResponse,
);
export const userDelete: Rpc<m.AuthUserDeleteRequest, m.AuthUserDeleteResponse> = change(
  "Auth/UserDelete",
  m.encodeAuthUserDeleteRequest,
  m.decodeAuthUserDeleteResponse,
);
export const userGet: Rpc<m.AuthUserGetRequest, m.AuthUserGetResponse> = read(
  "Auth/UserGet",
  m.encodeAuthUserGetRequest,
  m.decodeAuthUserGetResponse,
);
export const userList: Rpc<void, m.AuthUserListResponse> = read(
  "Auth/UserList",
  nothing,
  m.decodeAuthUserListResponse,
);
export const userPasswd: Rpc<m.AuthUserChangePasswordRequest, m.AuthUserChangePasswordResponse> = change(
  "Auth/UserChangePassword",
  m.encodeAuthUserChangePasswordRequest,
  m.decodeAuthUserChangePasswordResponse,
);
export const userGrantRole: Rpc<m.AuthUserGrantRoleRequest, m.AuthUserGrantRoleResponse> = change(
  "Auth/UserGrantRole",
  m.encodeAuthUserGrantRoleRequest,
  m.decodeAuthUserGrantRoleResponse,
);
export const userRevokeRole: Rpc<m.AuthUserRevokeRoleRequest, m.AuthUserRevokeRoleResponse> = change(
  "Auth/UserRevokeRole",
  m.encodeAuthUserRevokeRoleRequest,
  m.decodeAuthUserRevokeRoleResponse,
);
export const roleAdd: Rpc<m.AuthRoleAddRequest, m.AuthRoleAddResponse> = change(
  "Auth/RoleAdd",
  m.encodeAuthRoleAddRequest,
  m.decodeAuthRoleAddResponse,
);
export const roleDelete: Rpc<m.AuthRoleDeleteRequest, m.AuthRoleDeleteResponse> = change(
  "Auth/RoleDelete",
  m.encodeAuthRoleDeleteRequest,
  m.decodeAuthRoleDeleteResponse,
);
export const roleGet: Rpc<m.AuthRoleGetRequest, m.AuthRoleGetResponse> = read(
  "Auth/RoleGet",
  m.encodeAuthRoleGetRequest,
  m.decodeAuthRoleGetResponse,
);
export const roleList: Rpc<void, m.AuthRoleListResponse> = read(
  "Auth/RoleList",
  nothing,
  m.decodeAuthRoleListResponse,
);
export const roleGrant: Rpc<m.AuthRoleGrantPermissionRequest, m.AuthRoleGrantPermissionResponse> = change(
  "Auth/RoleGrantPermission",
  m.encodeAuthRoleGrantPermissionRequest,
  m.decodeAuthRoleGrantPermissionResponse,
);
export const roleRevoke: Rpc<m.AuthRoleRevokePermissionRequest, m.AuthRoleRevokePermissionResponse> = change(
  "Auth/RoleRevokePermission",
  m.encodeAuthRoleRevokePermissionRequest,
  m.decodeAuthRoleRevokePermissionResponse,
);

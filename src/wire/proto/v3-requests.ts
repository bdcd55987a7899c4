/** The types of the v3 requests in the Raft log and of their responses, keyed by InternalRaftRequest field. Pure. */
import type { EmptyResponse, InternalRaftRequest } from "./gen/raft-internal.ts";
import type {
  AlarmResponse,
  AuthDisableResponse,
  AuthEnableResponse,
  AuthenticateResponse,
  AuthRoleAddResponse,
  AuthRoleDeleteResponse,
  AuthRoleGetResponse,
  AuthRoleGrantPermissionResponse,
  AuthRoleListResponse,
  AuthRoleRevokePermissionResponse,
  AuthStatusResponse,
  AuthUserAddResponse,
  AuthUserChangePasswordResponse,
  AuthUserDeleteResponse,
  AuthUserGetResponse,
  AuthUserGrantRoleResponse,
  AuthUserListResponse,
  AuthUserRevokeRoleResponse,
  CompactionResponse,
  DeleteRangeResponse,
  LeaseCheckpointResponse,
  LeaseGrantResponse,
  LeaseRevokeResponse,
  PutResponse,
  RangeResponse,
  TxnResponse,
} from "./gen/rpc.ts";

export interface V3Responses {
  readonly range: RangeResponse;
  readonly put: PutResponse;
  readonly deleteRange: DeleteRangeResponse;
  readonly txn: TxnResponse;
  readonly compaction: CompactionResponse;
  readonly leaseGrant: LeaseGrantResponse;
  readonly leaseRevoke: LeaseRevokeResponse;
  readonly alarm: AlarmResponse;
  readonly leaseCheckpoint: LeaseCheckpointResponse;
  readonly authEnable: AuthEnableResponse;
  readonly authDisable: AuthDisableResponse;
  readonly authStatus: AuthStatusResponse;
  readonly authenticate: AuthenticateResponse;
  readonly authUserAdd: AuthUserAddResponse;
  readonly authUserDelete: AuthUserDeleteResponse;
  readonly authUserGet: AuthUserGetResponse;
  readonly authUserChangePassword: AuthUserChangePasswordResponse;
  readonly authUserGrantRole: AuthUserGrantRoleResponse;
  readonly authUserRevokeRole: AuthUserRevokeRoleResponse;
  readonly authUserList: AuthUserListResponse;
  readonly authRoleList: AuthRoleListResponse;
  readonly authRoleAdd: AuthRoleAddResponse;
  readonly authRoleDelete: AuthRoleDeleteResponse;
  readonly authRoleGet: AuthRoleGetResponse;
  readonly authRoleGrantPermission: AuthRoleGrantPermissionResponse;
  readonly authRoleRevokePermission: AuthRoleRevokePermissionResponse;
  readonly clusterVersionSet: EmptyResponse;
  readonly clusterMemberAttrSet: EmptyResponse;
  readonly downgradeInfoSet: EmptyResponse;
}

export type V3Kind = keyof V3Responses & keyof InternalRaftRequest;
export type V3Requests = { readonly [K in V3Kind]: NonNullable<InternalRaftRequest[K]> };
export type V3Response = V3Responses[V3Kind];

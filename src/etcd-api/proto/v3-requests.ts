/** The types of the v3 requests in the Raft log and of their responses, keyed by InternalRaftRequest field. Pure. */
import type { MessageInitShape } from "@bufbuild/protobuf";
import type {
  EmptyResponse,
  InternalRaftRequest,
  InternalRaftRequestSchema,
} from "./gen/raft_internal_pb.ts";
import type { DeleteRangeResult, PutResult, RangeResult, TxnResult } from "./gen/results_pb.ts";
import type * as rpc from "./gen/rpc_pb.ts";

export interface V3Responses {
  readonly range: RangeResult;
  readonly put: PutResult;
  readonly deleteRange: DeleteRangeResult;
  readonly txn: TxnResult;
  readonly compaction: rpc.CompactionResponse;
  readonly leaseGrant: rpc.LeaseGrantResponse;
  readonly leaseRevoke: rpc.LeaseRevokeResponse;
  readonly alarm: rpc.AlarmResponse;
  readonly leaseCheckpoint: rpc.LeaseCheckpointResponse;
  readonly authEnable: rpc.AuthEnableResponse;
  readonly authDisable: rpc.AuthDisableResponse;
  readonly authStatus: rpc.AuthStatusResponse;
  readonly authenticate: rpc.AuthenticateResponse;
  readonly authUserAdd: rpc.AuthUserAddResponse;
  readonly authUserDelete: rpc.AuthUserDeleteResponse;
  readonly authUserGet: rpc.AuthUserGetResponse;
  readonly authUserChangePassword: rpc.AuthUserChangePasswordResponse;
  readonly authUserGrantRole: rpc.AuthUserGrantRoleResponse;
  readonly authUserRevokeRole: rpc.AuthUserRevokeRoleResponse;
  readonly authUserList: rpc.AuthUserListResponse;
  readonly authRoleList: rpc.AuthRoleListResponse;
  readonly authRoleAdd: rpc.AuthRoleAddResponse;
  readonly authRoleDelete: rpc.AuthRoleDeleteResponse;
  readonly authRoleGet: rpc.AuthRoleGetResponse;
  readonly authRoleGrantPermission: rpc.AuthRoleGrantPermissionResponse;
  readonly authRoleRevokePermission: rpc.AuthRoleRevokePermissionResponse;
  readonly clusterVersionSet: EmptyResponse;
  readonly clusterMemberAttrSet: EmptyResponse;
  readonly downgradeInfoSet: EmptyResponse;
}

export type V3Kind = keyof V3Responses & keyof InternalRaftRequest;
export type V3Requests = { readonly [K in V3Kind]: NonNullable<InternalRaftRequest[K]> };
type RequestInit = Exclude<MessageInitShape<typeof InternalRaftRequestSchema>, InternalRaftRequest>;
/** The requests as `create` takes them: complete messages, or plain objects with only some fields. */
export type V3RequestInits = { readonly [K in V3Kind]: NonNullable<RequestInit[K]> };
export type V3Response = V3Responses[V3Kind];

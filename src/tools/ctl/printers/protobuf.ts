/** The response in its wire encoding. Source: etcd `etcdctl/ctlv3/command/printer_protobuf.go`. Pure. */
import * as m from "#wire/proto/gen/rpc.ts";
import type { Formatters } from "./results.ts";

const as =
  <R>(encode: (response: R) => Uint8Array) =>
  ({ response }: { readonly response: R }): Uint8Array =>
    encode(response);

export const PROTOBUF: Formatters = {
  get: as(m.encodeRangeResponse),
  put: as(m.encodePutResponse),
  del: as(m.encodeDeleteRangeResponse),
  txn: as(m.encodeTxnResponse),
  watch: as(m.encodeWatchResponse),
  leaseGrant: as(m.encodeLeaseGrantResponse),
  leaseRevoke: as(m.encodeLeaseRevokeResponse),
  leaseKeepAlive: as(m.encodeLeaseKeepAliveResponse),
  leaseTimeToLive: as(m.encodeLeaseTimeToLiveResponse),
  leases: as(m.encodeLeaseLeasesResponse),
  memberAdd: as(m.encodeMemberAddResponse),
  memberRemove: as(m.encodeMemberRemoveResponse),
  memberUpdate: as(m.encodeMemberUpdateResponse),
  memberPromote: as(m.encodeMemberPromoteResponse),
  memberList: as(m.encodeMemberListResponse),
  moveLeader: as(m.encodeMoveLeaderResponse),
  downgrade: as(m.encodeDowngradeResponse),
  alarm: as(m.encodeAlarmResponse),
  authStatus: as(m.encodeAuthStatusResponse),
  userAdd: as(m.encodeAuthUserAddResponse),
  userDelete: as(m.encodeAuthUserDeleteResponse),
  userGet: as(m.encodeAuthUserGetResponse),
  userList: as(m.encodeAuthUserListResponse),
  userPasswd: as(m.encodeAuthUserChangePasswordResponse),
  userGrantRole: as(m.encodeAuthUserGrantRoleResponse),
  userRevokeRole: as(m.encodeAuthUserRevokeRoleResponse),
  roleAdd: as(m.encodeAuthRoleAddResponse),
  roleDelete: as(m.encodeAuthRoleDeleteResponse),
  roleGet: as(m.encodeAuthRoleGetResponse),
  roleList: as(m.encodeAuthRoleListResponse),
  roleGrant: as(m.encodeAuthRoleGrantPermissionResponse),
  roleRevoke: as(m.encodeAuthRoleRevokePermissionResponse),
};

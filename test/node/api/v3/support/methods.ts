/** Methods of the services, as clients know them. */
import * as election from "../../../../../src/wire/proto/gen/election.ts";
import * as lock from "../../../../../src/wire/proto/gen/lock.ts";
import * as rpc from "../../../../../src/wire/proto/gen/rpc.ts";
import type { Method } from "./calls.ts";

function of<Request, Response>(
  path: string,
  encode: (request: Request) => Uint8Array,
  decode: (bytes: Uint8Array) => Response,
): Method<Request, Response> {
  return { path, encode, decode };
}

const kv = "/etcdserverpb.KV";
export const RANGE: Method<rpc.RangeRequest, rpc.RangeResponse> = of(
  `${kv}/Range`,
  rpc.encodeRangeRequest,
  rpc.decodeRangeResponse,
);
export const PUT: Method<rpc.PutRequest, rpc.PutResponse> = of(
  `${kv}/Put`,
  rpc.encodePutRequest,
  rpc.decodePutResponse,
);
export const DELETE: Method<rpc.DeleteRangeRequest, rpc.DeleteRangeResponse> = of(
  `${kv}/DeleteRange`,
  rpc.encodeDeleteRangeRequest,
  rpc.decodeDeleteRangeResponse,
);
export const TXN: Method<rpc.TxnRequest, rpc.TxnResponse> = of(
  `${kv}/Txn`,
  rpc.encodeTxnRequest,
  rpc.decodeTxnResponse,
);
export const COMPACT: Method<rpc.CompactionRequest, rpc.CompactionResponse> = of(
  `${kv}/Compact`,
  rpc.encodeCompactionRequest,
  rpc.decodeCompactionResponse,
);

const lease = "/etcdserverpb.Lease";
export const GRANT: Method<rpc.LeaseGrantRequest, rpc.LeaseGrantResponse> = of(
  `${lease}/LeaseGrant`,
  rpc.encodeLeaseGrantRequest,
  rpc.decodeLeaseGrantResponse,
);
export const REVOKE: Method<rpc.LeaseRevokeRequest, rpc.LeaseRevokeResponse> = of(
  `${lease}/LeaseRevoke`,
  rpc.encodeLeaseRevokeRequest,
  rpc.decodeLeaseRevokeResponse,
);
export const TIME_TO_LIVE: Method<rpc.LeaseTimeToLiveRequest, rpc.LeaseTimeToLiveResponse> = of(
  `${lease}/LeaseTimeToLive`,
  rpc.encodeLeaseTimeToLiveRequest,
  rpc.decodeLeaseTimeToLiveResponse,
);
export const LEASES: Method<rpc.LeaseLeasesRequest, rpc.LeaseLeasesResponse> = of(
  `${lease}/LeaseLeases`,
  rpc.encodeLeaseLeasesRequest,
  rpc.decodeLeaseLeasesResponse,
);

const auth = "/etcdserverpb.Auth";
export const AUTH_ENABLE: Method<rpc.AuthEnableRequest, rpc.AuthEnableResponse> = of(
  `${auth}/AuthEnable`,
  rpc.encodeAuthEnableRequest,
  rpc.decodeAuthEnableResponse,
);
export const AUTH_STATUS: Method<rpc.AuthStatusRequest, rpc.AuthStatusResponse> = of(
  `${auth}/AuthStatus`,
  rpc.encodeAuthStatusRequest,
  rpc.decodeAuthStatusResponse,
);
export const AUTHENTICATE: Method<rpc.AuthenticateRequest, rpc.AuthenticateResponse> = of(
  `${auth}/Authenticate`,
  rpc.encodeAuthenticateRequest,
  rpc.decodeAuthenticateResponse,
);
export const USER_ADD: Method<rpc.AuthUserAddRequest, rpc.AuthUserAddResponse> = of(
  `${auth}/UserAdd`,
  rpc.encodeAuthUserAddRequest,
  rpc.decodeAuthUserAddResponse,
);
export const USER_GET: Method<rpc.AuthUserGetRequest, rpc.AuthUserGetResponse> = of(
  `${auth}/UserGet`,
  rpc.encodeAuthUserGetRequest,
  rpc.decodeAuthUserGetResponse,
);
export const CHANGE_PASSWORD: Method<rpc.AuthUserChangePasswordRequest, rpc.AuthUserChangePasswordResponse> =
  of(
    `${auth}/UserChangePassword`,
    rpc.encodeAuthUserChangePasswordRequest,
    rpc.decodeAuthUserChangePasswordResponse,
  );
export const GRANT_ROLE: Method<rpc.AuthUserGrantRoleRequest, rpc.AuthUserGrantRoleResponse> = of(
  `${auth}/UserGrantRole`,
  rpc.encodeAuthUserGrantRoleRequest,
  rpc.decodeAuthUserGrantRoleResponse,
);
export const ROLE_ADD: Method<rpc.AuthRoleAddRequest, rpc.AuthRoleAddResponse> = of(
  `${auth}/RoleAdd`,
  rpc.encodeAuthRoleAddRequest,
  rpc.decodeAuthRoleAddResponse,
);
export const GRANT_PERMISSION: Method<
  rpc.AuthRoleGrantPermissionRequest,
  rpc.AuthRoleGrantPermissionResponse
> = of(
  `${auth}/RoleGrantPermission`,
  rpc.encodeAuthRoleGrantPermissionRequest,
  rpc.decodeAuthRoleGrantPermissionResponse,
);

const cluster = "/etcdserverpb.Cluster";
export const MEMBER_ADD: Method<rpc.MemberAddRequest, rpc.MemberAddResponse> = of(
  `${cluster}/MemberAdd`,
  rpc.encodeMemberAddRequest,
  rpc.decodeMemberAddResponse,
);
export const MEMBER_REMOVE: Method<rpc.MemberRemoveRequest, rpc.MemberRemoveResponse> = of(
  `${cluster}/MemberRemove`,
  rpc.encodeMemberRemoveRequest,
  rpc.decodeMemberRemoveResponse,
);
export const MEMBER_UPDATE: Method<rpc.MemberUpdateRequest, rpc.MemberUpdateResponse> = of(
  `${cluster}/MemberUpdate`,
  rpc.encodeMemberUpdateRequest,
  rpc.decodeMemberUpdateResponse,
);
export const MEMBER_LIST: Method<rpc.MemberListRequest, rpc.MemberListResponse> = of(
  `${cluster}/MemberList`,
  rpc.encodeMemberListRequest,
  rpc.decodeMemberListResponse,
);
export const MEMBER_PROMOTE: Method<rpc.MemberPromoteRequest, rpc.MemberPromoteResponse> = of(
  `${cluster}/MemberPromote`,
  rpc.encodeMemberPromoteRequest,
  rpc.decodeMemberPromoteResponse,
);

const maintenance = "/etcdserverpb.Maintenance";
export const ALARM: Method<rpc.AlarmRequest, rpc.AlarmResponse> = of(
  `${maintenance}/Alarm`,
  rpc.encodeAlarmRequest,
  rpc.decodeAlarmResponse,
);
export const STATUS: Method<rpc.StatusRequest, rpc.StatusResponse> = of(
  `${maintenance}/Status`,
  rpc.encodeStatusRequest,
  rpc.decodeStatusResponse,
);
export const DEFRAGMENT: Method<rpc.DefragmentRequest, rpc.DefragmentResponse> = of(
  `${maintenance}/Defragment`,
  rpc.encodeDefragmentRequest,
  rpc.decodeDefragmentResponse,
);
export const HASH: Method<rpc.HashRequest, rpc.HashResponse> = of(
  `${maintenance}/Hash`,
  rpc.encodeHashRequest,
  rpc.decodeHashResponse,
);
export const HASH_KV: Method<rpc.HashKVRequest, rpc.HashKVResponse> = of(
  `${maintenance}/HashKV`,
  rpc.encodeHashKVRequest,
  rpc.decodeHashKVResponse,
);
export const MOVE_LEADER: Method<rpc.MoveLeaderRequest, rpc.MoveLeaderResponse> = of(
  `${maintenance}/MoveLeader`,
  rpc.encodeMoveLeaderRequest,
  rpc.decodeMoveLeaderResponse,
);
export const DOWNGRADE: Method<rpc.DowngradeRequest, rpc.DowngradeResponse> = of(
  `${maintenance}/Downgrade`,
  rpc.encodeDowngradeRequest,
  rpc.decodeDowngradeResponse,
);
export const SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot";
export const WATCH = "/etcdserverpb.Watch/Watch";
export const KEEP_ALIVE = "/etcdserverpb.Lease/LeaseKeepAlive";

export const LOCK: Method<lock.LockRequest, lock.LockResponse> = of(
  "/v3lockpb.Lock/Lock",
  lock.encodeLockRequest,
  lock.decodeLockResponse,
);
export const UNLOCK: Method<lock.UnlockRequest, lock.UnlockResponse> = of(
  "/v3lockpb.Lock/Unlock",
  lock.encodeUnlockRequest,
  lock.decodeUnlockResponse,
);
const elections = "/v3electionpb.Election";
export const CAMPAIGN: Method<election.CampaignRequest, election.CampaignResponse> = of(
  `${elections}/Campaign`,
  election.encodeCampaignRequest,
  election.decodeCampaignResponse,
);
export const PROCLAIM: Method<election.ProclaimRequest, election.ProclaimResponse> = of(
  `${elections}/Proclaim`,
  election.encodeProclaimRequest,
  election.decodeProclaimResponse,
);
export const LEADER: Method<election.LeaderRequest, election.LeaderResponse> = of(
  `${elections}/Leader`,
  election.encodeLeaderRequest,
  election.decodeLeaderResponse,
);
export const RESIGN: Method<election.ResignRequest, election.ResignResponse> = of(
  `${elections}/Resign`,
  election.encodeResignRequest,
  election.decodeResignResponse,
);
export const OBSERVE: string = `${elections}/Observe`;

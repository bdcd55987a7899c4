/** The results that commands print, and the types of printers. */
import type { BboltStatus } from "#node/storage/backend/bbolt-status.ts";
import type * as m from "#wire/proto/gen/rpc.ts";

/** The result of each command: the response, plus any context that the output mentions. */
export interface CommandResults {
  readonly get: Result<m.RangeResponse, { readonly isValueOnly?: boolean }>;
  readonly put: Result<m.PutResponse>;
  readonly del: Result<m.DeleteRangeResponse>;
  readonly txn: Result<m.TxnResponse>;
  readonly watch: Result<m.WatchResponse>;
  readonly leaseGrant: Result<m.LeaseGrantResponse>;
  readonly leaseRevoke: Result<m.LeaseRevokeResponse, { readonly id: bigint }>;
  readonly leaseKeepAlive: Result<m.LeaseKeepAliveResponse>;
  readonly leaseTimeToLive: Result<m.LeaseTimeToLiveResponse, { readonly hasKeys: boolean }>;
  readonly leases: Result<m.LeaseLeasesResponse>;
  readonly memberAdd: Result<m.MemberAddResponse, { readonly name: string; readonly peerUrls: string }>;
  readonly memberRemove: Result<m.MemberRemoveResponse, { readonly id: bigint }>;
  readonly memberUpdate: Result<m.MemberUpdateResponse, { readonly id: bigint }>;
  readonly memberPromote: Result<m.MemberPromoteResponse, { readonly id: bigint }>;
  readonly memberList: Result<m.MemberListResponse>;
  readonly endpointHealth: readonly EndpointHealth[];
  readonly endpointStatus: readonly EndpointResult<m.StatusResponse>[];
  readonly endpointHashKv: readonly EndpointResult<m.HashKVResponse>[];
  /** The same two results with the fields that etcdctl 3.6 added. */
  readonly endpointStatus36: CommandResults["endpointStatus"];
  readonly endpointHashKv36: CommandResults["endpointHashKv"];
  readonly downgrade: Result<m.DowngradeResponse, { readonly action: string }>;
  readonly moveLeader: Result<m.MoveLeaderResponse, { readonly from: bigint; readonly to: bigint }>;
  readonly alarm: Result<m.AlarmResponse>;
  readonly authStatus: Result<m.AuthStatusResponse>;
  readonly userAdd: Result<m.AuthUserAddResponse, WithUser>;
  readonly userDelete: Result<m.AuthUserDeleteResponse, WithUser>;
  readonly userGet: Result<m.AuthUserGetResponse, WithUser>;
  readonly userList: Result<m.AuthUserListResponse>;
  readonly userPasswd: Result<m.AuthUserChangePasswordResponse>;
  readonly userGrantRole: Result<m.AuthUserGrantRoleResponse, WithUser & WithRole>;
  readonly userRevokeRole: Result<m.AuthUserRevokeRoleResponse, WithUser & WithRole>;
  readonly roleAdd: Result<m.AuthRoleAddResponse, WithRole>;
  readonly roleDelete: Result<m.AuthRoleDeleteResponse, WithRole>;
  readonly roleGet: Result<m.AuthRoleGetResponse, WithRole>;
  readonly roleList: Result<m.AuthRoleListResponse>;
  readonly roleGrant: Result<m.AuthRoleGrantPermissionResponse, WithRole>;
  readonly roleRevoke: Result<
    m.AuthRoleRevokePermissionResponse,
    WithRole & { readonly key: string; readonly rangeEnd: string }
  >;
  readonly snapshotStatus: BboltStatus;
}

type Result<R, More = unknown> = { readonly response: R } & More;

interface WithUser {
  readonly user: string;
}

interface WithRole {
  readonly role: string;
}

export interface EndpointResult<R> {
  readonly endpoint: string;
  readonly response: R;
}

export interface EndpointHealth {
  readonly endpoint: string;
  readonly isHealthy: boolean;
  /** The response time, or empty if the client could not be opened. */
  readonly took: string;
  /** Empty if there was no error. */
  readonly error: string;
}

/** A string holds bytes that are not UTF-8 in the form of `raw-text.ts`. */
export type Printed = string | Uint8Array;
export type Formatters = { readonly [K in keyof CommandResults]?: (result: CommandResults[K]) => Printed };
export type Printer = <K extends keyof CommandResults>(kind: K, result: CommandResults[K]) => Printed;

/** What is printed, and what a printer is. */
import type * as m from "../../../wire/proto/gen/rpc.ts";

/** What is to be printed: the answer of a call, and what else people are told. */
export interface Answers {
  readonly get: Answer<m.RangeResponse, { readonly isValueOnly?: boolean }>;
  readonly put: Answer<m.PutResponse>;
  readonly del: Answer<m.DeleteRangeResponse>;
  readonly txn: Answer<m.TxnResponse>;
  readonly watch: Answer<m.WatchResponse>;
  readonly leaseGrant: Answer<m.LeaseGrantResponse>;
  readonly leaseRevoke: Answer<m.LeaseRevokeResponse, { readonly id: bigint }>;
  readonly leaseKeepAlive: Answer<m.LeaseKeepAliveResponse>;
  readonly leaseTimeToLive: Answer<m.LeaseTimeToLiveResponse, { readonly hasKeys: boolean }>;
  readonly leases: Answer<m.LeaseLeasesResponse>;
  readonly memberAdd: Answer<m.MemberAddResponse, { readonly name: string; readonly peerUrls: string }>;
  readonly memberRemove: Answer<m.MemberRemoveResponse, { readonly id: bigint }>;
  readonly memberUpdate: Answer<m.MemberUpdateResponse, { readonly id: bigint }>;
  readonly memberPromote: Answer<m.MemberPromoteResponse, { readonly id: bigint }>;
  readonly memberList: Answer<m.MemberListResponse>;
  readonly endpointHealth: readonly Health[];
  readonly endpointStatus: readonly OfEndpoint<m.StatusResponse>[];
  readonly endpointHashKv: readonly OfEndpoint<m.HashKVResponse>[];
  readonly moveLeader: Answer<m.MoveLeaderResponse, { readonly from: bigint; readonly to: bigint }>;
  readonly alarm: Answer<m.AlarmResponse>;
  readonly authStatus: Answer<m.AuthStatusResponse>;
  readonly userAdd: Answer<m.AuthUserAddResponse, OfUser>;
  readonly userDelete: Answer<m.AuthUserDeleteResponse, OfUser>;
  readonly userGet: Answer<m.AuthUserGetResponse, OfUser>;
  readonly userList: Answer<m.AuthUserListResponse>;
  readonly userPasswd: Answer<m.AuthUserChangePasswordResponse>;
  readonly userGrantRole: Answer<m.AuthUserGrantRoleResponse, OfUser & OfRole>;
  readonly userRevokeRole: Answer<m.AuthUserRevokeRoleResponse, OfUser & OfRole>;
  readonly roleAdd: Answer<m.AuthRoleAddResponse, OfRole>;
  readonly roleDelete: Answer<m.AuthRoleDeleteResponse, OfRole>;
  readonly roleGet: Answer<m.AuthRoleGetResponse, OfRole>;
  readonly roleList: Answer<m.AuthRoleListResponse>;
  readonly roleGrant: Answer<m.AuthRoleGrantPermissionResponse, OfRole>;
  readonly roleRevoke: Answer<
    m.AuthRoleRevokePermissionResponse,
    OfRole & { readonly key: string; readonly rangeEnd: string }
  >;
  readonly snapshotStatus: SnapshotStatus;
}

export type Answer<R, More = unknown> = { readonly response: R } & More;

interface OfUser {
  readonly user: string;
}

interface OfRole {
  readonly role: string;
}

export interface OfEndpoint<R> {
  readonly endpoint: string;
  readonly response: R;
}

export interface Health {
  readonly endpoint: string;
  readonly isHealthy: boolean;
  /** Until it answered; empty where it could not be asked. */
  readonly took: string;
  /** Empty for none. */
  readonly error: string;
}

export interface SnapshotStatus {
  readonly hash: number;
  readonly revision: number;
  readonly totalKey: number;
  readonly totalSize: number;
}

/** Text has bytes that are not UTF-8 as `raw-text.ts` does. */
export type Printed = string | Uint8Array;
export type Forms = { readonly [K in keyof Answers]?: (answer: Answers[K]) => Printed };
export type Printer = <K extends keyof Answers>(kind: K, answer: Answers[K]) => Printed;

/** The unary calls of the v3 API: path and codecs. */
import * as rpc from "#wire/proto/gen/rpc.ts";

export interface Rpc {
  readonly path: string;
  readonly decode: (bytes: Uint8Array) => object;
}

export type RpcName =
  | "range"
  | "put"
  | "deleteRange"
  | "txn"
  | "compact"
  | "leaseGrant"
  | "leaseRevoke"
  | "leaseTimeToLive"
  | "leaseLeases"
  | "memberList"
  | "alarm"
  | "hashKv"
  | "authEnable"
  | "authDisable"
  | "authStatus"
  | "authenticate"
  | "userAdd"
  | "userGet"
  | "userList"
  | "userDelete"
  | "userChangePassword"
  | "userGrantRole"
  | "userRevokeRole"
  | "roleAdd"
  | "roleGet"
  | "roleList"
  | "roleDelete"
  | "roleGrantPermission"
  | "roleRevokePermission";

/** A call, ready to be sent to any server. */
export interface RpcCall {
  readonly rpc: RpcName;
  readonly message: Uint8Array;
  /** A description for the report. */
  readonly text: string;
  /** The calling user, if any. */
  readonly user: string | undefined;
}

const to = (service: string, method: string, decode: (bytes: Uint8Array) => object): Rpc => ({
  path: `/etcdserverpb.${service}/${method}`,
  decode,
});

export const RPCS: Readonly<Record<RpcName, Rpc>> = {
  range: to("KV", "Range", rpc.decodeRangeResponse),
  put: to("KV", "Put", rpc.decodePutResponse),
  deleteRange: to("KV", "DeleteRange", rpc.decodeDeleteRangeResponse),
  txn: to("KV", "Txn", rpc.decodeTxnResponse),
  compact: to("KV", "Compact", rpc.decodeCompactionResponse),
  leaseGrant: to("Lease", "LeaseGrant", rpc.decodeLeaseGrantResponse),
  leaseRevoke: to("Lease", "LeaseRevoke", rpc.decodeLeaseRevokeResponse),
  leaseTimeToLive: to("Lease", "LeaseTimeToLive", rpc.decodeLeaseTimeToLiveResponse),
  leaseLeases: to("Lease", "LeaseLeases", rpc.decodeLeaseLeasesResponse),
  memberList: to("Cluster", "MemberList", rpc.decodeMemberListResponse),
  alarm: to("Maintenance", "Alarm", rpc.decodeAlarmResponse),
  hashKv: to("Maintenance", "HashKV", rpc.decodeHashKVResponse),
  authEnable: to("Auth", "AuthEnable", rpc.decodeAuthEnableResponse),
  authDisable: to("Auth", "AuthDisable", rpc.decodeAuthDisableResponse),
  authStatus: to("Auth", "AuthStatus", rpc.decodeAuthStatusResponse),
  authenticate: to("Auth", "Authenticate", rpc.decodeAuthenticateResponse),
  userAdd: to("Auth", "UserAdd", rpc.decodeAuthUserAddResponse),
  userGet: to("Auth", "UserGet", rpc.decodeAuthUserGetResponse),
  userList: to("Auth", "UserList", rpc.decodeAuthUserListResponse),
  userDelete: to("Auth", "UserDelete", rpc.decodeAuthUserDeleteResponse),
  userChangePassword: to("Auth", "UserChangePassword", rpc.decodeAuthUserChangePasswordResponse),
  userGrantRole: to("Auth", "UserGrantRole", rpc.decodeAuthUserGrantRoleResponse),
  userRevokeRole: to("Auth", "UserRevokeRole", rpc.decodeAuthUserRevokeRoleResponse),
  roleAdd: to("Auth", "RoleAdd", rpc.decodeAuthRoleAddResponse),
  roleGet: to("Auth", "RoleGet", rpc.decodeAuthRoleGetResponse),
  roleList: to("Auth", "RoleList", rpc.decodeAuthRoleListResponse),
  roleDelete: to("Auth", "RoleDelete", rpc.decodeAuthRoleDeleteResponse),
  roleGrantPermission: to("Auth", "RoleGrantPermission", rpc.decodeAuthRoleGrantPermissionResponse),
  roleRevokePermission: to("Auth", "RoleRevokePermission", rpc.decodeAuthRoleRevokePermissionResponse),
};

/**
 * Builds a call.
 * @param user The user whose token is sent.
 */
export function buildCall<Q extends object>(
  name: RpcName,
  encode: (message: Q) => Uint8Array,
  message: Q,
  user?: string,
): RpcCall {
  const by = user === undefined ? "" : ` by ${user}`;
  return { rpc: name, message: encode(message), text: `${name}${by} ${formatMessage(message)}`, user };
}

/** Formats a message as JSON, with bytes as text and without protobuf's default values. */
export function formatMessage(value: unknown): string {
  return JSON.stringify(value, (_name, field: unknown) => {
    if (typeof field === "bigint") return field === 0n ? undefined : `${field}n`;
    if (field instanceof Uint8Array)
      return field.length === 0 ? undefined : Buffer.from(field).toString("latin1");
    return field === 0 || field === false || field === "" ? undefined : field;
  });
}

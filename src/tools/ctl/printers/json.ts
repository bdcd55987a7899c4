/**
 * JSON as Go encodes etcd's messages: .proto field names, numeric ids, base64 bytes, and no unset fields. Source: etcd
 * `etcdctl/ctlv3/command/printer_json.go`, `api/etcdserverpb/rpc.pb.go` (json tags).
 */

import { goString } from "#lib/go/json.ts";
import type { FieldDescriptor } from "#wire/proto/descriptor.ts";
import { MESSAGES } from "#wire/proto/gen/descriptors.ts";
import type { MemberListResponse, ResponseHeader, WatchResponse } from "#wire/proto/gen/rpc.ts";
import { decoded, type Encoded } from "#wire/proto/wire.ts";
import { type OutputStyle, printsAs36 } from "./output-style.ts";
import type { EndpointResult, Formatters } from "./results.ts";

export function json(style: OutputStyle): Formatters {
  if (style.outputVersion === "3.7")
    return {
      ...FORMATTERS,
      ...(style.hex && HEX_MEMBERS_37),
      watch: ({ response }) =>
        line({ ...watchFields(response), CancelReason: goString(response.cancelReason) }),
    };
  if (!style.hex) return FORMATTERS;
  return { ...FORMATTERS, memberList: ({ response }) => hexMembers(response, style) };
}

/** Formats the response as the given protobuf message. */
const as =
  (type: string) =>
  ({ response }: { readonly response: object }): string =>
    `${message(`etcdserverpb.${type}`, response)}\n`;

/** A string cannot contain the pattern, because its quotes are escaped. */
const withHexIds =
  (type: string) =>
  (result: { readonly response: object }): string =>
    as(type)(result).replaceAll(
      /(?<="(?:cluster_id|member_id|ID)":)\d+/g,
      (id) => `"${BigInt(id).toString(16)}"`,
    );

const HEX_MEMBERS_37: Formatters = {
  memberAdd: withHexIds("MemberAddResponse"),
  memberRemove: withHexIds("MemberRemoveResponse"),
  memberUpdate: withHexIds("MemberUpdateResponse"),
  memberPromote: withHexIds("MemberPromoteResponse"),
  memberList: withHexIds("MemberListResponse"),
};

const FORMATTERS: Formatters = {
  get: as("RangeResponse"),
  put: as("PutResponse"),
  del: as("DeleteRangeResponse"),
  txn: as("TxnResponse"),
  watch: ({ response }) => line(watchFields(response)),
  leaseGrant: ({ response: { header, id, ttl, error } }) =>
    line({ ...flat(header), ID: id, TTL: ttl, Error: goString(error) }),
  leaseRevoke: as("LeaseRevokeResponse"),
  leaseKeepAlive: ({ response: { header, id, ttl } }) => line({ ...flat(header), ID: id, TTL: ttl }),
  leaseTimeToLive: ({ response: { header, id, ttl, grantedTtl, keys } }) =>
    line({
      ...flat(header),
      id,
      ttl,
      "granted-ttl": grantedTtl,
      keys: keys.length === 0 ? "null" : list(keys.map(base64)),
    }),
  leases: ({ response: { header, leases } }) =>
    line({ ...flat(header), leases: list(leases.map(({ id }) => `{"id":${id}}`)) }),
  memberAdd: as("MemberAddResponse"),
  memberRemove: as("MemberRemoveResponse"),
  memberUpdate: as("MemberUpdateResponse"),
  memberPromote: as("MemberPromoteResponse"),
  memberList: as("MemberListResponse"),
  endpointHealth: (all) =>
    `${list(
      all.map(({ endpoint, isHealthy, took, error }) =>
        object({
          endpoint: goString(endpoint),
          health: isHealthy,
          took: goString(took),
          ...(error !== "" && { error: goString(error) }),
        }),
      ),
    )}\n`,
  endpointStatus: (all) =>
    byEndpoint(all, "Status", "StatusResponse", {
      storageVersion: "",
      dbSizeQuota: 0,
      downgradeInfo: undefined,
    }),
  endpointHashKv: (all) => byEndpoint(all, "HashKV", "HashKVResponse", { hashRevision: 0 }),
  endpointStatus36: (all) => byEndpoint(all, "Status", "StatusResponse"),
  endpointHashKv36: (all) => byEndpoint(all, "HashKV", "HashKVResponse"),
  moveLeader: as("MoveLeaderResponse"),
  downgrade: as("DowngradeResponse"),
  alarm: as("AlarmResponse"),
  authStatus: as("AuthStatusResponse"),
  userAdd: as("AuthUserAddResponse"),
  userDelete: as("AuthUserDeleteResponse"),
  userGet: as("AuthUserGetResponse"),
  userList: as("AuthUserListResponse"),
  userPasswd: as("AuthUserChangePasswordResponse"),
  userGrantRole: as("AuthUserGrantRoleResponse"),
  userRevokeRole: as("AuthUserRevokeRoleResponse"),
  roleAdd: as("AuthRoleAddResponse"),
  roleDelete: as("AuthRoleDeleteResponse"),
  roleGet: as("AuthRoleGetResponse"),
  roleList: as("AuthRoleListResponse"),
  roleGrant: as("AuthRoleGrantPermissionResponse"),
  roleRevoke: as("AuthRoleRevokePermissionResponse"),
  snapshotStatus: (status) => `${JSON.stringify(status)}\n`,
};

/** The values are already encoded as JSON. */
type Fields = Readonly<Record<string, string | number | bigint | boolean>>;

function object(fields: Fields): string {
  return `{${Object.entries(fields)
    .map(([name, value]) => `"${name}":${value}`)
    .join(",")}}`;
}

const line = (fields: Fields): string => `${object(fields)}\n`;
const list = (values: readonly string[]): string => `[${values.join(",")}]`;
const base64 = (bytes: Uint8Array): string => `"${Buffer.from(bytes).toString("base64")}"`;

function watchFields({ header, events, compactRevision, canceled, created }: WatchResponse): Fields {
  return {
    Header: header === undefined ? "{}" : message("etcdserverpb.ResponseHeader", header),
    Events: list(events.map((event) => message("mvccpb.Event", event))),
    CompactRevision: compactRevision,
    Canceled: canceled,
    Created: created,
  };
}

/** Flattens a header into the fields of its response. */
function flat(header: ResponseHeader | undefined): Fields {
  const { clusterId = 0n, memberId = 0n, revision = 0, raftTerm = 0 } = header ?? {};
  return {
    ...(clusterId !== 0n && { cluster_id: clusterId }),
    ...(memberId !== 0n && { member_id: memberId }),
    ...(revision !== 0 && { revision }),
    ...(raftTerm !== 0 && { raft_term: raftTerm }),
  };
}

/** @param unset Default values for the fields to leave out. */
function byEndpoint(all: readonly EndpointResult<object>[], name: string, type: string, unset = {}): string {
  const objects = all.map(({ endpoint, response }) =>
    object({
      Endpoint: goString(endpoint),
      [name]: message(`etcdserverpb.${type}`, { ...response, ...unset }),
    }),
  );
  return `${list(objects)}\n`;
}

/** Before 3.7, etcdctl prints only the member list with hexadecimal ids, and only with these fields. */
function hexMembers({ header, members }: MemberListResponse, style: OutputStyle): string {
  const hex = (id = 0n): string => `"${id.toString(16)}"`;
  const head = object({
    cluster_id: hex(header?.clusterId),
    member_id: hex(header?.memberId),
    raft_term: header?.raftTerm ?? 0,
  });
  const all = members.map(({ id, name, peerUrls, clientUrls }) =>
    object({
      ID: hex(id),
      name: goString(name),
      peerURLs: list(peerUrls.map(goString)),
      [printsAs36(style) ? "clientURLs" : "clientURLS"]:
        clientUrls.length === 0 ? "null" : list(clientUrls.map(goString)),
    }),
  );
  return line({ header: head, ...(all.length > 0 && { members: list(all) }) });
}

function message(type: string, given: object): string {
  const value = decoded(given as object | Encoded) as Readonly<Record<string, unknown>>;
  const fields = MESSAGES[type]?.fields ?? [];
  const parts = fields.flatMap((field) => {
    const text = fieldOf(field, value[field.property]);
    if (text === undefined) return [];
    const named = `"${field.name}":${text}`;
    // Go wraps a oneof field in its own object.
    return [field.oneof === undefined ? named : `"Response":{${named}}`];
  });
  return `{${parts.join(",")}}`;
}

/** @returns undefined if the field is unset. */
function fieldOf(field: FieldDescriptor, value: unknown): string | undefined {
  if (!Array.isArray(value)) return isEmpty(value) ? undefined : single(field, value);
  return value.length === 0 ? undefined : `[${value.map((each) => single(field, each)).join(",")}]`;
}

function isEmpty(value: unknown): boolean {
  if (value instanceof Uint8Array) return value.length === 0;
  return value === undefined || value === "" || value === 0 || value === 0n || value === false;
}

function single({ type = "", kind }: FieldDescriptor, value: unknown): string {
  if (kind === "message") return message(type, value as object);
  if (value instanceof Uint8Array) return base64(value);
  return typeof value === "string" ? goString(value) : String(value);
}

/**
 * Decodes the data of a normal log entry, which is empty, a v2 request or a v3 request. Pure.
 *
 * etcd writes either a bare `Request` or an `InternalRaftRequest` without a marker, and tries both decoders. Field 2
 * distinguishes them. In a bare request it always comes second and holds the method name. In an `InternalRaftRequest`
 * it holds a nested request, which starts with its own field 1. Sources: etcd `api/etcdserverpb/raft_internal.proto`,
 * `server/etcdserver/server.go` (applyEntryNormal).
 */
import { decodeInternalRaftRequest, type InternalRaftRequest } from "./gen/raft-internal.ts";
import type { Request } from "./request.ts";
import { decodeRequest } from "./request-codec.ts";
import { Reader } from "./wire.ts";

export type EntryPayload =
  /** The first entry of a leader's term, or a rejected membership change. */
  | { readonly type: "empty" }
  | { readonly type: "v2"; readonly request: Request }
  | {
      readonly type: "v3";
      readonly id: bigint;
      /** Name of the first field that holds a request: `field_1234` if it is unknown, and "" if it is missing. */
      readonly name: string;
      readonly request: InternalRaftRequest;
    };

/** Fields of InternalRaftRequest that hold a request; 2 holds a v2 request. */
const V3_REQUESTS: Readonly<Record<number, string>> = {
  3: "range",
  4: "put",
  5: "delete_range",
  6: "txn",
  7: "compaction",
  8: "lease_grant",
  9: "lease_revoke",
  10: "alarm",
  11: "lease_checkpoint",
  1000: "auth_enable",
  1011: "auth_disable",
  1012: "authenticate",
  1013: "auth_status",
  1100: "auth_user_add",
  1101: "auth_user_delete",
  1102: "auth_user_get",
  1103: "auth_user_change_password",
  1104: "auth_user_grant_role",
  1105: "auth_user_revoke_role",
  1106: "auth_user_list",
  1107: "auth_role_list",
  1200: "auth_role_add",
  1201: "auth_role_delete",
  1202: "auth_role_get",
  1203: "auth_role_grant_permission",
  1204: "auth_role_revoke_permission",
  1300: "cluster_version_set",
  1301: "cluster_member_attr_set",
  1302: "downgrade_info_set",
};

/**
 * Decodes an entry's data.
 * @throws RefusedError malformed_message. Every version of etcd would also stop at such an entry.
 */
export function decodePayload(data: Uint8Array): EntryPayload {
  if (data.length === 0) return { type: "empty" };
  return isBareRequest(data) ? { type: "v2", request: decodeRequest(data) } : decodeInternal(data);
}

/** The first tag of a request: field 1, varint. No method name starts with this byte. */
const FIRST_TAG = 0x08;

/** Whether this is a v2 request in the form that members write. @throws RefusedError malformed_message */
export function isBareRequest(data: Uint8Array): boolean {
  const reader = new Reader(data, "entry");
  while (reader.next()) {
    if (reader.field === 2) {
      const second = reader.bytes();
      return second.length > 0 && second[0] !== FIRST_TAG;
    }
    if (reader.field !== 1) return false;
    reader.skip();
  }
  return false;
}

function decodeInternal(data: Uint8Array): EntryPayload {
  const reader = new Reader(data, "raft request");
  let name = "";
  while (reader.next()) {
    if (reader.field === 2) return { type: "v2", request: decodeRequest(reader.bytes()) };
    if (name === "" && reader.field !== 1 && reader.field !== 100)
      name = V3_REQUESTS[reader.field] ?? `field_${reader.field}`;
    reader.skip();
  }
  const request = decodeInternalRaftRequest(data);
  return { type: "v3", id: request.header?.id ?? request.id, name, request };
}

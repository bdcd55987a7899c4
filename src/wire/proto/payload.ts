/**
 * What the data of a normal log entry is: nothing, a request to the v2 store, or a request of the v3 API. Pure.
 *
 * etcd writes either a bare `Request` or an `InternalRaftRequest`, without saying which; it tries to read the one and
 * then the other. They tell themselves apart by field 2, which every bare request has in second place: there it is the
 * name of a method, in the other the request itself, which begins with its own field 1. Sources: etcd
 * `api/etcdserverpb/raft_internal.proto`, `server/etcdserver/server.go` (applyEntryNormal).
 */
import { decodeInternalRaftRequest, type InternalRaftRequest } from "./gen/raft-internal.ts";
import type { Request } from "./request.ts";
import { decodeRequest } from "./request-codec.ts";
import { Reader } from "./wire.ts";

export type EntryPayload =
  /** What a leader opens its term with, or a change of members that was refused. */
  | { readonly type: "empty" }
  | { readonly type: "v2"; readonly request: Request }
  | {
      readonly type: "v3";
      readonly id: bigint;
      /** The field that comes first of those that ask for something, `field_1234` for one not known, "" for none. */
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

/** @throws RefusedError malformed_message: etcd of any version would stop at such an entry. */
export function decodePayload(data: Uint8Array): EntryPayload {
  if (data.length === 0) return { type: "empty" };
  return isBareRequest(data) ? { type: "v2", request: decodeRequest(data) } : decodeInternal(data);
}

/** The tag that a request begins with: field 1, a number. No name of a method begins with this byte. */
const FIRST_TAG = 0x08;

function isBareRequest(data: Uint8Array): boolean {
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

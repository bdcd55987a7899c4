/**
 * Decodes the data of a normal log entry, which is empty, a v2 request or a v3 request. Pure.
 *
 * etcd writes either a bare `Request` or an `InternalRaftRequest` without a marker, and tries both decoders. Field 2
 * distinguishes them. In a bare request it always comes second and holds the method name. In an `InternalRaftRequest`
 * it holds a nested request, which starts with its own field 1. Sources: etcd `api/etcdserverpb/raft_internal.proto`,
 * `server/etcdserver/server.go` (applyEntryNormal).
 */

import { decodeMessage, getFieldsByNumber } from "./codec.ts";
import { type InternalRaftRequest, InternalRaftRequestSchema } from "./gen/raft_internal_pb.ts";
import { decodeKvEntry } from "./kv/kv-decoders.ts";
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
  const fields = getFieldsByNumber(InternalRaftRequestSchema);
  const { header, ID } = InternalRaftRequestSchema.field;
  let name = "";
  while (reader.next()) {
    if (reader.field === 2) return { type: "v2", request: decodeRequest(reader.bytes()) };
    const field = fields.get(reader.field);
    if (name === "" && field !== header && field !== ID) name = field?.name ?? `field_${reader.field}`;
    reader.skip();
  }
  const request = decodeKvEntry(data) ?? decodeMessage(InternalRaftRequestSchema, data);
  return { type: "v3", id: request.header?.ID ?? request.ID, name, request };
}

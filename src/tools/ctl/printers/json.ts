/**
 * JSON as Go encodes etcd's messages: .proto field names, numeric ids, base64 bytes, and no unset fields. Source: etcd
 * `etcdctl/ctlv3/command/printer_json.go`, `api/etcdserverpb/rpc.pb.go` (json tags).
 */

import { toGoJsonString } from "#lib/go/json.ts";
import type { FieldDescriptor } from "#wire/proto/descriptor.ts";
import { MESSAGES } from "#wire/proto/gen/descriptors.ts";
import { decoded, type Encoded } from "#wire/proto/wire.ts";
import type { HeaderResponse } from "./fields.ts";

/** The values are already encoded as JSON. */
type Fields = Readonly<Record<string, string | number | bigint | boolean>>;

/** Builds a JSON object with the fields in their given order. Field names are not escaped. */
export function jsonObject(fields: Fields): string {
  return `{${Object.entries(fields)
    .map(([name, value]) => `"${name}":${value}`)
    .join(",")}}`;
}

/** Builds a JSON array. @param values Each must already be JSON. */
export const jsonList = (values: readonly string[]): string => `[${values.join(",")}]`;
/** Encodes bytes as a base64 JSON string, including its quotes. */
export const jsonBytes = (bytes: Uint8Array): string => `"${Buffer.from(bytes).toString("base64")}"`;

/** Go's client embeds the header in its lease responses, so the header's fields come first in the same object. */
export function withHeader({ header }: HeaderResponse, fields: Fields): string {
  const flat = jsonMessage("etcdserverpb.ResponseHeader", header ?? {}).slice(1, -1);
  return flat === "" ? jsonObject(fields) : `{${flat},${jsonObject(fields).slice(1)}`;
}

/** Encodes a protobuf message. @param type The message's full name, such as `etcdserverpb.RangeResponse`. */
export function jsonMessage(type: string, given: unknown): string {
  const value = decoded(given as object | Encoded) as Readonly<Record<string, unknown>>;
  const fields = MESSAGES[type]?.fields ?? [];
  const parts = fields.flatMap((field) => {
    const text = encodeField(field, value[field.property]);
    if (text === undefined) return [];
    const named = `"${field.name}":${text}`;
    // Go wraps a oneof field in its own object.
    return [field.oneof === undefined ? named : `"Response":{${named}}`];
  });
  return `{${parts.join(",")}}`;
}

/** Encodes a field's value, or returns undefined if the field is unset. */
function encodeField(field: FieldDescriptor, value: unknown): string | undefined {
  if (!Array.isArray(value)) return isEmpty(value) ? undefined : encodeValue(field, value);
  return value.length === 0 ? undefined : `[${value.map((each) => encodeValue(field, each)).join(",")}]`;
}

function isEmpty(value: unknown): boolean {
  if (value instanceof Uint8Array) return value.length === 0;
  return value === undefined || value === "" || value === 0 || value === 0n || value === false;
}

function encodeValue({ type = "", kind }: FieldDescriptor, value: unknown): string {
  if (kind === "message") return jsonMessage(type, value);
  if (value instanceof Uint8Array) return jsonBytes(value);
  return typeof value === "string" ? toGoJsonString(value) : String(value);
}

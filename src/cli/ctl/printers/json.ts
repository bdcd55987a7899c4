/**
 * JSON as Go encodes etcd's messages: .proto field names, numeric ids, base64 bytes, and no unset fields. Source: etcd
 * `etcdctl/ctlv3/command/printer_json.go`, `api/etcdserverpb/rpc.pb.go` (json tags).
 */

import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { isReflectList, isReflectMessage, reflect } from "@bufbuild/protobuf/reflect";
import { ResponseHeaderSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { toGoJsonString } from "#lib/go/json.ts";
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
  const flat = jsonMessage(ResponseHeaderSchema, header).slice(1, -1);
  return flat === "" ? jsonObject(fields) : `{${flat},${jsonObject(fields).slice(1)}`;
}

/** Encodes a protobuf message. `toJson` would quote 64-bit numbers and name enums. */
export function jsonMessage<S extends DescMessage>(schema: S, message: MessageShape<S> | undefined): string {
  return encodeValue(reflect(schema, message));
}

function encodeValue(value: unknown): string {
  if (isReflectMessage(value)) {
    const fields = value.fields.filter((field) => value.isSet(field));
    const parts = fields.map((field) => {
      const named = `"${field.name}":${encodeValue(value.get(field))}`;
      // Go wraps a oneof field in its own object.
      return field.oneof === undefined ? named : `"Response":{${named}}`;
    });
    return `{${parts.join(",")}}`;
  }
  if (isReflectList(value)) return jsonList(Array.from(value, encodeValue));
  if (value instanceof Uint8Array) return jsonBytes(value);
  return typeof value === "string" ? toGoJsonString(value) : String(value);
}

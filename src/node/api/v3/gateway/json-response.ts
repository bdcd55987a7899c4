/**
 * Converts encoded responses to JSON like etcd's gateway, which uses the fields' proto names. Source:
 * github.com/golang/protobuf `jsonpb/encode.go`.
 */

import {
  type DescField,
  type DescMessage,
  type JsonObject,
  type JsonValue,
  ScalarType,
  toJson,
} from "@bufbuild/protobuf";
import { base64Encode } from "@bufbuild/protobuf/wire";
import { decodeMessage, getFieldsByNumber } from "#etcd-api/proto/codec.ts";
import { Reader, Writer } from "#etcd-api/proto/wire.ts";
import { must } from "#lib/assert.ts";
import { decodeRawText } from "#lib/bytes/raw-text.ts";
import { toGoJsonString } from "#lib/go/json.ts";

const SHORT_MESSAGE_BYTES = 8192;
/** A multiple of three, so that only the last part of a value has base64 padding. */
const BASE64_PART_BYTES = 3 * 16_384;

/** Whether a message, encoded or as JSON, is short enough to be converted in one step. */
export const isShortMessage = ({ length }: Uint8Array): boolean => length <= SHORT_MESSAGE_BYTES;

export function formatJsonResponse(schema: DescMessage, message: Uint8Array): string {
  return stringify(toJson(schema, decodeMessage(schema, message), { useProtoFieldName: true }));
}

/**
 * Like `formatJsonResponse`, but lazily, in short fragments and without decoding the whole message.
 * @param message Our own encoding of a response: its fields are in order, without defaults and without lists of numbers.
 */
export function* generateJsonFragments(
  schema: DescMessage,
  message: Uint8Array,
): Generator<string, void, void> {
  const reader = new Reader(message, schema.name);
  const fields = getFieldsByNumber(schema);
  let open: DescField | undefined;
  while (reader.next()) {
    const field = must(fields.get(reader.field), () => `${schema.name} has no field ${reader.field}`);
    const head = formatFieldHead(open, field);
    open = field;
    if (field.message !== undefined) {
      const nested = reader.bytes();
      const isShort = isShortMessage(nested);
      yield isShort ? head + formatJsonResponse(field.message, nested) : head;
      if (!isShort) yield* generateJsonFragments(field.message, nested);
    } else if (field.scalar === ScalarType.BYTES) {
      const bytes = reader.bytes();
      let text = `${head}"`;
      for (let at = 0; at < bytes.length; at += BASE64_PART_BYTES, text = "")
        yield text + base64Encode(bytes.subarray(at, at + BASE64_PART_BYTES));
      yield `${text}"`;
    } else if (field.scalar === ScalarType.STRING) yield head + stringify(decodeRawText(reader.bytes()));
    else {
      const alone = new Writer();
      alone.uint64(field.number, reader.uint64());
      const json = toJson(schema, decodeMessage(schema, alone.take()), { alwaysEmitImplicit: true });
      yield head + stringify((json as JsonObject)[field.jsonName]);
    }
  }
  if (open === undefined) yield "{}";
  else yield open.fieldKind === "list" ? "]}" : "}";
}

/** Returns the text between the previous value and the next value of `field`. */
function formatFieldHead(previous: DescField | undefined, field: DescField): string {
  if (field === previous) return ",";
  const name = `"${field.name}":${field.fieldKind === "list" ? "[" : ""}`;
  if (previous === undefined) return `{${name}`;
  return previous.fieldKind === "list" ? `],${name}` : `,${name}`;
}

/** Escapes strings like Go. A name that is not UTF-8 would otherwise have lone surrogates, which some parsers reject. */
function stringify(json: JsonValue = null): string {
  if (typeof json === "string") return toGoJsonString(json);
  if (json === null || typeof json !== "object") return String(json);
  if (Array.isArray(json)) return `[${json.map(stringify).join(",")}]`;
  const members = Object.entries(json).map(([name, value]) => `"${name}":${stringify(value)}`);
  return `{${members.join(",")}}`;
}

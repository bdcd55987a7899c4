/**
 * Converts messages to JSON like etcd's gateway. Fields use their proto names, default values are omitted, 64-bit
 * numbers are strings, and bytes are base64. Source: protobuf.dev/programming-guides/json; github.com/golang/protobuf
 * `jsonpb/encode.go`; grpc-gateway 1.16 `runtime/errors.go`, `runtime/handler.go`, `internal/errors.proto`.
 */

import { must } from "#lib/assert.ts";
import { toGoJsonString } from "#lib/go/json.ts";
import { http } from "#lib/node-http.ts";
import type { FieldDescriptor, MessageDescriptor } from "#wire/proto/descriptor.ts";
import { ENUMS, MESSAGES } from "#wire/proto/gen/descriptors.ts";
import type { RpcError } from "#wire/proto/rpc-error.ts";
import { Reader } from "#wire/proto/wire.ts";
import { grpcCodeToHttpStatus } from "./http-status.ts";

/** The response body of a failed unary call. */
export function formatErrorJson({ code, message }: RpcError): string {
  const text = toGoJsonString(message);
  return message === "" ? `{"code":${code}}` : `{"error":${text},"code":${code},"message":${text}}`;
}

/** The last chunk of a failed stream. It has no trailing newline. */
export function formatErrorChunk({ code, message }: RpcError): string {
  const status = grpcCodeToHttpStatus(code);
  const text = message === "" ? "" : `"message":${toGoJsonString(message)},`;
  return `{"error":{"grpc_code":${code},"http_code":${status},${text}"http_status":"${http.STATUS_CODES[status]}"}}`;
}

/** Returns the descriptor of a message that the generated code refers to, by its full name. */
export const getMessageDescriptor = (name = ""): MessageDescriptor =>
  must(MESSAGES[name], () => `no message ${name}`);

/** Converts a message to JSON. @param message A value of the generated type, with its nested messages decoded. */
export function formatMessageJson(message: object, { fields }: MessageDescriptor): string {
  let text = "";
  for (const field of fields) {
    const value: unknown = Reflect.get(message, field.property);
    if (!isSet(value, field)) continue;
    text += `${text === "" ? "" : ","}"${field.name}":${
      Array.isArray(value)
        ? `[${value.map((item: unknown) => formatValue(item, field)).join(",")}]`
        : formatValue(value, field)
    }`;
  }
  return `{${text}}`;
}

const SHORT_MESSAGE_BYTES = 8192;
/** A multiple of three, so that only the last part of a value has base64 padding. */
const BASE64_PART_BYTES = 3 * 16_384;

/** Whether a message, encoded or as JSON, is short enough to be converted in one step. */
export const isShortMessage = ({ length }: Uint8Array): boolean => length <= SHORT_MESSAGE_BYTES;

/**
 * Like `formatMessageJson`, but lazily, in short fragments and without decoding the whole message.
 * @param message Our own encoding of a response: its fields are in order, without defaults and without packed lists.
 */
export function* generateJsonFragments(
  message: Uint8Array,
  descriptor: MessageDescriptor,
): Generator<string, void, void> {
  const reader = new Reader(message, descriptor.name);
  let open: FieldDescriptor | undefined;
  for (let start = 0; reader.next(); start = reader.position) {
    const field = must(
      descriptor.fields.find(({ number }) => number === reader.field),
      () => `${descriptor.name} has no field ${reader.field}`,
    );
    const head = formatFieldHead(open, field);
    open = field;
    if (field.kind === "message") {
      const nested = reader.bytes();
      const type = getMessageDescriptor(field.type);
      const isShort = isShortMessage(nested);
      yield isShort ? head + formatMessageJson(type.decode(nested), type) : head;
      if (!isShort) yield* generateJsonFragments(nested, type);
    } else if (field.kind === "bytes") {
      const bytes = reader.bytes();
      let text = `${head}"`;
      for (let at = 0; at < bytes.length; at += BASE64_PART_BYTES, text = "")
        yield text + toBase64(bytes.subarray(at, at + BASE64_PART_BYTES));
      yield `${text}"`;
    } else {
      reader.skip();
      const value: unknown = Reflect.get(
        descriptor.decode(message.subarray(start, reader.position)),
        field.property,
      );
      yield head + formatValue(Array.isArray(value) ? value[0] : value, field);
    }
  }
  if (open === undefined) yield "{}";
  else yield open.isRepeated === true ? "]}" : "}";
}

/** Returns the text between the previous value and the next value of `field`. */
function formatFieldHead(previous: FieldDescriptor | undefined, field: FieldDescriptor): string {
  if (field === previous) return ",";
  const name = `"${field.name}":${field.isRepeated === true ? "[" : ""}`;
  if (previous === undefined) return `{${name}`;
  return previous.isRepeated === true ? `],${name}` : `,${name}`;
}

const toBase64 = ({ buffer, byteOffset, byteLength }: Uint8Array): string =>
  Buffer.from(buffer, byteOffset, byteLength).toString("base64");

function isSet(value: unknown, { oneof }: FieldDescriptor): boolean {
  if (value === undefined) return false;
  if (Array.isArray(value)) return value.length > 0;
  if (oneof !== undefined) return true;
  if (value instanceof Uint8Array) return value.length > 0;
  return value !== 0 && value !== 0n && value !== "" && value !== false;
}

function formatValue(value: unknown, { kind, type = "" }: FieldDescriptor): string {
  switch (kind) {
    case "message":
      return formatMessageJson(value as object, getMessageDescriptor(type));
    case "enum":
      return formatEnum(
        value as number,
        must(ENUMS[type], () => `no enum ${type}`),
      );
    case "bytes":
      return `"${toBase64(value as Uint8Array)}"`;
    case "int64":
    case "uint64":
      return `"${String(value)}"`;
    case "string":
      return toGoJsonString(value as string);
    default:
      return JSON.stringify(value);
  }
}

function formatEnum(value: number, numbers: Readonly<Record<string, number>>): string {
  const found = Object.entries(numbers).find(([, number]) => number === value);
  return found === undefined ? String(value) : `"${found[0]}"`;
}

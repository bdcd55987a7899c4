/**
 * Converts JSON requests to encoded messages, and accepts what etcd's gateway accepts. Source:
 * github.com/golang/protobuf `jsonpb/decode.go`.
 */

import {
  type DescField,
  type DescMessage,
  type DescOneof,
  fromJson,
  type JsonValue,
  ScalarType,
} from "@bufbuild/protobuf";
import { DEPTH_MAX, encodeMessage } from "#etcd-api/proto/codec.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { getErrorMessage } from "#lib/errors.ts";
import type { Steps } from "#lib/limits/steps.ts";
import { truncate } from "#lib/truncate.ts";
import { JsonSplitter } from "#node/api/http/json-splitter.ts";

/**
 * A request may contain one JSON value for this many bytes of the size limit, which makes 16,384 values by default.
 * Parsing cannot be interrupted, and takes about 40 ms for that many.
 */
const BYTES_PER_VALUE = 512;
const VALUES_MIN = 1024;

/** An error message may quote the request, so it is cut to this length. */
const REASON_LENGTH_MAX = 200;

/** `BigInt` would block the event loop on millions of digits. */
const QUOTED_INTEGER = /^\s*-?\d{1,20}\s*$/;
const NOT_BASE64 = /[^A-Za-z0-9+/=\r\n]|=[^=\r\n]|===/;

/** A splitter for requests of up to `jsonBytesMax` bytes. */
export function createRequestSplitter(jsonBytesMax: number): JsonSplitter {
  return new JsonSplitter(Math.max(VALUES_MIN, Math.floor(jsonBytesMax / BYTES_PER_VALUE)));
}

export const UNEXPECTED_END = new RpcError(Code.invalidArgument, "invalid JSON: unexpected end");

/**
 * Converts a request to an encoded message.
 * @param bytes One complete value that has passed a `JsonSplitter`, which bounds the length of each step.
 * @throws RpcError invalidArgument
 */
export function* encodeJsonRequest(
  schema: DescMessage,
  { buffer, byteOffset, byteLength }: Uint8Array,
  ignoresUnknownEnums = false,
): Steps<Uint8Array> {
  try {
    const json: JsonValue = JSON.parse(Buffer.from(buffer, byteOffset, byteLength).toString(), keepDigits);
    yield;
    const known = normalizeMessage(schema, json);
    yield;
    const message = fromJson(schema, known, {
      ignoreUnknownFields: ignoresUnknownEnums,
      recursionLimit: DEPTH_MAX,
    });
    yield;
    return encodeMessage(schema, message);
  } catch (cause) {
    // A reviver is called recursively, so a deeply nested value overflows the stack.
    const reason = cause instanceof RangeError ? "exceeded max depth" : getErrorMessage(cause);
    const message = `invalid JSON: ${truncate(reason, REASON_LENGTH_MAX).toWellFormed()}`;
    throw new RpcError(Code.invalidArgument, message, { cause });
  }
}

/** A reviver that turns an integer beyond 2^53, such as a lease ID, into a bigint, so that it is not rounded. */
function keepDigits(_name: string, value: unknown, context?: { readonly source?: string }): unknown {
  if (typeof value !== "number" || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
  const { source = "" } = context ?? {};
  // Any other form of such a number is invalid, but only in a known field.
  return QUOTED_INTEGER.test(source) ? BigInt(source) : Number.POSITIVE_INFINITY;
}

/**
 * Drops what etcd ignores and `fromJson` would reject: nulls, and all but the last spelling of a field or member of a
 * oneof. It also drops unknown fields, because `ignoreUnknownFields` would ignore a misspelt enum name too.
 */
function normalizeMessage(schema: DescMessage, json: JsonValue): JsonValue {
  if (typeof json !== "object" || Array.isArray(json)) return json;
  const kept = new Map<DescField | DescOneof, [string, JsonValue]>();
  for (const key of Object.keys(json ?? {})) {
    const field = schema.fields.find(({ name, jsonName }) => key === name || key === jsonName);
    const value = field && json?.[key];
    if (field === undefined || value === undefined || value === null) continue;
    const normalize = (item: JsonValue): JsonValue => normalizeValue(field, item);
    kept.set(field.oneof ?? field, [key, Array.isArray(value) ? value.map(normalize) : normalize(value)]);
  }
  return Object.fromEntries(kept.values());
}

function normalizeValue({ name, message, scalar }: DescField, value: JsonValue): JsonValue {
  if (message !== undefined) return normalizeMessage(message, value);
  const isWide = scalar === ScalarType.INT64 || scalar === ScalarType.UINT64;
  if (typeof value === "bigint") return isWide ? String(value) : Number(value);
  if (typeof value !== "string") return value;
  if (isWide && !QUOTED_INTEGER.test(value))
    throw new Error(`${name} must be a 64-bit decimal integer, not ${quoteStart(value)}`);
  // The library needs no padding, so it would take a key such as `foo`, which was never encoded, for another key.
  if (
    scalar === ScalarType.BYTES &&
    (NOT_BASE64.test(value) || (value.length % 4 !== 0 && !value.includes("\n")))
  )
    throw new Error(`${name} must be base64 with padding, not ${quoteStart(value)}`);
  // Go replaces lone surrogates. The codec would encode some of them as raw bytes.
  return value.toWellFormed();
}

const quoteStart = (text: string): string => JSON.stringify(truncate(text, 30));

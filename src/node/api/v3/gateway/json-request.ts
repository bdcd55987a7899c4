/**
 * Converts JSON requests to encoded messages, and accepts what etcd's gateway accepts. Source:
 * github.com/golang/protobuf `jsonpb/decode.go`, and for etcd 3.6 google.golang.org/protobuf `protojson/decode.go`.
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
import type { GatewayDialect } from "./gateway-dialect.ts";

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
const NOT_BASE64 = /[^A-Za-z0-9+/=\r\n]/;
const NOT_BASE64_URL = /[^\w=\r\n-]/;
const PADDING = /^=[\r\n]*(?:=[\r\n]*)?$/;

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
  dialect: GatewayDialect,
): Steps<Uint8Array> {
  try {
    const json: JsonValue = JSON.parse(Buffer.from(buffer, byteOffset, byteLength).toString(), keepDigits);
    yield;
    const known = normalizeMessage(schema, json, dialect);
    yield;
    const message = fromJson(schema, known, {
      ignoreUnknownFields: dialect.ignoresUnknownEnums,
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
function normalizeMessage(schema: DescMessage, json: JsonValue, dialect: GatewayDialect): JsonValue {
  if (typeof json !== "object" || Array.isArray(json)) return json;
  const kept = new Map<DescField | DescOneof, [string, JsonValue]>();
  for (const key of Object.keys(json ?? {})) {
    const field = schema.fields.find(({ name, jsonName }) => key === name || key === jsonName);
    const value = field && json?.[key];
    if (field === undefined || value === undefined || value === null) continue;
    const normalize = (item: JsonValue): JsonValue => normalizeValue(field, item, dialect);
    kept.set(field.oneof ?? field, [key, Array.isArray(value) ? value.map(normalize) : normalize(value)]);
  }
  return Object.fromEntries(kept.values());
}

function normalizeValue(
  { name, message, scalar }: DescField,
  value: JsonValue,
  dialect: GatewayDialect,
): JsonValue {
  if (message !== undefined) return normalizeMessage(message, value, dialect);
  const isWide = scalar === ScalarType.INT64 || scalar === ScalarType.UINT64;
  if (typeof value === "bigint") return isWide ? String(value) : Number(value);
  if (typeof value !== "string") return value;
  if (isWide && !QUOTED_INTEGER.test(value))
    throw new Error(`${name} must be a 64-bit decimal integer, not ${quoteStart(value)}`);
  if (scalar === ScalarType.BYTES && !isBase64(value, dialect))
    throw new Error(`${name} must be base64 with padding and without line breaks, not ${quoteStart(value)}`);
  // Go replaces lone surrogates. The codec would encode some of them as raw bytes.
  return value.toWellFormed();
}

/** The library decodes almost any text, so it would store garbage for a value that was never encoded. */
function isBase64(text: string, { detectsBase64Variant }: GatewayDialect): boolean {
  const isUrlSafe = detectsBase64Variant && /[-_]/.test(text);
  if ((isUrlSafe ? NOT_BASE64_URL : NOT_BASE64).test(text)) return false;
  const paddingAt = text.indexOf("=");
  if (paddingAt !== -1 && !PADDING.test(text.slice(paddingAt))) return false;
  // Go skips line breaks when it decodes, but counts them when it decides whether to expect padding.
  const length = text.length - countCharacter(text, "\n") - countCharacter(text, "\r");
  const isPadded = !detectsBase64Variant || text.length % 4 === 0;
  return isPadded ? length % 4 === 0 : length % 4 !== 1 && paddingAt === -1;
}

/** Splitting or replacing would block the event loop if a value has millions of line breaks. */
function countCharacter(text: string, character: string): number {
  let count = 0;
  for (let at = text.indexOf(character); at !== -1; at = text.indexOf(character, at + 1)) count += 1;
  return count;
}

const quoteStart = (text: string): string => JSON.stringify(truncate(text, 30));

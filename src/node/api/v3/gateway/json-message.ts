/**
 * Converts JSON to messages like etcd's gateway. Fields may use their proto or JSON name, numbers may be quoted, bytes
 * are base64, and enums are names or numbers. Unknown fields are ignored, and the last of duplicate fields wins. Type
 * errors have Go's wording. Source: github.com/golang/protobuf `jsonpb/decode.go`; Go `encoding/json/decode.go`,
 * `encoding/base64`.
 */

import { StepMeter, type Steps } from "#lib/limits/steps.ts";
import { truncate } from "#lib/truncate.ts";
import {
  JsonError,
  JsonSplitter,
  NUMBER_LENGTH_MAX,
  NUMBER_TOO_LONG,
  parseJson,
} from "#node/api/http/json-splitter.ts";
import type { FieldDescriptor, MessageDescriptor } from "#wire/proto/descriptor.ts";
import { ENUMS } from "#wire/proto/gen/descriptors.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";
import { getMessageDescriptor } from "./message-json.ts";

/** The limit on the nesting of messages. The binary decoder has the same limit (src/wire/proto/wire.ts). */
const DEPTH_MAX = 600;

/** How many characters of an unknown name are quoted in an error message. */
const QUOTED_LENGTH_MAX = 100;

/** A request may contain one JSON value for this many bytes of the size limit, which makes 65,536 values by default. */
const BYTES_PER_VALUE = 128;
const VALUES_MIN = 1024;

/** The fixed cost that a `StepMeter` is charged for each value, in addition to the length of its text. */
const VALUE_BYTES = 512;

/** A splitter for requests of up to `jsonBytesMax` bytes. */
export function createRequestSplitter(jsonBytesMax: number): JsonSplitter {
  return new JsonSplitter(Math.max(VALUES_MIN, Math.floor(jsonBytesMax / BYTES_PER_VALUE)));
}

export const UNEXPECTED_END = new RpcError(Code.invalidArgument, "invalid JSON: unexpected end");

export type Fields = Readonly<Record<string, unknown>>;

/**
 * Parses a message in steps.
 * @param bytes One complete value that has passed a `JsonSplitter`.
 * @returns The fields of the message, keyed by the property names of its generated type.
 * @throws RpcError invalidArgument
 */
export function parseJsonFields(
  bytes: Uint8Array,
  descriptor: MessageDescriptor,
  ignoresUnknownEnums = false,
): Steps<Fields> {
  const { buffer, byteOffset, byteLength } = bytes;
  return new JsonMessageReader(
    Buffer.from(buffer, byteOffset, byteLength).toString(),
    ignoresUnknownEnums,
  ).read(descriptor);
}

/** Reads JSON token by token. `JSON.parse` would round 64-bit numbers, and build objects for unknown fields. */
class JsonMessageReader {
  readonly #text: string;
  readonly #ignoresUnknownEnums: boolean;
  readonly #meter = new StepMeter();
  #at = 0;
  #meteredAt = 0;

  constructor(text: string, ignoresUnknownEnums: boolean) {
    this.#text = text;
    this.#ignoresUnknownEnums = ignoresUnknownEnums;
  }

  read(descriptor: MessageDescriptor): Steps<Fields> {
    this.#skipSpace();
    return this.#readMessage(descriptor, 0);
  }

  /** Charges the meter for one value and for the text read since the last call. Returns true if it is time to yield. */
  #endsStep(): boolean {
    const length = this.#at - this.#meteredAt;
    this.#meteredAt = this.#at;
    return this.#meter.shouldYield(VALUE_BYTES + length);
  }

  *#readMessage({ byName }: MessageDescriptor, depth: number): Steps<Fields> {
    if (depth === DEPTH_MAX) throw invalidArgumentError("exceeded max depth");
    if (this.#isNull) {
      yield* this.#skip();
      return {};
    }
    this.#enter("{", "map[string]json.RawMessage");
    /** The members of a oneof share one map key, so that the last member wins. */
    const fields = new Map<string, readonly [property: string, value: unknown]>();
    while (this.#next("}")) {
      if (this.#endsStep()) yield;
      const field = byName.get(decodeString(this.#readString()));
      this.#skipSpace();
      this.#at += 1;
      this.#skipSpace();
      if (field === undefined || this.#isNull || this.#isIgnoredEnum(field)) yield* this.#skip();
      else
        fields.set(field.oneof ?? field.property, [
          field.property,
          field.isRepeated === true
            ? yield* this.#readList(field, depth)
            : yield* this.#readValue(field, depth),
        ]);
    }
    return Object.fromEntries(fields.values());
  }

  *#readList(field: FieldDescriptor, depth: number): Steps<unknown[]> {
    this.#enter("[", "[]json.RawMessage");
    const list: unknown[] = [];
    while (this.#next("]")) {
      if (this.#endsStep()) yield;
      if (this.#isIgnoredEnum(field)) yield* this.#skip();
      else list.push(yield* this.#readValue(field, depth));
    }
    return list;
  }

  *#readValue(field: FieldDescriptor, depth: number): Steps<unknown> {
    if (field.kind !== "message") return parseScalar(this.#readScalar(), field);
    const descriptor = getMessageDescriptor(field.type);
    return descriptor.create(yield* this.#readMessage(descriptor, depth + 1));
  }

  /** Returns the source text of a scalar, or the opening bracket of an object or array. */
  #readScalar(): string {
    const first = this.#text.charAt(this.#at);
    if (first === '"') return this.#readString();
    if (first === "{" || first === "[") return first;
    WORD.lastIndex = this.#at;
    const [raw = ""] = WORD.exec(this.#text) ?? [];
    this.#at += raw.length;
    return validateJson(raw);
  }

  /** Skips a value of any depth without recursion. */
  *#skip(): Steps<void> {
    let depth = 0;
    do {
      if (this.#endsStep()) yield;
      this.#skipSpace();
      const first = this.#text.charAt(this.#at);
      if (first === "{" || first === "[") depth += 1;
      else if (first === "}" || first === "]") depth -= 1;
      if ("{}[],:".includes(first)) this.#at += 1;
      else this.#readScalar();
    } while (depth > 0);
  }

  #isIgnoredEnum({ kind, type = "" }: FieldDescriptor): boolean {
    const start = this.#at;
    if (!this.#ignoresUnknownEnums || kind !== "enum" || this.#text[start] !== '"') return false;
    const name = decodeString(this.#readString());
    this.#at = start;
    return !Object.hasOwn(ENUMS[type] ?? {}, name);
  }

  get #isNull(): boolean {
    return this.#text[this.#at] === "n";
  }

  /** Consumes an opening bracket. @param goType The Go type that etcd decodes into, for the error message. */
  #enter(start: string, goType: string): void {
    if (this.#text[this.#at] !== start) throw typeMismatchError(this.#readScalar(), goType);
    this.#at += 1;
  }

  /** Advances to the next member or element. @returns False at the closing bracket. */
  #next(end: string): boolean {
    this.#skipSpace();
    if (this.#text[this.#at] === ",") {
      this.#at += 1;
      this.#skipSpace();
    }
    if (this.#text[this.#at] !== end) return true;
    this.#at += 1;
    return false;
  }

  /** Returns the source text of a string, including its quotes. */
  #readString(): string {
    const start = this.#at;
    let end = start;
    let slashes: number;
    do {
      end = this.#text.indexOf('"', end + 1);
      slashes = 0;
      while (this.#text[end - 1 - slashes] === "\\") slashes += 1;
    } while (slashes % 2 === 1);
    this.#at = end + 1;
    const raw = this.#text.slice(start, this.#at);
    return raw.includes("\\") ? validateJson(raw) : raw;
  }

  #skipSpace(): void {
    if (this.#text.charCodeAt(this.#at) > 0x20) return;
    SPACE.lastIndex = this.#at;
    if (SPACE.test(this.#text)) this.#at = SPACE.lastIndex;
  }
}

const SPACE = /[ \t\r\n]+/y;
/** A number, `true`, `false` or `null`. */
const WORD = /[-+.\w]+/y;

/** Decodes the source text of a string. */
const decodeString = (raw: string): string =>
  raw.includes("\\") ? (JSON.parse(raw) as string).toWellFormed() : raw.slice(1, -1);

/** The Go type names that appear in error messages. */
const GO_TYPES = {
  bool: "bool",
  string: "string",
  bytes: "[]uint8",
  int32: "int32",
  uint32: "uint32",
  int64: "int64",
  uint64: "uint64",
  enum: "protoreflect.EnumNumber",
} as const;

/** The minimum and maximum of each integer type. */
const RANGES = {
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  enum: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
} as const;

/** Converts a JSON scalar to the field's type. @param raw The source text of the value. */
function parseScalar(raw: string, field: FieldDescriptor): unknown {
  const kind = field.kind === "message" ? "bytes" : field.kind;
  const isText = raw.startsWith('"');
  switch (kind) {
    case "bool":
      if (!/^[tfn]/.test(raw)) throw typeMismatchError(raw, GO_TYPES.bool);
      return raw === "true";
    case "string":
    case "bytes": {
      if (!isText && raw !== "null") throw typeMismatchError(raw, GO_TYPES[kind]);
      const text = isText ? decodeString(raw) : "";
      return kind === "string" ? text : decodeBase64Field(text);
    }
    case "enum":
      return isText ? parseEnumName(raw, field.type) : Number(parseInteger(raw, kind));
    case "int32":
    case "uint32":
      return Number(parseInteger(raw, kind));
    default: {
      const value = parseInteger(raw, kind);
      return field.isCount === true ? clampToSafeInteger(value) : value;
    }
  }
}

function parseEnumName(raw: string, type = ""): number {
  const numbers = ENUMS[type] ?? {};
  const name = raw.slice(1, -1);
  const number = Object.hasOwn(numbers, name) ? numbers[name] : undefined;
  if (number === undefined)
    throw invalidArgumentError(
      `unknown value ${JSON.stringify(truncate(raw, QUOTED_LENGTH_MAX))} for enum ${type}`,
    );
  return number;
}

/** Parses an integer and checks its range. The number may be in quotes. */
function parseInteger(raw: string, kind: keyof typeof RANGES): bigint {
  if (raw.length > NUMBER_LENGTH_MAX) throw invalidArgumentError(NUMBER_TOO_LONG);
  const json = raw.startsWith('"') ? validateJson(raw.slice(1, -1)).trim() : raw;
  if (json === "null") return 0n;
  if (!/^[-\d]/.test(json)) throw typeMismatchError(json, GO_TYPES[kind]);
  const [min, max] = RANGES[kind];
  const value = /^-?\d+$/.test(json) ? BigInt(json) : undefined;
  if (value === undefined || value < min || value > max)
    throw typeMismatchError(json, GO_TYPES[kind], ` ${json}`);
  return value;
}

/** Returns the text unchanged. @throws RpcError invalidArgument unless it is exactly one JSON value. */
function validateJson(text: string): string {
  try {
    parseJson(text);
  } catch (error) {
    if (error instanceof JsonError) throw invalidArgumentError(error.message);
    throw error;
  }
  return text;
}

function clampToSafeInteger(value: bigint): number {
  const { MAX_SAFE_INTEGER: max, MIN_SAFE_INTEGER: min } = Number;
  return Math.max(min, Math.min(max, Number(value)));
}

/** Decodes base64 like Go, which ignores line breaks. */
function decodeBase64Field(text: string): Uint8Array {
  const fault = findBase64Error(text);
  if (fault !== undefined) throw invalidArgumentError(`illegal base64 data at input byte ${fault}`);
  return new Uint8Array(Buffer.from(text, "base64"));
}

/** Returns the position at which Go rejects the text, or undefined for valid base64. */
function findBase64Error(text: string): number | undefined {
  const skipLineBreaks = (from: number): number => from + text.slice(from).search(/[^\r\n]|$/);
  const end = /^[A-Za-z0-9+/\r\n]*/.exec(text)?.[0].length ?? 0;
  const partial = (end - countLineBreaks(text.slice(0, end))) % 4;
  if (end === text.length) return partial === 0 ? undefined : end - partial;
  if (text[end] !== "=" || partial < 2) return end;
  let next = skipLineBreaks(end + 1);
  if (partial === 2) {
    if (next === text.length) return next;
    if (text[next] !== "=") return next - 1;
    next = skipLineBreaks(next + 1);
  }
  return next === text.length ? undefined : next;
}

function countLineBreaks(text: string): number {
  if (!text.includes("\n") && !text.includes("\r")) return 0;
  let count = 0;
  for (let at = 0; at < text.length; at += 1) if (text[at] === "\n" || text[at] === "\r") count += 1;
  return count;
}

/**
 * Builds Go's error for a value of the wrong type.
 * @param raw The source text of the value.
 * @param detail Text to append to the name of its JSON type.
 */
function typeMismatchError(raw: string, goType: string, detail = ""): RpcError {
  const jsonType =
    { "{": "object", "[": "array", '"': "string", t: "bool", f: "bool" }[raw.charAt(0)] ?? "number";
  return invalidArgumentError(`json: cannot unmarshal ${jsonType}${detail} into Go value of type ${goType}`);
}

const invalidArgumentError = (message: string): RpcError => new RpcError(Code.invalidArgument, message);

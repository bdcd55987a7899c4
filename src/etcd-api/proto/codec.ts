/**
 * Encodes and decodes the generated messages as etcd does. Pure.
 * docs/internals/libraries.md explains where `@bufbuild/protobuf` needs help with that.
 */
import {
  create,
  type DescField,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  ScalarType,
  toBinary,
} from "@bufbuild/protobuf";
import { configureTextEncoding } from "@bufbuild/protobuf/wire";
import { decodeRawText, encodeRawText } from "#lib/bytes/raw-text.ts";
import { RefusedError } from "#lib/errors.ts";
import { Reader } from "./wire.ts";

// Go's strings may hold any bytes, and etcd logs and stores them unchanged, for example in a user's name.
configureTextEncoding({
  encodeUtf8: (text) => encodeRawText(text) as Uint8Array<ArrayBuffer>,
  decodeUtf8: (bytes) => decodeRawText(bytes),
  checkUtf8: () => true,
});

/**
 * Messages that are nested more deeply are rejected, well before the stack overflows. This is twice the depth of the
 * deepest transaction that etcd accepts (128 operations of two messages each).
 */
export const DEPTH_MAX = 600;

/** Unknown fields are dropped, because each would become an object of its own. */
const READ_OPTIONS = { readUnknownFields: false, recursionLimit: DEPTH_MAX };

/** Encodes a message, or the fields that differ from their defaults. */
export function encodeMessage<S extends DescMessage>(schema: S, message: MessageInitShape<S>): Uint8Array {
  return toBinary(schema, create(schema, message));
}

/**
 * Decodes a message from any source. Its byte fields are views of `bytes`.
 * @param onField Called for each field at any depth, before anything is decoded. It may throw to limit their number.
 * @throws RefusedError malformed_message
 */
export function decodeMessage<S extends DescMessage>(
  schema: S,
  bytes: Uint8Array,
  onField?: () => void,
): MessageShape<S> {
  const reader = new Reader(bytes, schema.name);
  checkFields(schema, reader, 1, onField);
  try {
    return fromBinary(schema, bytes, READ_OPTIONS);
  } catch (error) {
    // The library is stricter in places. For example, it rejects a tag that is padded to more than five bytes.
    throw reader.createError(error instanceof Error ? error.message : String(error));
  }
}

/** Converts a revision, a count or a size. It clamps to the safe integers, so that the result can be encoded again. */
export function toNumber(value: bigint): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, Number(value)));
}

/** Converts a term, an index or a checksum, which must be exact. @throws RefusedError malformed_message */
export function toExactNumber(value: bigint): number {
  if (value <= Number.MAX_SAFE_INTEGER) return Number(value);
  throw new RefusedError("malformed_message", `malformed message: the number ${value} is beyond 2^53`);
}

/**
 * Rejects a field that has the wrong wire type, or that reaches beyond the end of its message. etcd does the same,
 * whereas the library would read on, and make up other fields.
 */
function checkFields(
  schema: DescMessage,
  reader: Reader,
  depth: number,
  onField: (() => void) | undefined,
): void {
  if (depth > DEPTH_MAX) throw reader.createError(`messages are nested ${DEPTH_MAX} deep`);
  const fields = getFieldsByNumber(schema);
  while (reader.next()) {
    onField?.();
    const field = fields.get(reader.field);
    if (field === undefined) reader.skip();
    else if (field.message !== undefined)
      checkFields(field.message, reader.message(field.message.name), depth + 1, onField);
    else if (field.scalar === ScalarType.BYTES || field.scalar === ScalarType.STRING) reader.skipBytes();
    else reader.skipNumbers(field.fieldKind === "list");
  }
}

const fieldsByNumber = new Map<DescMessage, ReadonlyMap<number, DescField>>();

/** Returns the fields of a message by their numbers. */
export function getFieldsByNumber(schema: DescMessage): ReadonlyMap<number, DescField> {
  const known = fieldsByNumber.get(schema);
  if (known !== undefined) return known;
  const fields = new Map(schema.fields.map((field) => [field.number, field]));
  fieldsByNumber.set(schema, fields);
  return fields;
}

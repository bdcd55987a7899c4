/**
 * What a message looks like, for who knows none by name: the JSON gateway. Tables are in `gen/descriptors.ts`. Pure.
 */

/** Kinds of fields that are no messages and no enums, as .proto files name them. */
export type ScalarKind = "bool" | "string" | "bytes" | "int32" | "uint32" | "int64" | "uint64";

export interface FieldDescriptor {
  /** As in the .proto file: `range_end`. */
  readonly name: string;
  /** As protoc makes it for JSON: `rangeEnd`. */
  readonly jsonName: string;
  /** In our type. */
  readonly property: string;
  readonly kind: ScalarKind | "message" | "enum";
  /** Full name of the message or enum; absent for others. */
  readonly type?: string;
  /** 64 bits that are a number in our type, and not a bigint. */
  readonly isCount?: boolean;
  readonly isRepeated?: boolean;
  /** Full name of the oneof that it is a member of. */
  readonly oneof?: string;
}

export interface MessageDescriptor {
  /** Full: `etcdserverpb.RangeRequest`. */
  readonly name: string;
  /** In the order of the .proto file. */
  readonly fields: readonly FieldDescriptor[];
  /** By `name`, and by `jsonName`. */
  readonly byName: ReadonlyMap<string, FieldDescriptor>;
  /** @throws RefusedError malformed_message */
  readonly decode: (bytes: Uint8Array) => object;
  /** @param fields By `property`; what is left out is not set. */
  readonly encode: (fields: Readonly<Record<string, unknown>>) => Uint8Array;
  /** The value of our type. */
  readonly create: (fields: Readonly<Record<string, unknown>>) => object;
}

/** Full names of messages. */
export interface MethodDescriptor {
  readonly request: string;
  readonly response: string;
}

/** A message by its codec. The table says that the fields are those of the type: both are made of one .proto file. */
export function message<T extends object>(
  name: string,
  decode: (bytes: Uint8Array) => T,
  encode: (value: T) => Uint8Array,
  create: (fields: Partial<T>) => T,
  fields: readonly FieldDescriptor[],
): MessageDescriptor {
  const byName = new Map(
    fields.flatMap((field) => [[field.name, field] as const, [field.jsonName, field] as const]),
  );
  const made = (given: Readonly<Record<string, unknown>>): T => create(given as Partial<T>);
  return { name, fields, byName, decode, encode: (given) => encode(made(given)), create: made };
}

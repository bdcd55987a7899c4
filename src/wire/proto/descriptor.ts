/** Describes messages for code that handles any of them, such as the JSON gateway. See `gen/descriptors.ts`. Pure. */

/** The scalar field types, by their names in .proto files. */
export type ScalarKind = "bool" | "string" | "bytes" | "int32" | "uint32" | "int64" | "uint64";

export interface FieldDescriptor {
  readonly number: number;
  /** The name in the .proto file: `range_end`. */
  readonly name: string;
  /** The name that protoc derives for JSON: `rangeEnd`. */
  readonly jsonName: string;
  /** The name in the generated TypeScript type. */
  readonly property: string;
  readonly kind: ScalarKind | "message" | "enum";
  /** Full name of the message or enum; absent for others. */
  readonly type?: string;
  /** True for a 64-bit field that is represented as a number instead of a bigint. */
  readonly isCount?: boolean;
  readonly isRepeated?: boolean;
  /** Full name of the oneof that contains the field. */
  readonly oneof?: string;
}

export interface MessageDescriptor {
  /** Full name, for example `etcdserverpb.RangeRequest`. */
  readonly name: string;
  /** The fields in the order of the .proto file. */
  readonly fields: readonly FieldDescriptor[];
  /** Each field under both its `name` and its `jsonName`. */
  readonly byName: ReadonlyMap<string, FieldDescriptor>;
  /** @throws RefusedError malformed_message */
  readonly decode: (bytes: Uint8Array) => object;
  /** @param fields Values keyed by `property`. Omitted fields get their defaults. */
  readonly encode: (fields: Readonly<Record<string, unknown>>) => Uint8Array;
  /** Builds a value of the generated type. */
  readonly create: (fields: Readonly<Record<string, unknown>>) => object;
}

/** Builds a descriptor. Its cast is safe because `fields` and the codecs are generated from the same .proto file. */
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
  const build = (values: Readonly<Record<string, unknown>>): T => create(values as Partial<T>);
  return { name, fields, byName, decode, encode: (values) => encode(build(values)), create: build };
}

/**
 * Encodes the messages of the serving path into shared buffers. Pure.
 *
 * `toBinary` allocates up to three buffers for each message, which halves the rate of puts and ranges
 * (docs/internals/libraries.md). This encoder gives the same bytes for the field types that those messages have.
 */
import { type DescField, type DescMessage, type MessageInitShape, ScalarType } from "@bufbuild/protobuf";
import { FeatureSet_FieldPresence } from "@bufbuild/protobuf/wkt";
import { encodeRawText } from "#lib/bytes/raw-text.ts";
import { Slab } from "./slab.ts";
import { Writer } from "./wire.ts";

type Fields = Readonly<Record<string, unknown>>;

/** The part of a field's descriptor that the encoder needs. All have one shape, which makes them quick to read. */
interface FieldPlan {
  readonly number: number;
  readonly name: string;
  readonly oneof: string | undefined;
  readonly isList: boolean;
  /** Whether even a default value is written. */
  readonly isExplicit: boolean;
  readonly scalar: ScalarType | undefined;
  readonly message: DescMessage | undefined;
}

const plans = new Map<DescMessage, readonly FieldPlan[]>();

/** Each result keeps its whole block alive, so the messages of one encoder should have similar lifetimes. */
export class PooledEncoder {
  readonly #writer = new Writer();
  readonly #slab = new Slab();

  /** Like `encodeMessage`, for a proto3 message without lists of numbers. It does not check the range of numbers. */
  encode<S extends DescMessage>(schema: S, message: MessageInitShape<S>): Uint8Array {
    this.#writeMessage(schema, message);
    return this.#slab.copy(this.#writer.view());
  }

  #writeMessage(schema: DescMessage, message: Fields): void {
    for (const field of plans.get(schema) ?? planFields(schema)) {
      const value = field.oneof === undefined ? message[field.name] : readOneof(message[field.oneof], field);
      if (value === undefined) continue;
      if (field.isList) for (const item of value as unknown[]) this.#writeValue(field, item);
      else if (field.isExplicit || !isDefault(value)) this.#writeValue(field, value);
    }
  }

  #writeValue({ number, scalar, message }: FieldPlan, value: unknown): void {
    const writer = this.#writer;
    if (message !== undefined) {
      const start = writer.begin(number);
      this.#writeMessage(message, value as Fields);
      writer.end(start);
    } else if (scalar === ScalarType.BYTES) writer.bytes(number, value as Uint8Array);
    else if (scalar === ScalarType.STRING) writer.bytes(number, encodeRawText(value as string));
    else if (scalar === ScalarType.BOOL) writer.bool(number, value as boolean);
    else writer.uint64(number, typeof value === "bigint" ? value : BigInt(value as number));
  }
}

function planFields(schema: DescMessage): readonly FieldPlan[] {
  const plan = schema.fields.toSorted((a, b) => a.number - b.number).map(planField);
  plans.set(schema, plan);
  return plan;
}

function planField({ number, localName, oneof, fieldKind, presence, scalar, message }: DescField): FieldPlan {
  return {
    number,
    name: localName,
    oneof: oneof?.localName,
    isList: fieldKind === "list",
    isExplicit: presence === FeatureSet_FieldPresence.EXPLICIT,
    scalar,
    message,
  };
}

function readOneof(oneof: unknown, { name }: FieldPlan): unknown {
  const chosen = oneof as { readonly case?: string; readonly value?: unknown } | undefined;
  return chosen?.case === name ? chosen.value : undefined;
}

function isDefault(value: unknown): boolean {
  return typeof value === "object" ? (value as Uint8Array).length === 0 : !value;
}

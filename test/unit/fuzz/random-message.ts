/** Well-formed protobuf messages with random fields. Values come from small sets, so that requests refer to each other. */
import { must } from "#lib/assert.ts";
import type { Random } from "#test/sim/random.ts";
import type { FieldDescriptor, MessageDescriptor } from "#wire/proto/descriptor.ts";
import { MESSAGES } from "#wire/proto/gen/descriptors.ts";

const DEPTH_MAX = 6;
const BYTES = ["", "\0", "a", "a", "a/b", "b", "b", "c", "\xff", "\xff\xff", "k".repeat(300)];
const TEXTS = ["", "root", "root", "u", "r", "__proto__", '\0"\\é😀', "3.4.0", "http://127.0.0.1:1"];
const EXTREMES = [-1n, 2n ** 31n, 9_000_000_000n, 2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)];

export function getDescriptor(name = ""): MessageDescriptor {
  return must(MESSAGES[name], () => `unknown message type ${name}`);
}

/** Returns random fields for `descriptor.encode`. */
export function drawFields(
  random: Random,
  descriptor: MessageDescriptor,
  depth = 0,
): Record<string, unknown> {
  const fields: Record<string, unknown> = {};
  const oneofs = Map.groupBy(descriptor.fields, ({ oneof, name }) => oneof ?? name);
  for (const choices of oneofs.values()) {
    const field = random.pick(choices);
    const isEssential = field.oneof !== undefined || field === descriptor.fields[0];
    if (!random.chance(isEssential ? 950 : 400) || (field.kind === "message" && depth === DEPTH_MAX))
      continue;
    const value = (): unknown => drawValue(random, field, depth);
    fields[field.property] =
      field.isRepeated === true ? Array.from({ length: random.below(4) }, value) : value();
  }
  return fields;
}

function drawValue(random: Random, field: FieldDescriptor, depth: number): unknown {
  switch (field.kind) {
    case "message": {
      const descriptor = getDescriptor(field.type);
      return descriptor.create(drawFields(random, descriptor, depth + 1));
    }
    case "bool":
      return random.chance(500);
    case "string":
      return random.pick(TEXTS);
    case "bytes":
      return Buffer.from(random.pick(BYTES), "latin1");
    case "enum":
    case "int32":
      return random.chance(900) ? random.below(4) : random.pick([-1, 4, 5, 2 ** 31 - 1]);
    case "uint32":
      return random.pick([0, 1, 2 ** 32 - 1]);
    default: {
      const signed = random.chance(800) ? BigInt(random.below(random.pick([4, 60]))) : random.pick(EXTREMES);
      const value = field.kind === "uint64" ? BigInt.asUintN(64, signed) : signed;
      if (field.isCount !== true) return value;
      return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, Number(value)));
    }
  }
}

/** Well-formed protobuf messages with random fields. Values come from small sets, so that requests refer to each other. */
import { type DescField, type DescMessage, type Message, ScalarType } from "@bufbuild/protobuf";
import { type ReflectMessage, reflect } from "@bufbuild/protobuf/reflect";
import type { Random } from "#test/sim/random.ts";

const DEPTH_MAX = 6;
const BYTES = ["", "\0", "a", "a", "a/b", "b", "b", "c", "\xff", "\xff\xff", "k".repeat(300)];
const TEXTS = ["", "root", "root", "u", "r", "__proto__", '\0"\\é😀', "3.4.0", "http://127.0.0.1:1"];
const EXTREMES = [-1n, 2n ** 31n, 9_000_000_000n, 2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)];

export function drawMessage(random: Random, schema: DescMessage): Message {
  return drawFields(random, schema, 0).message;
}

function drawFields(random: Random, schema: DescMessage, depth: number): ReflectMessage {
  const message = reflect(schema);
  for (const member of schema.members) {
    const field = random.pick(member.kind === "oneof" ? member.fields : [member]);
    const isEssential = field.oneof !== undefined || field === schema.fields[0];
    if (!random.chance(isEssential ? 950 : 400) || (field.message !== undefined && depth === DEPTH_MAX))
      continue;
    if (field.fieldKind === "list")
      for (let count = random.below(4); count > 0; count -= 1)
        message.get(field).add(drawValue(random, field, depth));
    else message.set(field, drawValue(random, field, depth));
  }
  return message;
}

function drawValue(
  random: Random,
  { message, scalar = ScalarType.INT32 }: DescField,
  depth: number,
): unknown {
  if (message !== undefined) return drawFields(random, message, depth + 1);
  if (scalar === ScalarType.BOOL) return random.chance(500);
  if (scalar === ScalarType.STRING) return random.pick(TEXTS);
  if (scalar === ScalarType.BYTES) return Buffer.from(random.pick(BYTES), "latin1");
  if (scalar === ScalarType.INT32)
    return random.chance(900) ? random.below(4) : random.pick([-1, 4, 5, 2 ** 31 - 1]);
  if (scalar === ScalarType.UINT32) return random.pick([0, 1, 2 ** 32 - 1]);
  const signed = random.chance(800) ? BigInt(random.below(random.pick([4, 60]))) : random.pick(EXTREMES);
  return scalar === ScalarType.UINT64 ? BigInt.asUintN(64, signed) : signed;
}

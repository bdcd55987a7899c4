/** The behaviour of encoding and decoding that compatibility with etcd, and safety against bad input, rely on. */

import { create, type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { FeatureSet_FieldPresence } from "@bufbuild/protobuf/wkt";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { DEPTH_MAX, decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { RangeResultSchema, WatchResultSchema } from "#etcd-api/proto/gen/results_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { Writer } from "#etcd-api/proto/wire.ts";
import { RefusedError } from "#lib/errors.ts";
import { generated, parsed } from "./support/proto-files.ts";

const SCHEMAS = generated.flatMap(({ messages }) => messages);

const toHex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const hex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replaceAll(" ", ""), "hex"));

/** A value in the form of our library, and in that of protobufjs. */
interface Pair<T = unknown> {
  readonly ours: T;
  readonly theirs: T;
}

const same = (values: fc.Arbitrary<unknown>): fc.Arbitrary<Pair> =>
  values.map((value) => ({ ours: value, theirs: value }));

const wide = (min: bigint): fc.Arbitrary<Pair> =>
  fc.bigInt({ min, max: min + 2n ** 64n - 1n }).map((value) => ({
    ours: value,
    theirs: { low: Number(BigInt.asIntN(32, value)), high: Number(BigInt.asIntN(32, value >> 32n)) },
  }));

const SCALARS: Partial<Record<ScalarType, fc.Arbitrary<Pair>>> = {
  [ScalarType.BOOL]: same(fc.boolean()),
  [ScalarType.STRING]: same(fc.string({ unit: "grapheme", maxLength: 200 })),
  [ScalarType.BYTES]: same(fc.uint8Array({ maxLength: 300 })),
  [ScalarType.INT32]: same(fc.integer()),
  [ScalarType.UINT32]: same(fc.integer({ min: 0, max: 0xffff_ffff })),
  [ScalarType.INT64]: wide(-(2n ** 63n)),
  [ScalarType.UINT64]: wide(0n),
};

function anyValue(field: DescField, depth: number): fc.Arbitrary<Pair> {
  if (field.message !== undefined) return anyMessage(field.message, depth + 1);
  const values = field.scalar === undefined ? same(fc.integer({ min: -5, max: 9 })) : SCALARS[field.scalar];
  if (values === undefined) throw new Error(`no values for ${field.toString()}`);
  return values;
}

const isZero = (value: unknown): boolean => !value || (value instanceof Uint8Array && value.length === 0);

/** Generates a message with any subset of its fields. At most one member of a oneof is set. */
function anyMessage(schema: DescMessage, depth = 0): fc.Arbitrary<Pair<Record<string, unknown>>> {
  const fields = schema.fields.map((field) => {
    if (field.message !== undefined && depth >= 3) return fc.constant(null);
    const one = anyValue(field, depth);
    if (field.fieldKind !== "list") return fc.option(one);
    return fc
      .array(one, { maxLength: 3 })
      .map((list) => ({ ours: list.map(({ ours }) => ours), theirs: list.map(({ theirs }) => theirs) }));
  });
  return fc.tuple(fc.nat(), fc.tuple(...fields)).map(([choice, values]) => {
    const ours: Record<string, unknown> = {};
    const theirs: Record<string, unknown> = {};
    for (const [at, field] of schema.fields.entries()) {
      const { oneof, localName, name } = field;
      const value = values[at];
      if (!value || (oneof && oneof.fields[choice % oneof.fields.length] !== field)) continue;
      ours[oneof?.localName ?? localName] = oneof ? { case: localName, value: value.ours } : value.ours;
      // Like etcd, leave out a zero unless it differs from an absent field.
      if (field.presence === FeatureSet_FieldPresence.EXPLICIT || !isZero(value.ours))
        theirs[name] = value.theirs;
    }
    return { ours, theirs };
  });
}

test.each(SCHEMAS)("$typeName encodes as protobufjs does, and decodes back", async (schema) => {
  const type = parsed.lookupType(schema.typeName);
  await fc.assert(
    fc.property(anyMessage(schema), ({ ours, theirs }) => {
      const bytes = encodeMessage(schema, ours);
      expect(toHex(bytes)).toBe(toHex(type.encode(theirs).finish()));
      expect(decodeMessage(schema, bytes)).toEqual(create(schema, ours));
    }),
    { numRuns: 30 },
  );
});

test("a result with stored KeyValues has the bytes of etcd's response", () => {
  const kv = { key: hex("61"), value: new Uint8Array(300), version: 1n };
  const stored = encodeMessage(KeyValueSchema, kv);
  const rest = { header: { revision: 7n }, more: true, count: 3n };
  expect(encodeMessage(RangeResultSchema, { ...rest, kvs: [stored, stored] })).toEqual(
    encodeMessage(rpc.RangeResponseSchema, { ...rest, kvs: [kv, kv] }),
  );
  expect(encodeMessage(WatchResultSchema, { events: [{ type: 1, kv: stored, prevKv: stored }] })).toEqual(
    encodeMessage(rpc.WatchResponseSchema, { events: [{ type: 1, kv, prevKv: kv }] }),
  );
});

test("a string keeps its bytes through decoding and encoding, even if they are not valid UTF-8", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ minLength: 1, maxLength: 100 }), (name) => {
      const bytes = Uint8Array.of(0x0a, name.length, ...name);
      const request = decodeMessage(rpc.AuthUserGetRequestSchema, bytes);
      expect(encodeMessage(rpc.AuthUserGetRequestSchema, request)).toEqual(bytes);
    }),
    { examples: [[hex("ff")], [hex("e282")], [hex("eda080")], [hex("efbbbf 61")], [hex("efbfbd ff")]] },
  );
});

test("toNumber clamps to the safe integers", () => {
  const { MAX_SAFE_INTEGER: max, MIN_SAFE_INTEGER: min } = Number;
  expect([2n ** 64n - 1n, 2n ** 53n, -(2n ** 63n), -1n].map(toNumber)).toEqual([max, max, min, -1]);
});

describe("decodeMessage", () => {
  test("takes the last of a repeated scalar or oneof member, and merges a repeated message", () => {
    const put = decodeMessage(rpc.PutRequestSchema, hex("0a0161 0a0162 1805 1807"));
    expect(put).toMatchObject({ key: hex("62"), lease: 7n });
    const { targetUnion } = decodeMessage(rpc.CompareSchema, hex("2005 2806"));
    expect(targetUnion).toEqual({ case: "createRevision", value: 6n });
    const { header } = decodeMessage(rpc.PutResponseSchema, hex("0a02 0801 0a02 1802"));
    expect(header).toMatchObject({ clusterId: 1n, revision: 2n });
  });

  test("drops unknown fields, and keeps unknown enum values", () => {
    const bytes = hex("0a0161 f80101 fa0103616263 fd0101020304 f9010102030405060708");
    expect(decodeMessage(rpc.PutRequestSchema, bytes)).toEqual(
      create(rpc.PutRequestSchema, { key: hex("61") }),
    );
    expect(decodeMessage(rpc.RangeRequestSchema, hex("2863")).sortOrder).toBe(99);
  });

  test.each(["2a03010001", "2801 2800 2801", "2801 2a020001"])(
    "reads the packed or unpacked list %s",
    (text) => {
      expect(decodeMessage(rpc.WatchCreateRequestSchema, hex(text)).filters).toEqual([1, 0, 1]);
    },
  );

  test.each<[string, DescMessage, string, string]>([
    ["a number in place of bytes", rpc.PutRequestSchema, "0801 61", "field 1 is not bytes"],
    ["a number in place of a message", rpc.RequestOpSchema, "1000", "field 2 is not bytes"],
    ["bytes in place of a number", rpc.PutRequestSchema, "1a02 2001", "field 3 is not a number"],
    ["a fixed number in place of a varint", rpc.PutRequestSchema, "1d 01200120", "field 3 is not a number"],
    ["a wrong wire type in a nested message", rpc.RequestOpSchema, "1202 0800", "field 1 is not bytes"],
    ["bytes that overrun their nested message", rpc.RequestOpSchema, "1202 0a02 2800", "ends within a field"],
    [
      "a number that overruns its nested message",
      rpc.RequestOpSchema,
      "1202 1880 01",
      "ends within a number",
    ],
    [
      "a number that overruns its packed list",
      rpc.WatchCreateRequestSchema,
      "2a0180 01",
      "ends within a number",
    ],
  ])("rejects %s", (_what, schema, text, reason) => {
    expect(() => decodeMessage(schema, hex(text))).toThrow(RefusedError);
    expect(() => decodeMessage(schema, hex(text))).toThrow(reason);
  });

  /** Encodes transactions and operations that contain each other, `depth` messages in all. */
  function nest(depth: number): Uint8Array {
    const writer = new Writer();
    let bytes: Uint8Array = new Uint8Array(0);
    for (let level = depth - 1; level > 0; level -= 1) {
      writer.bytes(level % 2 === 1 ? 2 : 4, bytes);
      bytes = writer.finish();
    }
    return bytes;
  }

  test("accepts messages up to the maximum depth, and rejects deeper ones", () => {
    const deepest = decodeMessage(rpc.TxnRequestSchema, nest(DEPTH_MAX));
    expect(encodeMessage(rpc.TxnRequestSchema, deepest)).toEqual(nest(DEPTH_MAX));
    for (const depth of [DEPTH_MAX + 1, 4000])
      expect(() => decodeMessage(rpc.TxnRequestSchema, nest(depth))).toThrow("messages are nested 600 deep");
  });
});

describe("decodeMessage throws nothing but malformed_message", () => {
  function findOtherError(schema: DescMessage, bytes: Uint8Array): unknown {
    try {
      decodeMessage(schema, bytes);
      return undefined;
    } catch (error) {
      return error instanceof RefusedError && error.code === "malformed_message" ? undefined : error;
    }
  }
  const anySchema = fc.constantFrom(...SCHEMAS.filter(({ fields }) => fields.length > 0));

  test("for arbitrary bytes", async () => {
    await fc.assert(
      fc.property(anySchema, fc.uint8Array({ maxLength: 60 }), (schema, bytes) => {
        expect(findOtherError(schema, bytes)).toBeUndefined();
      }),
      { numRuns: 5000 },
    );
  });

  test("for valid messages that are truncated, damaged, or have a number padded to many bytes", async () => {
    const valid = anySchema.chain((schema) =>
      anyMessage(schema).map(({ ours }) => ({ schema, bytes: encodeMessage(schema, ours) })),
    );
    await fc.assert(
      fc.property(valid, fc.nat(), fc.nat(255), fc.nat(9), ({ schema, bytes }, position, byte, padding) => {
        fc.pre(bytes.length > 0);
        const at = position % bytes.length;
        expect(findOtherError(schema, bytes.subarray(0, at))).toBeUndefined();
        expect(findOtherError(schema, bytes.with(at, byte))).toBeUndefined();
        const padded = [(bytes[at] ?? 0) | 0x80, ...Array.from({ length: padding }, () => 0x80), byte % 4];
        expect(
          findOtherError(
            schema,
            Uint8Array.of(...bytes.subarray(0, at), ...padded, ...bytes.subarray(at + 1)),
          ),
        ).toBeUndefined();
      }),
      { numRuns: 1000 },
    );
  });

  test.each([
    ["a padded tag", "9880808080808000 01"],
    ["a padded length", "0a 8180808080808000 61"],
    ["a padded length of an unknown field", "7a 8180808080808000 61"],
    ["a number with bits beyond the 64th", "18 ffffffffffffffffff7f"],
    ["a tag with bits beyond the 64th", "98808080808080808002 01"],
  ])("for %s", (_what, text) => {
    expect(findOtherError(rpc.PutRequestSchema, hex(text))).toBeUndefined();
  });
});

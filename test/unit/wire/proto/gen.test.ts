/** Compares the generated codecs with protobufjs, an independent implementation, on the same .proto files. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import protobuf from "protobufjs";
import { expect, test } from "vitest";
import { RefusedError } from "#lib/errors.ts";
import { PROTO_FILES, toCamelCase } from "#scripts/proto/files.ts";
import { decodeEvent, encodeKeyValue, type KeyValue, newEvent, newKeyValue } from "#wire/proto/gen/kv.ts";
import {
  decodeCompare,
  decodePutRequest,
  decodePutResponse,
  decodeRangeRequest,
  decodeRequestOp,
  decodeStatusResponse,
  decodeTxnRequest,
  decodeTxnResponse,
  decodeWatchCreateRequest,
  encodeRangeResponse,
  encodeTxnRequest,
  encodeWatchResponse,
  newCompare,
  newPutRequest,
  newRangeRequest,
  newRangeResponse,
  newRequestOp,
  newResponseHeader,
  newTxnRequest,
  newWatchResponse,
  type TxnRequest,
} from "#wire/proto/gen/rpc.ts";
import { type Encoded, Writer } from "#wire/proto/wire.ts";

const PROTO = join(import.meta.dirname, "../../../../src/wire/proto");

const root = new protobuf.Root();
root.resolvePath = (_origin, target) => join(PROTO, target);
root.loadSync(
  PROTO_FILES.map((file) => `${file}.proto`),
  { keepCase: true },
);
root.resolveAll();

type Message = Readonly<Record<string, unknown>>;
interface Codec {
  readonly type: protobuf.Type;
  readonly decode: (bytes: Uint8Array) => Message;
  readonly encode: (message: Message) => Uint8Array;
  readonly create: (fields: Message) => Message;
}

/** Every message of every generated file. */
async function loadCodecs(): Promise<Codec[]> {
  const all: Codec[] = [];
  const packages: Record<string, string> = {
    auth: "authpb",
    election: "v3electionpb",
    health: "grpc.health.v1",
    kv: "mvccpb",
    lease: "leasepb",
    lock: "v3lockpb",
    membership: "membershippb",
    "raft-internal": "etcdserverpb",
    rpc: "etcdserverpb",
  };
  for (const [file, space] of Object.entries(packages)) {
    const module = (await import(`../../../../src/wire/proto/gen/${file}.ts`)) as Record<
      string,
      (value: unknown) => unknown
    >;
    for (const key of Object.keys(module).filter((name) => name.startsWith("decode"))) {
      const name = key.slice("decode".length);
      all.push({
        type: root.lookupType(`${space}.${name}`),
        decode: module[key] as Codec["decode"],
        encode: module[`encode${name}`] as Codec["encode"],
        create: module[`new${name}`] as Codec["create"],
      });
    }
  }
  return all;
}
const all = await loadCodecs();

/** Generates random 64-bit numbers, including both ends of the range. */
const wide = (signed: boolean): fc.Arbitrary<bigint> =>
  signed
    ? fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
    : fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });

/** Converts a bigint to protobufjs's representation of 64 bits. */
const toLong = (value: bigint, unsigned: boolean): unknown => ({
  low: Number(BigInt.asIntN(32, value)),
  high: Number(BigInt.asIntN(32, value >> 32n)),
  unsigned,
});

/** Generates a value for a field, in our representation and in protobufjs's. */
function scalar(field: protobuf.Field): fc.Arbitrary<{ ours: unknown; theirs: unknown }> {
  const same = <T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<{ ours: unknown; theirs: unknown }> =>
    arbitrary.map((value) => ({ ours: value, theirs: value }));
  if (field.resolvedType instanceof protobuf.Enum) return same(fc.integer({ min: -5, max: 9 }));
  const isNumber = (field.options as { jstype?: string } | undefined)?.jstype === "JS_NUMBER";
  switch (field.type) {
    case "bool":
      return same(fc.boolean());
    case "string":
      return same(fc.string({ unit: "grapheme", maxLength: 200 }));
    case "bytes":
      return same(fc.uint8Array({ maxLength: 300 }));
    case "int32":
      return same(fc.integer());
    case "uint32":
      return same(fc.integer({ min: 0, max: 0xffff_ffff }));
    case "int64":
    case "uint64": {
      const unsigned = field.type === "uint64";
      if (isNumber)
        return (unsigned ? fc.maxSafeNat() : fc.maxSafeInteger()).map((value) => ({
          ours: value,
          theirs: toLong(BigInt(value), unsigned),
        }));
      return wide(!unsigned).map((value) => ({ ours: value, theirs: toLong(value, unsigned) }));
    }
    default:
      throw new Error(`no values for ${field.fullName}`);
  }
}

/** Generates a message with any subset of its fields, in both representations. At most one member of a oneof is set. */
function messages(type: protobuf.Type, depth = 0): fc.Arbitrary<{ ours: Message; theirs: Message }> {
  const codec = all.find((candidate) => candidate.type === type);
  if (codec === undefined) throw new Error(`no codec for ${type.fullName}`);
  const fields = type.fieldsArray.map((field) => {
    field.resolve();
    const inner = field.resolvedType;
    if (inner instanceof protobuf.Type && depth >= 3) return fc.constant(undefined);
    const one = inner instanceof protobuf.Type ? messages(inner, depth + 1) : scalar(field);
    return fc.option(
      field.repeated
        ? fc
            .array(one, { maxLength: 3 })
            .map((list) => ({ ours: list.map(({ ours }) => ours), theirs: list.map(({ theirs }) => theirs) }))
        : one,
      { nil: undefined },
    );
  });
  return fc.tuple(fc.nat(), fc.tuple(...fields)).map(([choice, values]) => {
    const ours: Record<string, unknown> = {};
    const theirs: Record<string, unknown> = {};
    for (const [at, field] of type.fieldsArray.entries()) {
      const rivals = field.partOf?.fieldsArray;
      if (rivals !== undefined && rivals[choice % rivals.length] !== field) continue;
      const value = values[at];
      if (value === undefined) continue;
      ours[toCamelCase(field.name)] = value.ours;
      // In proto3, zero and empty values are omitted, except in a oneof.
      const isZero = (item: unknown): boolean =>
        item === 0 ||
        item === false ||
        item === "" ||
        (item instanceof Uint8Array && item.length === 0) ||
        item === 0n;
      if (field.partOf !== null || field.repeated || !isZero(value.ours)) theirs[field.name] = value.theirs;
    }
    return { ours: codec.create(ours), theirs };
  });
}

test("there is a codec for every message", () => {
  const files = readdirSync(join(PROTO, "gen")).filter((file) => !/^(descriptors|methods)\./.test(file));
  expect(files).toHaveLength(PROTO_FILES.length);
  expect(all.length).toBeGreaterThan(120);
});

test.each(all.map((codec) => [codec.type.fullName, codec] as const))(
  "%s encodes as protobufjs does, and decodes back",
  (_name, { type, encode, decode }) => {
    fc.assert(
      fc.property(messages(type), ({ ours, theirs }) => {
        const bytes = encode(ours);
        expect(Buffer.from(bytes).toString("hex")).toBe(
          Buffer.from(type.encode(theirs).finish()).toString("hex"),
        );
        expect(decode(bytes)).toEqual(ours);
      }),
      { numRuns: 60 },
    );
  },
);

const hex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replaceAll(" ", ""), "hex"));

test("for a protobuf field that appears twice, the last scalar wins and messages are merged", () => {
  expect(decodePutRequest(hex("0a0161 0a0162 1805 1807"))).toMatchObject({ key: hex("62"), lease: 7n });
  const response = decodePutResponse(hex("0a02 0801 0a02 1802"));
  expect(response.header).toEqual(newResponseHeader({ clusterId: 1n, revision: 2 }));
  const event = decodeEvent(hex("1203 0a0161 1202 1003"));
  expect(event.kv).toEqual(newKeyValue({ key: hex("61"), createRevision: 3 }));
  expect(decodeTxnResponse(hex("1a00 1a00")).responses).toHaveLength(2);
});

test("the last member of a protobuf oneof wins, without merging", () => {
  expect(decodeCompare(hex("2005 2806"))).toEqual(newCompare({ createRevision: 6 }));
  expect(decodeCompare(hex("2000"))).toEqual(newCompare({ version: 0 }));
  expect(decodeRequestOp(hex("0a03 0a0161 1203 0a0162"))).toEqual(
    newRequestOp({ requestPut: newPutRequest({ key: hex("62") }) }),
  );
  expect(decodeRequestOp(hex("0a03 0a0161 0a02 1801"))).toEqual(
    newRequestOp({ requestRange: newRangeRequest({ limit: 1 }) }),
  );
});

test("unknown fields and oneof members are skipped, and unknown enum values are kept", () => {
  expect(decodePutRequest(hex("0a0161 f80101 fa0103616263 fd0101020304 f9010102030405060708"))).toEqual(
    newPutRequest({ key: hex("61") }),
  );
  expect(decodeRequestOp(hex("2a00"))).toEqual(newRequestOp());
  expect(decodeRangeRequest(hex("2863")).sortOrder).toBe(99);
});

test("packed and unpacked repeated numbers decode to the same list", () => {
  const filters = [1, 0, 1];
  expect(decodeWatchCreateRequest(hex("2a03010001")).filters).toEqual(filters);
  expect(decodeWatchCreateRequest(hex("2801 2800 2801")).filters).toEqual(filters);
  expect(decodeWatchCreateRequest(hex("2801 2a020001")).filters).toEqual(filters);
  expect(() => decodeWatchCreateRequest(hex("2a0180 01"))).toThrow("field 5 ends within a number");
});

test("a 64-bit count is clamped to the safe integer range", () => {
  expect(decodeRangeRequest(hex("20 ffffffffffffffff7f")).revision).toBe(Number.MAX_SAFE_INTEGER);
  expect(decodeRangeRequest(hex("20 80808080808080808001")).revision).toBe(Number.MIN_SAFE_INTEGER);
  expect(decodeRangeRequest(hex("20 ffffffffffffffffff01")).revision).toBe(-1);
  expect(decodeStatusResponse(hex("28 ffffffffffffffffff01")).raftIndex).toBe(Number.MAX_SAFE_INTEGER);
});

test("a pre-encoded KeyValue yields the same bytes as a decoded one", () => {
  const kv = newKeyValue({ key: hex("61"), value: new Uint8Array(300), version: 1 });
  const given = { encoded: encodeKeyValue(kv) };
  const both = (value: KeyValue | Encoded): Uint8Array =>
    encodeWatchResponse(newWatchResponse({ events: [newEvent({ kv: value, prevKv: value })] }));
  expect(Buffer.from(both(given))).toEqual(Buffer.from(both(kv)));
  const list = (value: KeyValue | Encoded): Uint8Array =>
    encodeRangeResponse(newRangeResponse({ kvs: [value, value] }));
  expect(Buffer.from(list(given))).toEqual(Buffer.from(list(kv)));
});

test("a large range response is the same with encoded and with decoded items", () => {
  const kv = newKeyValue({ key: hex("61"), value: new Uint8Array(500_000).fill(7) });
  const header = newResponseHeader({
    clusterId: 2n ** 64n - 1n,
    memberId: 2n ** 64n - 1n,
    revision: 2 ** 50,
  });
  const list = (value: KeyValue | Encoded): Uint8Array =>
    encodeRangeResponse(newRangeResponse({ header, kvs: [value, value, value], more: true, count: 2 ** 50 }));
  const encoded = list({ encoded: encodeKeyValue(kv) });
  expect(Buffer.compare(encoded, list(kv))).toBe(0);
  // Nothing of the large message leaks into the next one.
  expect(encodeRangeResponse(newRangeResponse({ count: 1 }))).toEqual(hex("2001"));
});

/** Builds transactions that are nested to this depth. */
function nested(depth: number): TxnRequest {
  let txn = newTxnRequest();
  for (let at = 1; at < depth; at += 1) txn = newTxnRequest({ success: [newRequestOp({ requestTxn: txn })] });
  return txn;
}

test("nested transactions decode to a depth of 300, and deeper ones are rejected", () => {
  expect(decodeTxnRequest(encodeTxnRequest(nested(300)))).toEqual(nested(300));
  expect(() => decodeTxnRequest(encodeTxnRequest(nested(302)))).toThrow(RefusedError);
  let bytes: Uint8Array = new Uint8Array(0);
  for (let at = 0; at < 2000; at += 1) {
    const writer = new Writer(bytes.length + 20);
    const op = writer.begin(2);
    writer.bytes(4, bytes);
    writer.end(op);
    bytes = writer.finish();
  }
  expect(() => decodeTxnRequest(bytes)).toThrow("messages are nested 600 deep");
});

test("the generated decoders either decode arbitrary bytes or throw RefusedError", () => {
  const read = (decode: Codec["decode"], bytes: Uint8Array): unknown => {
    try {
      return decode(bytes);
    } catch (error) {
      return error instanceof RefusedError ? error : new Error("not refused", { cause: error });
    }
  };
  const failed = { message: "not refused" };
  fc.assert(
    fc.property(fc.constantFrom(...all), fc.uint8Array({ maxLength: 60 }), ({ decode }, bytes) => {
      expect(read(decode, bytes)).not.toMatchObject(failed);
    }),
    { numRuns: 5000 },
  );
  // The same holds for valid messages that are truncated or damaged.
  const some = all.filter(({ type }) => type.fieldsArray.length > 0);
  const valid = fc.constantFrom(...some).chain(({ decode, encode, type }) =>
    fc.tuple(
      fc.constant(decode),
      messages(type)
        .map(({ ours }) => encode(ours))
        .filter((bytes) => bytes.length > 0),
    ),
  );
  fc.assert(
    fc.property(valid, fc.nat(), fc.nat({ max: 255 }), ([decode, bytes], at, byte) => {
      const changed = bytes.slice();
      changed[at % bytes.length] = byte;
      expect(read(decode, changed)).not.toMatchObject(failed);
      expect(read(decode, bytes.subarray(0, at % bytes.length))).not.toMatchObject(failed);
    }),
    { numRuns: 1000 },
  );
});

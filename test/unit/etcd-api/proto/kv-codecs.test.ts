/** The hand-written codecs of the serving path, compared with the library. */
import { create, type DescMessage, type MessageShape } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { DEPTH_MAX, decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { Event_EventType, KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { InternalRaftRequestSchema, RequestHeaderSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import {
  PutResultSchema,
  RangeResultSchema,
  TxnResultSchema,
  WatchResultSchema,
} from "#etcd-api/proto/gen/results_pb.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import {
  decodeKeyFields,
  decodeKeyValue,
  decodeKvEntry,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
} from "#etcd-api/proto/kv/kv-decoders.ts";
import {
  encodeEntry,
  encodeEventField,
  encodeKeyFields,
  encodeKeyValue,
  encodePutResult,
  encodeRangeResult,
  encodeRangeValues,
  encodeSnapshotPart,
  encodeTxnResult,
} from "#etcd-api/proto/kv/kv-encoders.ts";
import { Writer } from "#etcd-api/proto/wire.ts";
import { hasCode } from "#lib/errors.ts";
import { Random } from "#test/sim/random.ts";
import { drawMessage } from "#test/unit/fuzz/random-message.ts";

const RUNS = 300;

const toHex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

function draw<S extends DescMessage>(random: Random, schema: S): MessageShape<S> {
  return drawMessage(random, schema) as MessageShape<S>;
}

const encodeToHex = <S extends DescMessage>(schema: S, message: MessageShape<S>): string =>
  toHex(encodeMessage(schema, message));

test("values and responses get the library's bytes", () => {
  const random = new Random(1);
  for (let run = 0; run < RUNS; run++) {
    const kv = draw(random, KeyValueSchema);
    expect(toHex(encodeKeyValue(kv))).toBe(encodeToHex(KeyValueSchema, kv));
    const header = draw(random, rpc.ResponseHeaderSchema);
    const range = draw(random, RangeResultSchema);
    expect(toHex(encodeRangeResult(range, header))).toBe(
      encodeToHex(RangeResultSchema, { ...range, header }),
    );
    const put = draw(random, PutResultSchema);
    expect(toHex(encodePutResult(put, header))).toBe(encodeToHex(PutResultSchema, { ...put, header }));
    const txn = draw(random, TxnResultSchema);
    expect(toHex(encodeTxnResult(txn, header))).toBe(encodeToHex(TxnResultSchema, { ...txn, header }));
  }
});

test("the parts of long responses get the library's bytes", () => {
  const random = new Random(5);
  for (let run = 0; run < RUNS; run++) {
    const { kvs } = draw(random, RangeResultSchema);
    expect(toHex(encodeRangeValues(kvs))).toBe(toHex(encodeMessage(RangeResultSchema, { kvs })));
    const type = random.pick([Event_EventType.PUT, Event_EventType.DELETE]);
    const kv = new Uint8Array(1 + random.below(300)).fill(run);
    const prevKv = run % 2 === 0 ? undefined : new Uint8Array(1 + random.below(20_000));
    expect(toHex(encodeEventField(type, kv, prevKv))).toBe(
      toHex(encodeMessage(WatchResultSchema, { events: [{ type, kv, prevKv }] })),
    );
    const { blob, version } = draw(random, rpc.SnapshotResponseSchema);
    const remaining = random.pick([0, random.below(1000), 2 ** 40]);
    expect(toHex(Buffer.concat(encodeSnapshotPart(remaining, blob, version).list))).toBe(
      toHex(encodeMessage(rpc.SnapshotResponseSchema, { remainingBytes: BigInt(remaining), blob, version })),
    );
  }
});

test("the fields of a key are those of its KeyValue, without the value", () => {
  const random = new Random(6);
  const drawCount = (): bigint => BigInt(random.pick([0, random.below(1000), Number.MAX_SAFE_INTEGER]));
  for (let run = 0; run < RUNS; run++) {
    const counts = { createRevision: drawCount(), modRevision: drawCount(), version: drawCount() };
    const kv = { ...draw(random, KeyValueSchema), ...counts };
    expect(toHex(encodeKeyFields(decodeKeyFields(encodeKeyValue(kv))))).toBe(
      encodeToHex(KeyValueSchema, { ...kv, value: new Uint8Array(0) }),
    );
  }
});

test("log entries get the library's bytes, and only puts and transactions are decoded here", () => {
  const random = new Random(2);
  for (let run = 0; run < RUNS; run++) {
    const request = random.pick([
      { put: draw(random, rpc.PutRequestSchema) },
      { txn: draw(random, rpc.TxnRequestSchema) },
      { compaction: draw(random, rpc.CompactionRequestSchema) },
    ]);
    const entry = create(InternalRaftRequestSchema, {
      header: draw(random, RequestHeaderSchema),
      ...request,
    });
    const bytes = encodeEntry(entry);
    expect(toHex(bytes)).toBe(encodeToHex(InternalRaftRequestSchema, entry));
    const expected = "compaction" in request ? undefined : decodeMessage(InternalRaftRequestSchema, bytes);
    expect(decodeKvEntry(bytes)).toEqual(expected);
  }
});

const DECODERS = [
  { schema: KeyValueSchema, decode: decodeKeyValue },
  { schema: rpc.RangeRequestSchema, decode: decodeRangeRequest },
  { schema: rpc.PutRequestSchema, decode: decodePutRequest },
  { schema: rpc.TxnRequestSchema, decode: decodeTxnRequest },
];

test.for(DECODERS)("a $schema.name is decoded as the library does it", ({ schema, decode }) => {
  const random = new Random(3);
  for (let run = 0; run < RUNS; run++) {
    const bytes = encodeMessage<DescMessage>(schema, drawMessage(random, schema));
    expect(decode(bytes)).toEqual(decodeMessage(schema, bytes));
  }
});

test.for(DECODERS)("a damaged $schema.name is decoded, or rejected as malformed", ({ schema, decode }) => {
  const random = new Random(4);
  const errors: unknown[] = [];
  for (let run = 0; run < 10 * RUNS; run++) {
    const bytes = encodeMessage<DescMessage>(schema, drawMessage(random, schema));
    bytes[random.below(bytes.length + 1)] = random.below(256);
    try {
      decode(bytes);
    } catch (error) {
      errors.push(error);
    }
  }
  expect(errors.length).toBeGreaterThan(RUNS / 10);
  expect(errors.filter((error) => !hasCode(error, "malformed_message"))).toEqual([]);
});

test("a transaction that is nested too deeply is rejected before the stack overflows", () => {
  const nest = (levels: number): Uint8Array => {
    const writer = new Writer();
    const starts = Array.from({ length: 2 * levels }, (_, at) => writer.begin(at % 2 === 0 ? 2 : 4));
    for (const start of starts.toReversed()) writer.end(start);
    return writer.finish();
  };
  expect(decodeTxnRequest(nest(DEPTH_MAX / 2 - 1)).success).toHaveLength(1);
  expect(() => decodeTxnRequest(nest(5000))).toThrow("nested 600 deep");
});

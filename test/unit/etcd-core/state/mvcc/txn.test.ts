/** One test for each rule of transactions. against-model.test.ts checks combinations of the rules against a model. */

import { create } from "@bufbuild/protobuf";
import { describe, expect, test } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { TxnResultSchema } from "#etcd-api/proto/gen/results_pb.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  CompareSchema,
  RequestOpSchema,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
  TxnResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import type { OpenRange } from "#etcd-core/state/mvcc/range.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { createFilledKeySpace, formatNumberedKey } from "./support/key-spaces.ts";
import { PlainLeases } from "./support/leases.ts";
import {
  buildCompare,
  buildPut,
  buildRange,
  buildTxn,
  deleteOp,
  type Fields,
  putOp,
  rangeOp,
  txnOp,
  unknownEnum,
} from "./support/requests.ts";

const LEASE = 7n;

function keySpace(...keys: readonly string[]): KeySpace {
  const space = runToEnd(KeySpace.openInSteps(new MemoryBackend(), new PlainLeases(new Set([LEASE]))));
  for (const key of keys) space.put(buildPut(key, key.toUpperCase()));
  return space;
}

/** Formats an operation's response with the revision in its header, and for a range also the keys that it found. */
function formatOp({ response: op }: ResponseOp): string {
  if (op.case === "responseTxn") return `${op.value.header?.revision}:${formatTxn(op.value)}`;
  if (op.case === "responsePut") return `put @${op.value.header?.revision}`;
  if (op.case === "responseDeleteRange") return `deleted ${op.value.deleted} @${op.value.header?.revision}`;
  const kvs = op.value?.kvs.map(({ key, value }) => `${decodeLatin1(key)}=${decodeLatin1(value)}`);
  return `found ${kvs?.join(",")} @${op.value?.header?.revision}`;
}

const formatTxn = ({ succeeded, responses }: TxnResponse): string =>
  `${succeeded ? "then" : "else"}(${responses.map(formatOp).join("; ")})`;

/** Returns the response as a client would decode it. */
function run(space: KeySpace, request: TxnRequest, isServing = true): string {
  const outcome = space.txn(request, isServing);
  if ("error" in outcome) return outcome.error.message;
  const response = decodeMessage(TxnResponseSchema, encodeMessage(TxnResultSchema, outcome.response));
  return `${response.header?.revision}:${formatTxn(response)}`;
}

describe("revisions in a transaction", () => {
  test("all writes share one revision, and later operations see earlier writes", () => {
    const space = keySpace("a", "b");
    const request = buildTxn([
      rangeOp("a"),
      deleteOp("x"),
      putOp("c", "1"),
      rangeOp("a", "\0"),
      deleteOp("a"),
      deleteOp("x"),
    ]);
    expect(run(space, request)).toBe(
      "4:then(found a=A @3; deleted 0 @3; put @4; found a=A,b=B,c=1 @4; deleted 1 @4; deleted 0 @4)",
    );
    expect(space.revision).toBe(4);
  });

  test("a transaction that changes nothing does not raise the revision", () => {
    const space = keySpace("a");
    expect(run(space, buildTxn([deleteOp("x"), txnOp(buildTxn([]))]))).toBe("2:then(deleted 0 @2; 0:then())");
    expect(space.revision).toBe(2);
  });

  test("a nested transaction's response has an empty header", () => {
    const outcome = keySpace().txn(buildTxn([txnOp(buildTxn([putOp("a")]))]), true);
    expect(outcome).toMatchObject({
      response: { responses: [{ response: { case: "responseTxn", value: { header: { revision: 0n } } } }] },
    });
  });
});

describe("a transaction's compare", () => {
  /** The key a has version 2, and b has a lease. */
  function filled(): KeySpace {
    const space = keySpace("a", "a");
    space.put(buildPut("b", "B", { lease: LEASE }));
    return space;
  }
  const { EQUAL: equal, GREATER: greater, LESS: less, NOT_EQUAL: notEqual } = Compare_CompareResult;
  const { VERSION: version, CREATE: created, MOD: mod, VALUE: value, LEASE: lease } = Compare_CompareTarget;
  const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

  test.each<readonly [string, Fields<typeof CompareSchema>, string, string, boolean]>([
    [
      "holds for an equal version",
      { target: version, result: equal, targetUnion: { case: "version", value: 2n } },
      "a",
      "",
      true,
    ],
    [
      "fails for a version that is not greater",
      { target: version, result: greater, targetUnion: { case: "version", value: 1n } },
      "b",
      "",
      false,
    ],
    [
      "holds for an equal create revision",
      { target: created, result: equal, targetUnion: { case: "createRevision", value: 2n } },
      "a",
      "",
      true,
    ],
    [
      "fails for a mod revision that is not less",
      { target: mod, result: less, targetUnion: { case: "modRevision", value: 3n } },
      "a",
      "",
      false,
    ],
    [
      "holds for a greater value",
      { target: value, result: greater, targetUnion: { case: "value", value: bytes("@") } },
      "a",
      "",
      true,
    ],
    [
      "holds for an equal lease",
      { target: lease, result: equal, targetUnion: { case: "lease", value: LEASE } },
      "b",
      "",
      true,
    ],
    [
      "treats a key without a lease as lease 0",
      { target: lease, result: notEqual, targetUnion: { case: "lease", value: 0n } },
      "a",
      "",
      false,
    ],
    [
      "treats a missing key as version 0",
      { target: version, result: equal, targetUnion: { case: "version", value: 0n } },
      "x",
      "",
      true,
    ],
    [
      "treats a missing key as lease 0",
      { target: lease, result: equal, targetUnion: { case: "lease", value: 0n } },
      "x",
      "",
      true,
    ],
    [
      "fails for a missing key's value, even with notEqual",
      { target: value, result: notEqual },
      "x",
      "",
      false,
    ],
    ["fails for the value of an empty range", { target: value, result: equal }, "x", "z", false],
    [
      "treats an empty range as one missing key",
      { target: mod, result: equal, targetUnion: { case: "modRevision", value: 0n } },
      "x",
      "z",
      true,
    ],
    [
      "holds if it holds for all keys of a range",
      { target: mod, result: greater, targetUnion: { case: "modRevision", value: 1n } },
      "a",
      "\0",
      true,
    ],
    [
      "fails if it fails for one key of a range",
      { target: version, result: equal, targetUnion: { case: "version", value: 2n } },
      "a",
      "\0",
      false,
    ],
    ["treats a missing operand as 0", { target: version, result: greater }, "a", "", true],
    [
      "ignores an operand for another target",
      { target: version, result: greater, targetUnion: { case: "modRevision", value: 9n } },
      "a",
      "",
      true,
    ],
    [
      "holds for an unknown operator",
      { target: version, result: unknownEnum(9), targetUnion: { case: "version", value: 5n } },
      "a",
      "",
      true,
    ],
  ])("%s", (_what, more, key, end, expected) => {
    const request = buildTxn([], [buildCompare(key, more, end)]);
    expect(run(filled(), request)).toBe(`4:${expected ? "then" : "else"}()`);
  });

  test("sees the state before the outer transaction, even when nested", () => {
    const isThere = buildCompare("n", {
      target: version,
      result: greater,
      targetUnion: { case: "version", value: 0n },
    });
    const inner = buildTxn([rangeOp("n")], [isThere], [putOp("m")]);
    expect(run(keySpace(), buildTxn([putOp("n", "new"), txnOp(inner)]))).toBe(
      "2:then(put @2; 0:else(put @2))",
    );
  });
});

describe("a transaction", () => {
  test.each([
    ["an unknown lease", [putOp("x"), putOp("y", "", { lease: 8n })], RPC_ERRORS.leaseNotFound],
    [
      "ignoreValue on a missing key",
      [putOp("x"), putOp("y", "", { ignoreValue: true })],
      RPC_ERRORS.keyNotFound,
    ],
    ["ignoreLease on a missing key", [putOp("y", "", { ignoreLease: true })], RPC_ERRORS.keyNotFound],
    [
      "an unknown lease in a nested put",
      [putOp("x"), txnOp(buildTxn([putOp("y", "", { lease: 8n })]))],
      RPC_ERRORS.leaseNotFound,
    ],
    [
      "a nested range at a future revision",
      [putOp("x"), txnOp(buildTxn([rangeOp("y", "", { revision: 9n })]))],
      RPC_ERRORS.futureRevision,
    ],
    [
      "an invalid put, which is checked before an invalid range",
      [txnOp(buildTxn([rangeOp("y", "", { revision: 9n })])), putOp("x", "", { lease: 8n })],
      RPC_ERRORS.leaseNotFound,
    ],
  ] as const)("changes nothing if it is rejected for %s", (_what, ops, error) => {
    for (const isServing of [true, false]) {
      const space = keySpace("a");
      expect(() => run(space, buildTxn(ops), isServing)).toThrow(error);
      expect([space.revision, space.keyCount]).toEqual([2, 1]);
    }
  });

  test("is not rejected for errors in the branch that is not taken", () => {
    const request = buildTxn([putOp("x")], [], [putOp("y", "", { lease: 8n })]);
    expect(run(keySpace(), request)).toBe("2:then(put @2)");
  });
});

describe("a transaction with a top-level range at a compacted revision", () => {
  const request = buildTxn([putOp("x", "1"), rangeOp("a", "", { revision: 1n }), deleteOp("a")]);

  test("fails on the serving member, which still applies the writes", () => {
    const serving = keySpace("a", "b");
    const other = keySpace("a", "b");
    for (const space of [serving, other]) space.compact(2);
    expect(run(serving, request)).toBe(RPC_ERRORS.compacted.message);
    expect(run(other, request, false)).toBe("4:then(put @4; found undefined @undefined; deleted 1 @4)");
    expect([serving.revision, serving.keyCount]).toEqual([other.revision, other.keyCount]);
  });

  test("is rejected like a plain range if it is read-only", () => {
    const space = keySpace("a", "b");
    space.compact(2);
    expect(() => runToEnd(space.readTxn(buildTxn([rangeOp("a", "", { revision: 1n })])))).toThrow(
      RPC_ERRORS.compacted,
    );
    expect(runToEnd(space.readTxn(buildTxn([rangeOp("a", "", { revision: 2n })]))).header?.revision).toBe(3n);
  });
});

test("ignoreValue and ignoreLease keep a key's value and lease", () => {
  const space = keySpace();
  space.put(buildPut("a", "1", { lease: LEASE }));
  expect(run(space, buildTxn([putOp("a", "", { ignoreValue: true, ignoreLease: true }), rangeOp("a")]))).toBe(
    "3:then(put @3; found a=1 @3)",
  );
  const request = buildTxn(
    [rangeOp("a")],
    [
      buildCompare("a", {
        target: Compare_CompareTarget.LEASE,
        targetUnion: { case: "lease", value: LEASE },
      }),
    ],
  );
  expect(run(space, request)).toBe("3:then(found a=1 @3)");
});

test("ignoreValue on a key deleted earlier in the transaction writes an empty value", () => {
  const space = keySpace("a");
  const request = buildTxn([deleteOp("a", "\0"), putOp("a", "", { ignoreValue: true }), rangeOp("a")]);
  expect(run(space, request)).toBe("3:then(deleted 1 @3; put @3; found a= @3)");
});

test("ignoreLease on a key deleted earlier in the transaction writes the key without a lease", () => {
  const space = keySpace();
  space.put(buildPut("a", "1", { lease: LEASE }));
  run(space, buildTxn([deleteOp("a", "\0"), putOp("a", "2", { ignoreLease: true })]));
  const hasNoLease = buildCompare("a", {
    target: Compare_CompareTarget.LEASE,
    targetUnion: { case: "lease", value: 0n },
  });
  expect(run(space, buildTxn([rangeOp("a")], [hasNoLease]))).toBe("3:then(found a=2 @3)");
});

test("an empty operation has an empty response", () => {
  expect(keySpace().txn(buildTxn([create(RequestOpSchema)]), true)).toMatchObject({
    response: { responses: [{ response: { case: undefined } }] },
  });
});

test("a dry run rejects an invalid put or range on the chosen path, and changes nothing", () => {
  const space = keySpace("a");
  const future = rangeOp("a", "", { revision: 3n });
  expect(() => space.checkTxnNow(buildTxn([putOp("x", "", { lease: 8n })]))).toThrow(
    RPC_ERRORS.leaseNotFound,
  );
  expect(() => space.checkTxnNow(buildTxn([putOp("x"), future]))).toThrow(RPC_ERRORS.futureRevision);
  space.checkTxnNow(buildTxn([putOp("x")], [], [future]));
  expect([space.revision, space.keyCount]).toEqual([2, 1]);
});

test("a long range in a transaction sees only the writes before it, although it is read after all of them", () => {
  const space = createFilledKeySpace(600);
  const count = rangeOp("\0", "\0", { countOnly: true });
  const last = rangeOp(formatNumberedKey(598), "\0");
  const outcome = space.txn(
    buildTxn([
      rangeOp("\0", "\0"),
      deleteOp(formatNumberedKey(598)),
      count,
      last,
      putOp("x", "1"),
      count,
      last,
      deleteOp("0", "1"),
    ]),
    true,
  );
  const ranges = ("response" in outcome ? outcome.response.responses : []).flatMap(
    ({ response }): OpenRange[] => (response.case === "responseRange" ? [response.value] : []),
  );
  expect(ranges.every(({ rest }) => rest !== undefined)).toBe(true);
  for (const { rest = [] } of ranges) Array.from(rest);
  expect(ranges.map((range) => `${range.kvs.length} of ${range.count}`)).toEqual([
    "600 of 600",
    "0 of 599",
    "1 of 1",
    "0 of 600",
    "2 of 2",
  ]);
});

test("a read-only transaction sees one revision, although writes come between its steps", () => {
  const space = createFilledKeySpace(3000);
  const isUnchanged: Fields<typeof CompareSchema> = {
    target: Compare_CompareTarget.VERSION,
    result: Compare_CompareResult.EQUAL,
    targetUnion: { case: "version", value: 1n },
  };
  const key = formatNumberedKey(2999);
  const compares = [buildCompare("\0", isUnchanged, "\0"), buildCompare(key, isUnchanged)];
  const steps = space.readTxn(buildTxn([rangeOp(key)], compares));
  const early = space.readTxn(buildTxn([rangeOp(key, "", { revision: 3002n })], compares));
  expect([steps.next().done, early.next().done]).toEqual([false, false]);
  space.put(buildPut(key, "new"));
  const response = decodeMessage(TxnResponseSchema, encodeMessage(TxnResultSchema, runToEnd(steps)));
  expect(formatTxn(response)).toBe(`then(found ${key}= @3001)`);
  expect(() => runToEnd(early)).toThrow(RPC_ERRORS.futureRevision);
});

test("the metrics count each operation, and a transaction only if it has several", () => {
  const space = keySpace("ab");
  space.range(buildRange("ab"));
  run(space, buildTxn([putOp("c", "1")]));
  expect(space.counts).toEqual({ ranges: 1, puts: 2, deletes: 0, txns: 0, putBytes: 6 });
  run(space, buildTxn([rangeOp("c"), deleteOp("c")]));
  run(space, buildTxn([deleteOp("c")]));
  run(space, buildTxn([putOp("d"), putOp("e")]));
  expect(space.counts).toEqual({ ranges: 2, puts: 4, deletes: 2, txns: 2, putBytes: 8 });
});

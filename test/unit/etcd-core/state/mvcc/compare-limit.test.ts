import { describe, expect, test } from "vitest";
import { type Compare, Compare_CompareTarget, type TxnRequest } from "#etcd-api/proto/gen/rpc_pb.ts";
import { estimatePutMs, estimateTxnMs } from "#etcd-core/state/mvcc/compare-limit.ts";
import { createFilledKeySpace, formatNumberedKey } from "./support/key-spaces.ts";
import { buildCompare, buildDelete, buildPut, buildTxn, putOp, rangeOp, txnOp } from "./support/requests.ts";

const { VERSION: version, VALUE: value, LEASE: lease } = Compare_CompareTarget;
const FIRST = formatNumberedKey(0);

const repeat = (times: number, compare: Compare): TxnRequest =>
  buildTxn(
    [],
    Array.from({ length: times }, () => compare),
  );
const compareAll = (times: number, target: Compare_CompareTarget): TxnRequest =>
  repeat(times, buildCompare("\0", { target }, "\0"));

describe("the limit on a transaction's conditions", () => {
  const space = createFilledKeySpace(1000);
  const emptyRanges = repeat(2000, buildCompare("x", {}, "y"));

  test.for<[string, TxnRequest, { write: boolean; read: boolean }]>([
    [
      "accepts 100,000 keys beyond two passes over the keyspace",
      compareAll(102, version),
      { write: true, read: true },
    ],
    ["rejects more keys", compareAll(103, version), { write: false, read: false }],
    ["accepts 10,000 values", compareAll(10, value), { write: true, read: true }],
    ["accepts more values only without a write", compareAll(11, value), { write: false, read: true }],
    ["counts leases like values", compareAll(11, lease), { write: false, read: true }],
    [
      "counts empty ranges in a write, because earlier entries may fill them",
      emptyRanges,
      { write: false, read: true },
    ],
    [
      "accepts many single keys",
      repeat(2000, buildCompare(FIRST, { target: value })),
      { write: true, read: true },
    ],
    [
      "adds up the nested transactions of both branches",
      buildTxn([putOp("a"), txnOp(compareAll(60, version))], [], [txnOp(compareAll(60, version))]),
      { write: false, read: false },
    ],
  ])("%s", ([, request, expected]) => {
    const isAccepted = (isReadOnly: boolean): boolean =>
      Number.isFinite(estimateTxnMs(space, request, isReadOnly));
    expect({ write: isAccepted(false), read: isAccepted(true) }).toEqual(expected);
  });

  test("counts deleted keys until they are compacted", () => {
    const emptied = createFilledKeySpace(1000);
    emptied.deleteRange(buildDelete("\0", "\0"));
    expect(estimateTxnMs(emptied, compareAll(103, version), true)).toBe(Infinity);
  });

  test("rejects a write that compares 64 MiB of values", () => {
    const large = createFilledKeySpace(1, 2 ** 20);
    expect(estimateTxnMs(large, repeat(63, buildCompare(FIRST, { target: value })), false)).toBeLessThan(
      Infinity,
    );
    expect(estimateTxnMs(large, repeat(64, buildCompare(FIRST, { target: value })), false)).toBe(Infinity);
  });
});

describe("the estimated time for a write", () => {
  const space = createFilledKeySpace(1000);
  space.put(buildPut("large", "x".repeat(2 ** 20)));
  const plain = buildTxn([putOp("large")], [buildCompare("large", { target: version })]);

  test("is 0 for a plain put, and for a put after a comparison of one key's version", () => {
    expect([estimatePutMs(space, buildPut("large")), estimateTxnMs(space, plain, false)]).toEqual([0, 0]);
  });

  test.for<[string, TxnRequest]>([
    ["compares many keys", repeat(10, buildCompare("0", { target: version }, "1"))],
    ["compares many values", repeat(1, buildCompare(FIRST, { target: value }, formatNumberedKey(100)))],
    ["compares a large value", repeat(1, buildCompare("large", { target: value }))],
    ["keeps a large value", buildTxn([], [], [putOp("large", "", { ignoreValue: true })])],
    ["has many ranges", buildTxn(Array.from({ length: 128 }, () => rangeOp("x")))],
  ])("is between 0.1 ms and 100 ms for a transaction that %s", ([, request]) => {
    const ms = estimateTxnMs(space, request, false);
    expect(ms).toBeGreaterThan(0.1);
    expect(ms).toBeLessThan(100);
  });
});

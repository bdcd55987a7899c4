import { describe, expect, test } from "vitest";
import { compareMs, putMs } from "#node/state/mvcc/compare-limit.ts";
import { type Compare, CompareTarget, type TxnRequest } from "#wire/proto/gen/rpc.ts";
import { filledKeySpace, numberedKey } from "./support/key-spaces.ts";
import { compareOf, deleteOf, putOf, putOp, rangeOp, txnOf, txnOp } from "./support/requests.ts";

const { version, value, lease } = CompareTarget;
const FIRST = numberedKey(0);

const repeat = (times: number, compare: Compare): TxnRequest =>
  txnOf(
    [],
    Array.from({ length: times }, () => compare),
  );
const compareAll = (times: number, target: number): TxnRequest =>
  repeat(times, compareOf("\0", { target }, "\0"));

describe("the limit on a transaction's conditions", () => {
  const space = filledKeySpace(1000);
  const emptyRanges = repeat(2000, compareOf("x", {}, "y"));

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
      repeat(2000, compareOf(FIRST, { target: value })),
      { write: true, read: true },
    ],
    [
      "adds up the nested transactions of both branches",
      txnOf([putOp("a"), txnOp(compareAll(60, version))], [], [txnOp(compareAll(60, version))]),
      { write: false, read: false },
    ],
  ])("%s", ([, request, expected]) => {
    const isAccepted = (isReadOnly: boolean): boolean =>
      Number.isFinite(compareMs(space, request, isReadOnly));
    expect({ write: isAccepted(false), read: isAccepted(true) }).toEqual(expected);
  });

  test("counts deleted keys until they are compacted", () => {
    const emptied = filledKeySpace(1000);
    emptied.deleteRange(deleteOf("\0", "\0"));
    expect(compareMs(emptied, compareAll(103, version), true)).toBe(Infinity);
  });

  test("rejects a write that compares 64 MiB of values", () => {
    const large = filledKeySpace(1, 2 ** 20);
    expect(compareMs(large, repeat(63, compareOf(FIRST, { target: value })), false)).toBeLessThan(Infinity);
    expect(compareMs(large, repeat(64, compareOf(FIRST, { target: value })), false)).toBe(Infinity);
  });
});

describe("the estimated time for a write", () => {
  const space = filledKeySpace(1000);
  space.put(putOf("large", "x".repeat(2 ** 20)));
  const plain = txnOf([putOp("large")], [compareOf("large", { target: version })]);

  test("is 0 for a plain put, and for a put after a comparison of one key's version", () => {
    expect([putMs(space, putOf("large")), compareMs(space, plain, false)]).toEqual([0, 0]);
  });

  test.for<[string, TxnRequest]>([
    ["compares many keys", repeat(10, compareOf("0", { target: version }, "1"))],
    ["compares many values", repeat(1, compareOf(FIRST, { target: value }, numberedKey(100)))],
    ["compares a large value", repeat(1, compareOf("large", { target: value }))],
    ["keeps a large value", txnOf([], [], [putOp("large", "", { ignoreValue: true })])],
    ["has many ranges", txnOf(Array.from({ length: 128 }, () => rangeOp("x")))],
  ])("is between 0.1 ms and 100 ms for a transaction that %s", ([, request]) => {
    const ms = compareMs(space, request, false);
    expect(ms).toBeGreaterThan(0.1);
    expect(ms).toBeLessThan(100);
  });
});

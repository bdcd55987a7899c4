import { describe, expect, test } from "vitest";
import {
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  RangeRequestSchema,
  type RequestOp,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import type { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import { RESPONSE_BYTES_MAX } from "#etcd-core/state/mvcc/range-size.ts";
import { createFilledKeySpace, formatNumberedKey } from "./support/key-spaces.ts";
import {
  buildCompare,
  buildDelete,
  buildPut,
  buildRange,
  buildTxn,
  deleteOp,
  type Fields,
  putOp,
  rangeOp,
  txnOp,
} from "./support/requests.ts";

const UNIT = 100_000;

/** The values of a, b, c and d have 1, 2, 8 and 4 units and were put at revisions 2 to 5. a was deleted at 6. */
function fill(): KeySpace {
  const space = createFilledKeySpace(0);
  for (const [key, units] of Object.entries({ a: 1, b: 2, c: 8, d: 4 }))
    space.put(buildPut(key, "x".repeat(units * UNIT)));
  space.deleteRange(buildDelete("a"));
  return space;
}

const all = (more: Fields<typeof RangeRequestSchema> = {}): RequestOp => rangeOp("\0", "\0", more);

describe("the estimate of a response's memory", () => {
  const space = fill();
  const estimate = (op: RequestOp): number => space.startSizeEstimate().addOp(op.request).bytes;

  test.for<[string, RequestOp, number]>([
    ["the value of a single key", rangeOp("b"), 2],
    ["nothing for a deleted key", rangeOp("a"), 0],
    ["nothing for an unknown key", rangeOp("x"), 0],
    ["the values of a range", rangeOp("a", "d"), 10],
    ["the values at an old revision", all({ revision: 3n }), 3],
    ["no value for countOnly", all({ countOnly: true }), 0],
    ["no value for keysOnly", all({ keysOnly: true }), 0],
    ["only the first keys for a limit", all({ limit: 1n }), 2],
    ["all keys for a limit that is not reached", all({ limit: 5n }), 14],
    ["all keys for a negative limit", all({ limit: -1n }), 14],
    [
      "the largest value for a limit in descending order",
      all({ limit: 1n, sortOrder: RangeRequest_SortOrder.DESCEND }),
      8,
    ],
    [
      "the largest value for a limit with another sort target",
      all({ limit: 1n, sortTarget: RangeRequest_SortTarget.MOD }),
      8,
    ],
    [
      "the largest value for a limit with a minimum create revision",
      all({ limit: 1n, minCreateRevision: 4n }),
      8,
    ],
    [
      "the largest value for a limit with a maximum create revision",
      all({ limit: 1n, maxCreateRevision: 4n }),
      8,
    ],
    [
      "every value for a sort by value",
      all({ limit: 1n, keysOnly: true, sortTarget: RangeRequest_SortTarget.VALUE }),
      14,
    ],
    ["only the keys from a minimum mod revision", all({ minModRevision: 4n }), 12],
    ["only the keys up to a maximum mod revision", all({ maxModRevision: 4n }), 10],
    ["nothing for a plain put", putOp("c"), 0],
    ["the previous value of a put", putOp("c", "", { prevKv: true }), 8],
    ["the value that a put keeps", putOp("c", "", { ignoreValue: true }), 8],
    ["nothing for a plain delete", deleteOp("a", "d"), 0],
    ["the previous values of a delete", deleteOp("a", "d", { prevKv: true }), 10],
    [
      "a transaction's success branch if it is larger",
      txnOp(buildTxn([rangeOp("b"), rangeOp("c")], [], [rangeOp("d")])),
      10,
    ],
    [
      "a transaction's failure branch if it is larger",
      txnOp(buildTxn([rangeOp("b")], [], [rangeOp("d")])),
      4,
    ],
    ["nested transactions", txnOp(buildTxn([rangeOp("b"), txnOp(buildTxn([], [], [rangeOp("c")]))])), 10],
  ])("counts %s", ([, op, units]) => {
    expect(Math.floor(estimate(op) / UNIT)).toBe(units);
  });

  test("grows with each condition and operation of a transaction, even if it reads nothing", () => {
    const ops = [putOp("x"), putOp("y")];
    for (const txn of [buildTxn(ops), buildTxn([], [], ops), buildTxn([], [buildCompare("x", {})])])
      expect(estimate(txnOp(txn))).toBeGreaterThan(100);
  });

  test("counts the values that a transaction saw halfway through its revision", () => {
    const written = fill();
    written.txn(buildTxn([deleteOp("b"), deleteOp("c")]), false);
    const { bytes } = written
      .startSizeEstimate()
      .addRange(buildRange("\0", "\0"), { revision: 7, changes: 1 });
    expect(Math.floor(bytes / UNIT)).toBe(12);
  });

  test("exceeds the limit if a transaction reads the same values often enough", () => {
    const repeated = (times: number): RequestOp =>
      txnOp(buildTxn(Array.from({ length: times }, () => all())));
    expect(estimate(repeated(40))).toBeLessThan(RESPONSE_BYTES_MAX);
    expect(estimate(repeated(50))).toBeGreaterThan(RESPONSE_BYTES_MAX);
  });

  test("is at least the length of the keys for keysOnly", () => {
    const long = createFilledKeySpace(0);
    long.put(buildPut("k".repeat(UNIT)));
    expect(long.startSizeEstimate().addOp(all({ keysOnly: true }).request).bytes).toBeGreaterThan(UNIT);
  });

  test("equals the limit if there are too many keys to visit", () => {
    const size = createFilledKeySpace(1000).startSizeEstimate();
    expect(size.addRange(buildRange(formatNumberedKey(0), "\0")).bytes).toBeLessThan(UNIT);
    for (let times = 0; times < 100; times += 1) size.addRange(buildRange(formatNumberedKey(0), "\0"));
    expect(size.bytes).toBe(RESPONSE_BYTES_MAX);
  });
});

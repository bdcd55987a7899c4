import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type RequestOp, RequestOpSchema, type TxnRequest } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { checkTxn, isReadOnlyTxn } from "#etcd-core/state/mvcc/txn-check.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import * as arbitrary from "./support/arbitrary.ts";
import { buildCompare, buildTxn, deleteOp, putOp, rangeOp, txnOp, unknownEnum } from "./support/requests.ts";

const MAX = 128;

function getRejection(request: TxnRequest, maxOps = MAX): string | undefined {
  try {
    checkTxn(request, maxOps);
    return undefined;
  } catch (error) {
    if (error instanceof RpcError) return error.message;
    throw error;
  }
}

describe("transaction validation", () => {
  test.each([
    ["a range without a key", rangeOp(""), RPC_ERRORS.emptyKey],
    ["a put without a key", putOp(""), RPC_ERRORS.emptyKey],
    ["a delete without a key", deleteOp(""), RPC_ERRORS.emptyKey],
    [
      "a put with both a value and ignoreValue",
      putOp("a", "x", { ignoreValue: true }),
      RPC_ERRORS.valueProvided,
    ],
    [
      "a put with both a lease and ignoreLease",
      putOp("a", "", { ignoreLease: true, lease: 1n }),
      RPC_ERRORS.leaseProvided,
    ],
    ["an empty operation", create(RequestOpSchema), RPC_ERRORS.keyNotFound],
    [
      "an unknown sort target",
      rangeOp("a", "", { sortTarget: unknownEnum(5) }),
      RPC_ERRORS.invalidSortOption,
    ],
    ["a nested compare without a key", txnOp(buildTxn([], [buildCompare("", {})])), RPC_ERRORS.emptyKey],
  ])("rejects %s in either branch and when nested", (_what, op, error) => {
    expect(getRejection(buildTxn([op]))).toBe(error.message);
    expect(getRejection(buildTxn([], [], [op]))).toBe(error.message);
    expect(getRejection(buildTxn([txnOp(buildTxn([op]))]))).toBe(error.message);
  });

  test("accepts the maximum number of operations, and rejects one more", () => {
    const ops = (count: number): RequestOp[] => Array.from({ length: count }, () => rangeOp("a"));
    const compares = Array.from({ length: MAX + 1 }, () => buildCompare("a", {}));
    expect(getRejection(buildTxn(ops(MAX), compares.slice(1), ops(MAX)))).toBeUndefined();
    expect(getRejection(buildTxn(ops(MAX + 1)))).toBe(RPC_ERRORS.tooManyOps.message);
    expect(getRejection(buildTxn([], [], ops(MAX + 1)))).toBe(RPC_ERRORS.tooManyOps.message);
    expect(getRejection(buildTxn([], compares))).toBe(RPC_ERRORS.tooManyOps.message);
  });

  test("limits a nested transaction to the operations that its parent leaves unused", () => {
    const outer = [rangeOp("a"), txnOp(buildTxn([rangeOp("a"), rangeOp("b"), rangeOp("c")]))];
    expect(getRejection(buildTxn(outer), 5)).toBeUndefined();
    expect(getRejection(buildTxn(outer), 4)).toBe(RPC_ERRORS.tooManyOps.message);
  });
});

describe("the duplicate key check", () => {
  const duplicate = RPC_ERRORS.duplicateKey.message;

  test.each([
    ["rejects two puts of one key", [putOp("a"), putOp("a")], duplicate],
    ["rejects a put and a delete of one key", [putOp("a"), deleteOp("a")], duplicate],
    ["rejects a put in a deleted range", [deleteOp("a", "c"), putOp("b")], duplicate],
    ["accepts a put at the end of a deleted range", [deleteOp("a", "b"), putOp("b")], undefined],
    ["accepts overlapping deletes", [deleteOp("a"), deleteOp("a", "c")], undefined],
    ["ignores an open-ended delete", [deleteOp("a", "\0"), putOp("b")], undefined],
    ["ignores a delete with an inverted range", [deleteOp("b", "a"), putOp("b")], undefined],
    [
      "rejects a put repeated in a nested transaction",
      [putOp("a"), txnOp(buildTxn([putOp("a")]))],
      duplicate,
    ],
    [
      "rejects the same put in two nested transactions",
      [txnOp(buildTxn([putOp("a")])), txnOp(buildTxn([], [], [putOp("a")]))],
      duplicate,
    ],
    [
      "accepts the same put in both nested branches",
      [txnOp(buildTxn([putOp("a")], [], [putOp("a")]))],
      undefined,
    ],
    ["rejects a nested delete and an outer put", [txnOp(buildTxn([deleteOp("a")])), putOp("a")], duplicate],
    ["rejects an outer delete and a nested put", [deleteOp("a"), txnOp(buildTxn([putOp("a")]))], duplicate],
    [
      "rejects a nested delete followed by a nested put",
      [txnOp(buildTxn([deleteOp("a")])), txnOp(buildTxn([putOp("a")]))],
      duplicate,
    ],
    [
      "accepts a nested put followed by a nested delete",
      [txnOp(buildTxn([putOp("a")])), txnOp(buildTxn([deleteOp("a")]))],
      undefined,
    ],
    [
      "accepts a put and a delete in opposite branches",
      [txnOp(buildTxn([putOp("a")], [], [deleteOp("a")]))],
      undefined,
    ],
  ])("%s", (_what, ops, expected) => {
    expect(getRejection(buildTxn(ops))).toBe(expected);
    expect(getRejection(buildTxn([], [], ops))).toBe(expected);
    expect(getRejection(buildTxn([txnOp(buildTxn(ops))]))).toBe(expected);
  });

  test("accepts the same put in both top-level branches", () => {
    expect(getRejection(buildTxn([putOp("a")], [], [putOp("a")]))).toBeUndefined();
  });
});

describe("the check for ignoreValue or ignoreLease on a just-deleted key", () => {
  const keep = putOp("b", "", { ignoreValue: true });
  const keepLease = putOp("b", "", { ignoreLease: true });

  test.each([
    ["rejects ignoreValue after the delete", [deleteOp("a", "\0"), keep], true],
    ["rejects ignoreLease after the delete", [deleteOp("b", "\0"), keepLease], true],
    [
      "rejects ignoreValue after a delete in a nested branch",
      [txnOp(buildTxn([], [], [deleteOp("a", "\0")])), keep],
      true,
    ],
    ["rejects a nested ignoreValue after the delete", [deleteOp("a", "\0"), txnOp(buildTxn([keep]))], true],
    ["accepts a delete of other keys", [deleteOp("c", "\0"), keep], false],
    ["accepts a delete that comes later", [keep, deleteOp("a", "\0")], false],
    ["accepts a delete in the other branch", [txnOp(buildTxn([deleteOp("a", "\0")], [], [keep]))], false],
    ["accepts a plain put after the delete", [deleteOp("a", "\0"), putOp("b")], false],
  ])("%s", (_what, ops, isRejected) => {
    expect(getRejection(buildTxn(ops))).toBe(isRejected ? RPC_ERRORS.duplicateKey.message : undefined);
  });
});

/** A naive version of etcd's rule. Throws the duplicate key error. */
function writes(ops: readonly RequestOp[]): { puts: string[]; deletes: { start: string; end: string }[] } {
  const deletes: { start: string; end: string }[] = [];
  for (const { request: op } of ops)
    if (op.case === "requestDeleteRange")
      deletes.push({ start: decodeLatin1(op.value.key), end: decodeLatin1(op.value.rangeEnd) });
  const isDeleted = (key: string): boolean =>
    deletes.some(({ start, end }) => (end === "" ? key === start : start <= key && key < end));
  const puts: string[] = [];
  const addPut = (key: string, isSafe: boolean): void => {
    if ((puts.includes(key) && !isSafe) || isDeleted(key)) throw RPC_ERRORS.duplicateKey;
    puts.push(key);
  };
  for (const { request: op } of ops) {
    if (op.case !== "requestTxn") continue;
    const then = writes(op.value.success);
    const otherwise = writes(op.value.failure);
    for (const key of new Set(then.puts)) addPut(key, false);
    for (const key of new Set(otherwise.puts)) addPut(key, then.puts.includes(key));
    deletes.push(...then.deletes, ...otherwise.deletes);
  }
  for (const { request: op } of ops) if (op.case === "requestPut") addPut(decodeLatin1(op.value.key), false);
  return { puts, deletes };
}

test("the duplicate key check agrees with etcd's rule on random transactions", async () => {
  await fc.assert(
    fc.property(arbitrary.txn, (request) => {
      const keepless = JSON.stringify(request, (name, value: unknown) =>
        typeof value === "bigint" || name === "sortTarget" ? 0 : value,
      );
      fc.pre(!keepless.includes('"ignoreValue":true') && !keepless.includes('"ignoreLease":true'));
      let expected: string | undefined;
      try {
        writes(request.success);
        writes(request.failure);
      } catch {
        expected = RPC_ERRORS.duplicateKey.message;
      }
      const found = getRejection(request);
      expect(found === RPC_ERRORS.invalidSortOption.message ? expected : found).toBe(expected);
    }),
    { numRuns: 2000 },
  );
});

test("a large transaction nested 60 levels deep passes validation", () => {
  // Each level writes, so the sets of keys are merged at each level. Copying them each time would cost 60 times 50,000
  // keys.
  const bottom = (at: number): RequestOp =>
    txnOp(buildTxn(Array.from({ length: 50 }, (_, key) => putOp(`${at}/${key}`))));
  const middle = (at: number): RequestOp =>
    txnOp(buildTxn(Array.from({ length: 50 }, (_, key) => bottom(at * 50 + key))));
  let request = buildTxn(Array.from({ length: 20 }, (_, at) => middle(at)));
  for (let level = 0; level < 60; level += 1)
    request = buildTxn([txnOp(request), deleteOp(`x${level}`), putOp(`y${level}`)]);
  expect(getRejection(request, 1000)).toBeUndefined();
});

test("a transaction is read-only only if all its operations are ranges, none of them nested", () => {
  expect(isReadOnlyTxn(buildTxn([rangeOp("a")], [], [rangeOp("b")]))).toBe(true);
  expect(isReadOnlyTxn(buildTxn([]))).toBe(true);
  expect(isReadOnlyTxn(buildTxn([rangeOp("a")], [], [putOp("b")]))).toBe(false);
  expect(isReadOnlyTxn(buildTxn([txnOp(buildTxn([rangeOp("a")]))]))).toBe(false);
  expect(isReadOnlyTxn(buildTxn([create(RequestOpSchema)]))).toBe(false);
});

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { latin1Of } from "#lib/bytes/latin1.ts";
import { checkTxn, isReadOnlyTxn } from "#node/state/mvcc/txn-check.ts";
import { newRequestOp, type RequestOp, type TxnRequest } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import * as arbitrary from "./support/arbitrary.ts";
import { compareOf, deleteOp, putOp, rangeOp, txnOf, txnOp } from "./support/requests.ts";

const MAX = 128;

function refusal(request: TxnRequest, maxOps = MAX): string | undefined {
  try {
    checkTxn(request, maxOps);
    return undefined;
  } catch (error) {
    if (error instanceof RpcError) return error.message;
    throw error;
  }
}

describe("operations", () => {
  test.each([
    ["a range without a key", rangeOp(""), RPC_ERRORS.emptyKey],
    ["a put without a key", putOp(""), RPC_ERRORS.emptyKey],
    ["a delete without a key", deleteOp(""), RPC_ERRORS.emptyKey],
    [
      "a value that is to be kept and given",
      putOp("a", "x", { ignoreValue: true }),
      RPC_ERRORS.valueProvided,
    ],
    [
      "a lease that is to be kept and given",
      putOp("a", "", { ignoreLease: true, lease: 1n }),
      RPC_ERRORS.leaseProvided,
    ],
    ["an empty operation", newRequestOp(), RPC_ERRORS.keyNotFound],
    ["a sort target that there is not", rangeOp("a", "", { sortTarget: 5 }), RPC_ERRORS.invalidSortOption],
    ["a condition without a key, inside", txnOp(txnOf([], [compareOf("", {})])), RPC_ERRORS.emptyKey],
  ])("%s is refused on either branch and inside", (_what, op, error) => {
    expect(refusal(txnOf([op]))).toBe(error.message);
    expect(refusal(txnOf([], [], [op]))).toBe(error.message);
    expect(refusal(txnOf([txnOp(txnOf([op]))]))).toBe(error.message);
  });

  test("as many as are allowed, and one more", () => {
    const ops = (count: number): RequestOp[] => Array.from({ length: count }, () => rangeOp("a"));
    const compares = Array.from({ length: MAX + 1 }, () => compareOf("a", {}));
    expect(refusal(txnOf(ops(MAX), compares.slice(1), ops(MAX)))).toBeUndefined();
    expect(refusal(txnOf(ops(MAX + 1)))).toBe(RPC_ERRORS.tooManyOps.message);
    expect(refusal(txnOf([], [], ops(MAX + 1)))).toBe(RPC_ERRORS.tooManyOps.message);
    expect(refusal(txnOf([], compares))).toBe(RPC_ERRORS.tooManyOps.message);
  });

  test("a transaction inside has what is left", () => {
    const outer = [rangeOp("a"), txnOp(txnOf([rangeOp("a"), rangeOp("b"), rangeOp("c")]))];
    expect(refusal(txnOf(outer), 5)).toBeUndefined();
    expect(refusal(txnOf(outer), 4)).toBe(RPC_ERRORS.tooManyOps.message);
  });
});

describe("one key, written twice", () => {
  const duplicate = RPC_ERRORS.duplicateKey.message;

  test.each([
    ["put and put", [putOp("a"), putOp("a")], duplicate],
    ["put and delete", [putOp("a"), deleteOp("a")], duplicate],
    ["put in a deleted range", [deleteOp("a", "c"), putOp("b")], duplicate],
    ["put at the end of a deleted range", [deleteOp("a", "b"), putOp("b")], undefined],
    ["delete and delete", [deleteOp("a"), deleteOp("a", "c")], undefined],
    ["an open delete is not seen", [deleteOp("a", "\0"), putOp("b")], undefined],
    ["nor one whose end comes first", [deleteOp("b", "a"), putOp("b")], undefined],
    ["put here and inside", [putOp("a"), txnOp(txnOf([putOp("a")]))], duplicate],
    ["put inside twice", [txnOp(txnOf([putOp("a")])), txnOp(txnOf([], [], [putOp("a")]))], duplicate],
    ["put on both branches inside", [txnOp(txnOf([putOp("a")], [], [putOp("a")]))], undefined],
    ["deleted inside, put here", [txnOp(txnOf([deleteOp("a")])), putOp("a")], duplicate],
    ["deleted here, put inside", [deleteOp("a"), txnOp(txnOf([putOp("a")]))], duplicate],
    [
      "deleted inside, then put inside",
      [txnOp(txnOf([deleteOp("a")])), txnOp(txnOf([putOp("a")]))],
      duplicate,
    ],
    [
      "put inside, then deleted inside",
      [txnOp(txnOf([putOp("a")])), txnOp(txnOf([deleteOp("a")]))],
      undefined,
    ],
    ["put and deleted on two branches", [txnOp(txnOf([putOp("a")], [], [deleteOp("a")]))], undefined],
  ])("%s", (_what, ops, expected) => {
    expect(refusal(txnOf(ops))).toBe(expected);
    expect(refusal(txnOf([], [], ops))).toBe(expected);
    expect(refusal(txnOf([txnOp(txnOf(ops))]))).toBe(expected);
  });

  test("on the two branches of the whole is written once", () => {
    expect(refusal(txnOf([putOp("a")], [], [putOp("a")]))).toBeUndefined();
  });
});

describe("what is to be kept and was deleted just before", () => {
  const keep = putOp("b", "", { ignoreValue: true });
  const keepLease = putOp("b", "", { ignoreLease: true });

  test.each([
    ["here", [deleteOp("a", "\0"), keep], true],
    ["its lease", [deleteOp("b", "\0"), keepLease], true],
    ["perhaps, inside", [txnOp(txnOf([], [], [deleteOp("a", "\0")])), keep], true],
    ["here, kept inside", [deleteOp("a", "\0"), txnOp(txnOf([keep]))], true],
    ["other keys", [deleteOp("c", "\0"), keep], false],
    ["only afterwards", [keep, deleteOp("a", "\0")], false],
    ["on the other branch", [txnOp(txnOf([deleteOp("a", "\0")], [], [keep]))], false],
    ["and is put again", [deleteOp("a", "\0"), putOp("b")], false],
  ])("%s", (_what, ops, isRefused) => {
    expect(refusal(txnOf(ops))).toBe(isRefused ? RPC_ERRORS.duplicateKey.message : undefined);
  });
});

/** etcd's rule, as slowly as it is said there. Throws the name of the rule. */
function writes(ops: readonly RequestOp[]): { puts: string[]; deletes: { start: string; end: string }[] } {
  const deletes: { start: string; end: string }[] = [];
  for (const { requestDeleteRange: request } of ops)
    if (request !== undefined)
      deletes.push({ start: latin1Of(request.key), end: latin1Of(request.rangeEnd) });
  const isDeleted = (key: string): boolean =>
    deletes.some(({ start, end }) => (end === "" ? key === start : start <= key && key < end));
  const puts: string[] = [];
  const addPut = (key: string, isSafe: boolean): void => {
    if ((puts.includes(key) && !isSafe) || isDeleted(key)) throw RPC_ERRORS.duplicateKey;
    puts.push(key);
  };
  for (const { requestTxn } of ops) {
    if (requestTxn === undefined) continue;
    const [then, otherwise] = [writes(requestTxn.success), writes(requestTxn.failure)];
    for (const key of new Set(then.puts)) addPut(key, false);
    for (const key of new Set(otherwise.puts)) addPut(key, then.puts.includes(key));
    deletes.push(...then.deletes, ...otherwise.deletes);
  }
  for (const { requestPut } of ops) if (requestPut !== undefined) addPut(latin1Of(requestPut.key), false);
  return { puts, deletes };
}

test("duplicates are those that etcd finds", () => {
  fc.assert(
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
      const found = refusal(request);
      expect(found === RPC_ERRORS.invalidSortOption.message ? expected : found).toBe(expected);
    }),
    { numRuns: 2000 },
  );
});

test("transactions deep inside of each other cost no more than flat ones", () => {
  // Each level writes, so that sets are joined at each of them: with all sets copied this would be 60 times 50,000 keys.
  const bottom = (at: number): RequestOp =>
    txnOp(txnOf(Array.from({ length: 50 }, (_, key) => putOp(`${at}/${key}`))));
  const middle = (at: number): RequestOp =>
    txnOp(txnOf(Array.from({ length: 50 }, (_, key) => bottom(at * 50 + key))));
  let request = txnOf(Array.from({ length: 20 }, (_, at) => middle(at)));
  for (let level = 0; level < 60; level += 1)
    request = txnOf([txnOp(request), deleteOp(`x${level}`), putOp(`y${level}`)]);
  expect(refusal(request, 1000)).toBeUndefined();
});

test("only ranges read; a transaction inside counts as a write", () => {
  expect(isReadOnlyTxn(txnOf([rangeOp("a")], [], [rangeOp("b")]))).toBe(true);
  expect(isReadOnlyTxn(txnOf([]))).toBe(true);
  expect(isReadOnlyTxn(txnOf([rangeOp("a")], [], [putOp("b")]))).toBe(false);
  expect(isReadOnlyTxn(txnOf([txnOp(txnOf([rangeOp("a")]))]))).toBe(false);
  expect(isReadOnlyTxn(txnOf([newRequestOp()]))).toBe(false);
});

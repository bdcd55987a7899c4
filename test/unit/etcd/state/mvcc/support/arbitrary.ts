/** Generates requests of all kinds on only a few keys, so that they conflict. */
import * as fc from "fast-check";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import {
  type Compare,
  newCompare,
  newDeleteRangeRequest,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newTxnRequest,
  type RequestOp,
  type TxnRequest,
} from "#wire/proto/gen/rpc.ts";

export const KEYS: readonly string[] = ["\0", "a", "a\0", "ab", "b", "c", "\xff", "\xff\xff"];
/** The last of these leases is never granted. */
export const LEASES: readonly bigint[] = [1n, -2n, 7n];

export const key = fc.constantFrom(...KEYS);
/** No range end, an open one, or another key, which may also sort before the start. */
export const rangeEnd = fc.oneof(fc.constantFrom("", "\0", "\0"), key);
const bytes = (text: fc.Arbitrary<string>): fc.Arbitrary<Uint8Array> => text.map(encodeLatin1);
const value = bytes(fc.constantFrom("", "x", "y", "\xff"));
/** A revision in a history of a few dozen, most often 0. */
const revision = fc.oneof(fc.constant(0), fc.constant(0), fc.integer({ min: -1, max: 40 }));
const rarely = fc.integer({ max: 4, min: 0 }).map((chance) => chance === 0);

export const range = fc
  .record({
    key: bytes(key),
    rangeEnd: bytes(rangeEnd),
    limit: fc.integer({ min: -1, max: 4 }),
    revision,
    sortOrder: fc.integer({ min: 0, max: 3 }),
    sortTarget: fc.oneof({ weight: 40, arbitrary: fc.integer({ min: 0, max: 4 }) }, fc.constantFrom(-1, 5)),
    keysOnly: rarely,
    countOnly: rarely,
    minModRevision: revision,
    maxModRevision: revision,
    minCreateRevision: revision,
    maxCreateRevision: revision,
  })
  .map(newRangeRequest);

export const put = fc
  .record({
    key: bytes(key),
    value,
    lease: fc.oneof({ weight: 3, arbitrary: fc.constant(0n) }, fc.constantFrom(...LEASES)),
    prevKv: fc.boolean(),
    ignoreValue: rarely,
    ignoreLease: rarely,
  })
  .map(newPutRequest);

export const deleteRange = fc
  .record({ key: bytes(key), rangeEnd: bytes(rangeEnd), prevKv: fc.boolean() })
  .map(newDeleteRangeRequest);

const compare: fc.Arbitrary<Compare> = fc
  .record({
    key: bytes(key),
    rangeEnd: bytes(fc.oneof({ weight: 2, arbitrary: fc.constant("") }, rangeEnd)),
    result: fc.integer({ min: 0, max: 4 }),
    target: fc.integer({ min: 0, max: 5 }),
  })
  .chain((fields) =>
    fc
      .oneof(
        fc.constant({}),
        fc.integer({ min: 0, max: 3 }).map((version) => ({ version })),
        fc.integer({ min: 0, max: 20 }).map((createRevision) => ({ createRevision })),
        fc.integer({ min: 0, max: 20 }).map((modRevision) => ({ modRevision })),
        value.map((given) => ({ value: given })),
        fc.constantFrom(0n, ...LEASES).map((lease) => ({ lease })),
      )
      .map((union) => newCompare({ ...fields, ...union })),
  );

const leaf: fc.Arbitrary<RequestOp> = fc.oneof(
  range.map((requestRange) => newRequestOp({ requestRange })),
  put.map((requestPut) => newRequestOp({ requestPut })),
  put.map((requestPut) => newRequestOp({ requestPut })),
  deleteRange.map((requestDeleteRange) => newRequestOp({ requestDeleteRange })),
);

const txnArbitrary = (op: fc.Arbitrary<RequestOp>): fc.Arbitrary<TxnRequest> =>
  fc
    .record({
      compare: fc.array(compare, { maxLength: 2 }),
      success: fc.array(op, { maxLength: 4 }),
      failure: fc.array(op, { maxLength: 3 }),
    })
    .map(newTxnRequest);
const withTxn = (op: fc.Arbitrary<RequestOp>): fc.Arbitrary<RequestOp> =>
  fc.oneof(
    { weight: 3, arbitrary: leaf },
    txnArbitrary(op).map((requestTxn) => newRequestOp({ requestTxn })),
  );

export const txn = txnArbitrary(withTxn(withTxn(leaf)));

export const readTxn = txnArbitrary(range.map((requestRange) => newRequestOp({ requestRange })));

/** Generates requests of all kinds on only a few keys, so that they conflict. */

import { create, type UnknownEnum } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import {
  type Compare,
  CompareSchema,
  DeleteRangeRequestSchema,
  PutRequestSchema,
  RangeRequestSchema,
  type RequestOp,
  RequestOpSchema,
  type TxnRequest,
  TxnRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { unknownEnum } from "./requests.ts";

const KEYS: readonly string[] = ["\0", "a", "a\0", "ab", "b", "c", "\xff", "\xff\xff"];
/** The last of these leases is never granted. */
export const LEASES: readonly bigint[] = [1n, -2n, 7n];

export const key = fc.constantFrom(...KEYS);
/** No range end, an open one, or another key, which may also sort before the start. */
export const rangeEnd = fc.oneof(fc.constantFrom("", "\0", "\0"), key);
const bytes = (text: fc.Arbitrary<string>): fc.Arbitrary<Uint8Array> => text.map(encodeLatin1);
const value = bytes(fc.constantFrom("", "x", "y", "\xff"));
/** A revision in a history of a few dozen, most often 0. */
const revision = fc.oneof(fc.constant(0), fc.constant(0), fc.integer({ min: -1, max: 40 })).map(BigInt);
/** Also generates values that the enum does not define. */
export const asEnum = (numbers: fc.Arbitrary<number>): fc.Arbitrary<UnknownEnum> => numbers.map(unknownEnum);
const rarely = fc.integer({ max: 4, min: 0 }).map((chance) => chance === 0);

export const range = fc
  .record({
    key: bytes(key),
    rangeEnd: bytes(rangeEnd),
    limit: fc.integer({ min: -1, max: 4 }).map(BigInt),
    revision,
    sortOrder: asEnum(fc.integer({ min: 0, max: 3 })),
    sortTarget: asEnum(
      fc.oneof({ weight: 40, arbitrary: fc.integer({ min: 0, max: 4 }) }, fc.constantFrom(-1, 5)),
    ),
    keysOnly: rarely,
    countOnly: rarely,
    minModRevision: revision,
    maxModRevision: revision,
    minCreateRevision: revision,
    maxCreateRevision: revision,
  })
  .map((fields) => create(RangeRequestSchema, fields));

export const put = fc
  .record({
    key: bytes(key),
    value,
    lease: fc.oneof({ weight: 3, arbitrary: fc.constant(0n) }, fc.constantFrom(...LEASES)),
    prevKv: fc.boolean(),
    ignoreValue: rarely,
    ignoreLease: rarely,
  })
  .map((fields) => create(PutRequestSchema, fields));

export const deleteRange = fc
  .record({ key: bytes(key), rangeEnd: bytes(rangeEnd), prevKv: fc.boolean() })
  .map((fields) => create(DeleteRangeRequestSchema, fields));

const compare: fc.Arbitrary<Compare> = fc
  .record({
    key: bytes(key),
    rangeEnd: bytes(fc.oneof({ weight: 2, arbitrary: fc.constant("") }, rangeEnd)),
    result: asEnum(fc.integer({ min: 0, max: 4 })),
    target: asEnum(fc.integer({ min: 0, max: 5 })),
  })
  .chain((fields) =>
    fc
      .oneof(
        fc.constant({ case: undefined }),
        fc.record({ case: fc.constant("version"), value: fc.bigInt({ min: 0n, max: 3n }) }),
        fc.record({ case: fc.constant("createRevision"), value: fc.bigInt({ min: 0n, max: 20n }) }),
        fc.record({ case: fc.constant("modRevision"), value: fc.bigInt({ min: 0n, max: 20n }) }),
        fc.record({ case: fc.constant("value"), value }),
        fc.record({ case: fc.constant("lease"), value: fc.constantFrom(0n, ...LEASES) }),
      )
      .map((targetUnion) => create(CompareSchema, { ...fields, targetUnion })),
  );

const leaf: fc.Arbitrary<RequestOp> = fc.oneof(
  range.map((requestRange) =>
    create(RequestOpSchema, { request: { case: "requestRange", value: requestRange } }),
  ),
  put.map((requestPut) => create(RequestOpSchema, { request: { case: "requestPut", value: requestPut } })),
  put.map((requestPut) => create(RequestOpSchema, { request: { case: "requestPut", value: requestPut } })),
  deleteRange.map((requestDeleteRange) =>
    create(RequestOpSchema, { request: { case: "requestDeleteRange", value: requestDeleteRange } }),
  ),
);

const txnArbitrary = (op: fc.Arbitrary<RequestOp>): fc.Arbitrary<TxnRequest> =>
  fc
    .record({
      compare: fc.array(compare, { maxLength: 2 }),
      success: fc.array(op, { maxLength: 4 }),
      failure: fc.array(op, { maxLength: 3 }),
    })
    .map((fields) => create(TxnRequestSchema, fields));
const withTxn = (op: fc.Arbitrary<RequestOp>): fc.Arbitrary<RequestOp> =>
  fc.oneof(
    { weight: 3, arbitrary: leaf },
    txnArbitrary(op).map((requestTxn) =>
      create(RequestOpSchema, { request: { case: "requestTxn", value: requestTxn } }),
    ),
  );

export const txn = txnArbitrary(withTxn(withTxn(leaf)));

export const readTxn = txnArbitrary(
  range.map((requestRange) =>
    create(RequestOpSchema, { request: { case: "requestRange", value: requestRange } }),
  ),
);

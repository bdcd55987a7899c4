import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import {
  DeleteRangeRequestSchema,
  LeaseGrantRequestSchema,
  PutRequestSchema,
  RequestOpSchema,
  TxnRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { estimateQuotaCost } from "#etcd-core/state/v3-machine.ts";

const put = create(PutRequestSchema, { key: new Uint8Array(3), value: new Uint8Array(10) });
const op = create(RequestOpSchema, { request: { case: "requestPut", value: put } });

test("a put's quota cost is its key and value plus 256 bytes, and a lease's is 64 bytes", () => {
  expect(estimateQuotaCost("put", put)).toBe(269);
  expect(estimateQuotaCost("leaseGrant", create(LeaseGrantRequestSchema))).toBe(64);
  expect(estimateQuotaCost("deleteRange", create(DeleteRangeRequestSchema))).toBe(0);
});

test("a transaction's quota cost is its larger branch, excluding nested transactions", () => {
  const nested = create(RequestOpSchema, { request: { case: "requestTxn", value: { success: [op] } } });
  expect(
    estimateQuotaCost("txn", create(TxnRequestSchema, { success: [op], failure: [op, nested, op] })),
  ).toBe(538);
  expect(estimateQuotaCost("txn", create(TxnRequestSchema, { success: [nested] }))).toBe(0);
});

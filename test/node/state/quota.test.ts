import { expect, test } from "vitest";
import { quotaCostOf } from "#node/state/quota.ts";
import {
  newDeleteRangeRequest,
  newLeaseGrantRequest,
  newPutRequest,
  newRequestOp,
  newTxnRequest,
} from "#wire/proto/gen/rpc.ts";

const put = newPutRequest({ key: new Uint8Array(3), value: new Uint8Array(10) });
const op = newRequestOp({ requestPut: put });

test("a put's quota cost is its key and value plus 256 bytes, and a lease's is 64 bytes", () => {
  expect(quotaCostOf("put", put)).toBe(269);
  expect(quotaCostOf("leaseGrant", newLeaseGrantRequest())).toBe(64);
  expect(quotaCostOf("deleteRange", newDeleteRangeRequest())).toBe(0);
});

test("a transaction's quota cost is its larger branch, excluding nested transactions", () => {
  const nested = newRequestOp({ requestTxn: newTxnRequest({ success: [op] }) });
  expect(quotaCostOf("txn", newTxnRequest({ success: [op], failure: [op, nested, op] }))).toBe(538);
  expect(quotaCostOf("txn", newTxnRequest({ success: [nested] }))).toBe(0);
});

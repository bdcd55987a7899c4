import { expect, test } from "vitest";
import { estimateQuotaCost } from "#etcd/state/v3-machine.ts";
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
  expect(estimateQuotaCost("put", put)).toBe(269);
  expect(estimateQuotaCost("leaseGrant", newLeaseGrantRequest())).toBe(64);
  expect(estimateQuotaCost("deleteRange", newDeleteRangeRequest())).toBe(0);
});

test("a transaction's quota cost is its larger branch, excluding nested transactions", () => {
  const nested = newRequestOp({ requestTxn: newTxnRequest({ success: [op] }) });
  expect(estimateQuotaCost("txn", newTxnRequest({ success: [op], failure: [op, nested, op] }))).toBe(538);
  expect(estimateQuotaCost("txn", newTxnRequest({ success: [nested] }))).toBe(0);
});

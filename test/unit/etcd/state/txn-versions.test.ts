/** Members diverge unless they reject the same transactions as the etcd of their cluster version. */
import { expect, test } from "vitest";
import {
  newAuthUserAddRequest,
  newPutRequest,
  newRangeRequest,
  newRequestOp,
  newTxnRequest,
} from "#wire/proto/gen/rpc.ts";
import { buildRaftRequest, bytes, Member } from "./support/member.ts";

const put = newRequestOp({ requestPut: newPutRequest({ key: bytes("a") }) });
const range = (revision: number) =>
  newRequestOp({ requestRange: newRangeRequest({ key: bytes("a"), revision }) });
const nested = newRequestOp({ requestTxn: newTxnRequest({ success: [put] }) });

test.for([
  ["a forbidden nested put", "guest", [nested], ["3.6.0", "3.7.0"]],
  ["a forbidden range", "guest", [range(0)], ["3.7.0"]],
  ["a range in the future", "root", [put, range(99)], ["3.7.0"]],
  ["permitted operations", "root", [nested, range(0)], []],
] as const)(
  "each cluster version treats a peer's transaction with %s as etcd does",
  ([, user, success, rejectedBy]) => {
    const member = new Member();
    for (const name of ["root", "guest"]) member.mustServe("authUserAdd", newAuthUserAddRequest({ name }));
    member.mustServe("authUserGrantRole", { user: "root", role: "root" });
    member.mustServe("authEnable", {});
    const request = buildRaftRequest("txn", newTxnRequest({ success }), member.as(user));
    const rejects = (clusterVersion: string): boolean =>
      member.apply(request, { clusterVersion }).type === "rejected";
    expect(["3.5.0", "3.6.0", "3.7.0"].filter(rejects)).toEqual(rejectedBy);
  },
);

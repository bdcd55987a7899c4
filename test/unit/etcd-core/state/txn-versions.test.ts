/** Members diverge unless they reject the same transactions as the etcd of their cluster version. */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { RequestOpSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { buildRaftRequest, bytes, Member } from "./support/member.ts";

const put = create(RequestOpSchema, { request: { case: "requestPut", value: { key: bytes("a") } } });
const range = (revision: bigint) =>
  create(RequestOpSchema, { request: { case: "requestRange", value: { key: bytes("a"), revision } } });
const nested = create(RequestOpSchema, { request: { case: "requestTxn", value: { success: [put] } } });

test.for([
  ["a forbidden nested put", "guest", [nested], ["3.6.0", "3.7.0"]],
  ["a forbidden range", "guest", [range(0n)], ["3.7.0"]],
  ["a range in the future", "root", [put, range(99n)], ["3.7.0"]],
  ["permitted operations", "root", [nested, range(0n)], []],
] as const)(
  "each cluster version treats a peer's transaction with %s as etcd does",
  ([, user, success, rejectedBy]) => {
    const member = new Member();
    for (const name of ["root", "guest"]) member.mustServe("authUserAdd", { name });
    member.mustServe("authUserGrantRole", { user: "root", role: "root" });
    member.mustServe("authEnable", {});
    const request = buildRaftRequest("txn", { success: [...success] }, member.as(user));
    const rejects = (clusterVersion: string): boolean =>
      member.apply(request, { clusterVersion }).type === "rejected";
    expect(["3.5.0", "3.6.0", "3.7.0"].filter(rejects)).toEqual(rejectedBy);
  },
);

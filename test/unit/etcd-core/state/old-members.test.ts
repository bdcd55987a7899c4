import { expect, test } from "vitest";
import { buildPasswordFields, canBeProposed, mayHaveOldMembers } from "#etcd-core/state/old-members.ts";

test("a cluster below 3.5, or without a version yet, may have etcd 3.4 members", () => {
  expect(["3.4.0", "3.0.0", "2.3.0", undefined].map(mayHaveOldMembers)).toEqual([true, true, true, true]);
  expect(["3.5.0", "3.6.0", "4.0.0"].map(mayHaveOldMembers)).toEqual([false, false, false]);
});

test("requests that would crash etcd 3.4 are not proposed in a 3.4 cluster", () => {
  const kinds = [
    "authStatus",
    "clusterVersionSet",
    "clusterMemberAttrSet",
    "downgradeInfoSet",
    "put",
    "authEnable",
  ] as const;
  expect(kinds.map((kind) => canBeProposed(kind, "3.4.0"))).toEqual([false, false, false, false, true, true]);
  expect(kinds.map((kind) => canBeProposed(kind, "3.5.0"))).toEqual(Array(6).fill(true));
});

test("a 3.4 cluster gets the plain password and its hash, a 3.5 cluster only the hash", () => {
  expect(buildPasswordFields("secret", "aGFzaA==", "3.4.0")).toEqual({
    password: "secret",
    hashedPassword: "aGFzaA==",
  });
  expect(buildPasswordFields("secret", "aGFzaA==", "3.5.0")).toEqual({
    password: "",
    hashedPassword: "aGFzaA==",
  });
});

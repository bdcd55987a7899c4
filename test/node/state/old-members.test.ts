import { expect, test } from "vitest";
import { canBeProposed, mayHaveOldMembers, passwordFields } from "#node/state/old-members.ts";

test("a cluster below 3.5, or of no version yet, may have members of 3.4", () => {
  expect(["3.4.0", "3.0.0", "2.3.0", undefined].map(mayHaveOldMembers)).toEqual([true, true, true, true]);
  expect(["3.5.0", "3.6.0", "4.0.0"].map(mayHaveOldMembers)).toEqual([false, false, false]);
});

test("what they stop at is not proposed to them", () => {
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

test("they get the password itself, others its hash alone", () => {
  expect(passwordFields("secret", "aGFzaA==", "3.4.0")).toEqual({
    password: "secret",
    hashedPassword: "aGFzaA==",
  });
  expect(passwordFields("secret", "aGFzaA==", "3.5.0")).toEqual({ password: "", hashedPassword: "aGFzaA==" });
});

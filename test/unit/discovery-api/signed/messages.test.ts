import { expect, test } from "vitest";
import { hasSameMembers, isNewerReport, type ReportedMember } from "#discovery-api/signed/messages.ts";
import { member, report } from "#test/unit/discovery/support/signed-messages.ts";

test("reports are ordered by generation and then by sequence, and a replay is not newer", () => {
  const at = (generation: number, sequence: number) => ({
    ...report(0, sequence, { generation }),
    token: "",
  });
  const others = [undefined, at(1, 9), at(2, 4), at(2, 5), at(2, 6), at(3, 1)];
  expect(others.map((other) => isNewerReport(at(2, 5), other))).toEqual([
    true,
    true,
    true,
    false,
    false,
    false,
  ]);
});

test("two lists have the same members in any order, but not if one lacks a member", () => {
  const both = [member(1), member(2)];
  expect(hasSameMembers(both, both.toReversed())).toBe(true);
  expect([hasSameMembers(both, [member(1)]), hasSameMembers([member(1)], both)]).toEqual([false, false]);
});

test.for<Partial<ReportedMember>>([
  { id: "f" },
  { name: "other" },
  { peerUrls: ["http://other:1"] },
  { clientUrls: [] },
  { isLearner: true },
  { agentPort: 2385 },
])("a list whose member has changed to %j is another list", (change) => {
  expect(hasSameMembers([member(1), member(2)], [member(1), member(2, change)])).toBe(false);
});

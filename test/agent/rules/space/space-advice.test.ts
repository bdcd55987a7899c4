import { expect, test } from "vitest";
import { adviseFull } from "#agent/rules/space/space-advice.ts";
import { makeMachine, makeMember, makeSurvivor } from "../builders.ts";
import { makeSized } from "./other-members.ts";

const LEADER = makeMachine(1, { member: makeSized(500, 500, { revision: 9 }), managesSpace: true });
const AS_LEARNER = { clusterId: "c1", members: [makeMember(2, { isLearner: true })] };

test.for([
  [{ member: makeSized(500, 500, { quotaBytes: 500e6 }) }, "raise its --quota-backend-bytes"],
  [{ member: makeSized(950), freeBytes: 1e8 }, "free some space on its disk"],
  [{ member: makeSized(950, 500) }, "run `quorate ctl defrag --cluster`"],
  [{ member: makeSized(950, 500, { cluster: AS_LEARNER }) }, "run `quorate ctl member promote a2` and"],
] as const)(
  "if only another member is full, the advice names it and discards nothing (case %#)",
  ([more, step]) => {
    const advice = adviseFull(LEADER, [LEADER, makeSurvivor(2, {}, more)]);
    expect(advice).toContain("m2 is still full");
    expect(advice).toContain(step);
    expect(advice).not.toMatch(/compaction|delete/);
  },
);

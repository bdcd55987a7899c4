import { expect, test } from "vitest";
import { judge } from "./members.ts";

const FULL = { alarms: [{ member: "a2", type: "NOSPACE" }] };
const sized = (dbBytes: number, more = {}) => ({
  database: { dbBytes, quotaBytes: 1000, revision: 9, managesSpace: true, ...more },
});

test.for([
  [sized(500, { quotaBytes: 500 }), "raise its --quota-backend-bytes"],
  [sized(950, { lacksRoomForCopy: true }), "free some space on its disk"],
  [sized(950), "run `quorate ctl defrag --cluster`"],
  [{ ...sized(950), isLearner: true }, "run `quorate ctl member promote a2` and"],
] as const)(
  "if only another member is full, the advice names it and discards nothing (case %#)",
  ([second, step]) => {
    const advice = judge([sized(500), second], { ...FULL, size: 1 }).findings[0]?.advice;
    expect(advice).toContain("m2 is still full");
    expect(advice).toContain(step);
    expect(advice).not.toMatch(/compaction|delete/);
  },
);

test("three databases near their quota are one warning, and three NOSPACE alarms one error", () => {
  expect(judge([sized(699), sized(699), sized(699)]).findings).toEqual([]);
  const near = [sized(700), sized(990), sized(800)];
  expect(judge(near)).toMatchObject({
    state: "healthy",
    findings: [{ code: "quota_near", problem: expect.stringContaining("m2 uses 99%") as string }],
  });
  const alarms = ["a1", "a2", "a3"].map((member) => ({ member, type: "NOSPACE" }));
  expect(judge(near, { alarms }).findings).toMatchObject([
    { code: "alarm_nospace", machines: ["m1", "m2", "m3"] },
  ]);
});

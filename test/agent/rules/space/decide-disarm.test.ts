import { expect, test } from "vitest";
import { decideDisarm } from "#agent/rules/space/decide-disarm.ts";
import { makeContact } from "../builders.ts";
import { asLearner, DOWN, makeOther, makeSized, WITHOUT_AGENT } from "./other-members.ts";

const LEADER = makeSized(500);
const FULL = makeOther(3, makeSized(900));
const JOINING = { ...makeContact(3), step: "promote", voters: 0 } as const;

test.for([
  ["has room", makeOther(3, makeSized(899)), "disarm"],
  ["is down", DOWN, "disarm"],
  ["is full", FULL, "wait"],
  ["runs without its agent", WITHOUT_AGENT, "wait"],
  ["is an operator's full learner", asLearner(FULL), "wait"],
] as const)("whether the alarm is disarmed while a member %s", ([, third, type]) => {
  expect(decideDisarm(LEADER, [makeOther(2), third], undefined).type).toBe(type);
});

test("a joining learner that is full is dealt with only once the voters have room", () => {
  const learner = asLearner(FULL);
  const decide = (voterMb: number) =>
    decideDisarm(LEADER, [learner, makeOther(2, makeSized(voterMb))], JOINING);
  expect(decide(500)).toEqual({ type: "learner", member: learner.member, canShrink: true });
  expect(decide(990).type).toBe("wait");
});

test.for([
  ["its quota is too small", makeOther(3, makeSized(500, 500, { quotaBytes: 550e6 }))],
  ["its agent does not defragment", makeOther(3, makeSized(900), { managesSpace: false })],
  ["its disk has no room for a copy", makeOther(3, makeSized(900), { freeBytes: 1e8 })],
] as const)("a full learner cannot shrink if %s", ([, other]) => {
  expect(decideDisarm(LEADER, [asLearner(other)], JOINING)).toMatchObject({
    type: "learner",
    canShrink: false,
  });
});

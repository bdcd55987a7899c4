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
  expect(decide(500)).toEqual({ type: "learner", member: learner.member, fits: true });
  expect(decide(990).type).toBe("wait");
});

test("a learner whose quota is too small for the leader's database does not fit", () => {
  const learner = asLearner(makeOther(3, makeSized(500, 500, { quotaBytes: 550e6 })));
  expect(decideDisarm(LEADER, [learner], JOINING)).toMatchObject({ type: "learner", fits: false });
});

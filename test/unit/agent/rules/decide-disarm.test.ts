import { expect, test } from "vitest";
import { decideDisarm } from "#agent/rules/space.ts";
import { makeContact } from "./builders.ts";
import { asLearner, DOWN, makeOther, makeSized, WITHOUT_AGENT } from "./other-members.ts";

const FULL = makeOther(3, makeSized(900));
const JOINING = { ...makeContact(3), step: "promote", voters: 0 } as const;

test.for([
  ["has room", makeOther(3, makeSized(899)), "disarm"],
  ["is down", DOWN, "disarm"],
  ["is full, but has no quota yet", makeOther(3, makeSized(1200, 500, { isQuotaLifted: true })), "disarm"],
  ["is full", FULL, "wait"],
  ["runs without its agent", WITHOUT_AGENT, "wait"],
  ["is an operator's full learner", asLearner(FULL), "wait"],
] as const)("whether the alarm is disarmed while a member %s", ([, third, type]) => {
  expect(decideDisarm([makeOther(2), third], undefined).type).toBe(type);
});

test("a joining learner that is full is removed, but only once the voters have room", () => {
  const learner = asLearner(FULL);
  const decide = (voterMb: number) => decideDisarm([learner, makeOther(2, makeSized(voterMb))], JOINING);
  expect(decide(500)).toEqual({ type: "remove", member: learner.member });
  expect(decide(990).type).toBe("wait");
});

import { expect, test } from "vitest";
import { HandOverRule } from "#agent/rules/health/hand-over.ts";
import type { MemberStatus } from "#agent/rules/machine-status.ts";
import { makeMachine, makeMember } from "#test/unit/agent/rules/builders.ts";

const STUCK: MemberStatus = { role: "leader", serves: false, isAdvancing: false };
const SERVES: MemberStatus = { role: "follower", serves: true };
const SLOW: MemberStatus = { role: "follower", serves: false };
const LEADS: MemberStatus = { role: "leader", serves: true };
const UNKNOWN: MemberStatus = { ...STUCK, role: "unknown" };

/** This machine's member, and then the other voters. A silent agent is undefined. */
type Round = readonly [MemberStatus, ...(MemberStatus | undefined)[]];

/** Runs one round a second, and returns the hand-overs as `SECOND:NAME`. */
function recordHandOvers(seconds: number, getRound: (second: number) => Round): string[] {
  const rule = new HandOverRule();
  return Array.from({ length: seconds }).flatMap((_, second) => {
    const [own, ...rest] = getRound(second);
    const others = rest.map((member, at) => ({
      member: makeMember(at + 2),
      status: member && makeMachine(at + 2, { member }),
    }));
    const successor = rule.decide(makeMachine(1, { member: own }), others, second * 1000);
    return successor === undefined ? [] : [`${second}:${successor.name}`];
  });
}

test.for<[string, Round, string]>([
  ["both other voters serve", [STUCK, SERVES, SERVES], "m2"],
  ["three of five voters serve", [STUCK, undefined, SERVES, SERVES, SERVES], "m3"],
  ["it cannot tell its role, and all others follow", [UNKNOWN, SERVES, SERVES], "m2"],
])("a stuck leader hands over after five seconds if %s", ([, round, name]) => {
  expect(recordHandOvers(10, () => round)).toEqual([`5:${name}`]);
});

test.for<[string, Round]>([
  ["it serves", [LEADS, SERVES, SERVES]],
  ["its agent cannot try a read", [{ role: "leader" }, SERVES, SERVES]],
  ["it is slow, but advances", [{ ...STUCK, isAdvancing: true }, SERVES, SERVES]],
  ["it only follows", [SLOW, SERVES, SERVES]],
  ["all members are slow", [STUCK, SLOW, SLOW]],
  ["the others only claim to follow", [STUCK, { role: "follower" }, { role: "follower" }]],
  ["it is alone", [STUCK]],
  ["its vote is needed among two", [STUCK, SERVES]],
  ["its vote may be needed among three", [STUCK, SERVES, undefined]],
  ["the others have elected a new leader", [STUCK, SERVES, LEADS]],
  ["it cannot tell its role, and a silent member may lead", [UNKNOWN, undefined, SERVES, SERVES, SERVES]],
])("a member does not hand over if %s", ([, round]) => {
  expect(recordHandOvers(60, () => round)).toEqual([]);
});

test("a leader does not hand over to members that only serve now and then", () => {
  expect(recordHandOvers(60, (second) => [STUCK, second % 4 === 0 ? SLOW : SERVES, SERVES])).toEqual([]);
});

test("a stuck leader tries again if it still leads, or is elected again", () => {
  const getRound = (second: number): Round => [second >= 12 && second < 20 ? SLOW : STUCK, SERVES, SERVES];
  expect(recordHandOvers(26, getRound)).toEqual(["5:m2", "11:m2", "25:m2"]);
});

test("a member that has recovered as a follower does not hand over for ten minutes", () => {
  const getRound = (second: number): Round => [second === 6 ? SERVES : STUCK, SERVES, SERVES];
  expect(recordHandOvers(615, getRound)).toEqual(["5:m2", "611:m2"]);
});

test("a hand-over that has not moved the leadership causes no pause", () => {
  const getRound = (second: number): Round => [second === 6 ? LEADS : STUCK, SERVES, SERVES];
  expect(recordHandOvers(15, getRound)).toEqual(["5:m2", "12:m2"]);
});

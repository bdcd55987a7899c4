import { expect, test } from "vitest";
import { Departure, type ShrinkingCluster } from "#agent/membership/departure.ts";
import { type Removal, shrinkCluster } from "#agent/membership/remove-members.ts";
import { withLeft } from "#agent/rules/membership/cluster-keys.ts";
import { decideLeave, type LeaderSurvey, type LeaveGoal } from "#agent/rules/membership/decide-leave.ts";
import { createAbortableClock } from "#agent/system/abort.ts";

/** Each word is a member's name. The marks are `*` leader, `-` unhealthy, `+` joining learner, `!` unhealthy joining learner and `?` other learner. */
function parseSurvey(text: string): LeaderSurvey {
  const words = text.split(" ");
  const members = words.map((word, at) => ({
    id: String(at + 1),
    name: word.replace(/\W/, ""),
    peerUrls: [word],
    clientUrls: [],
    isLearner: /[+!?]/.test(word),
  }));
  const peerUrls = words.filter((word) => /[+!]/.test(word));
  return {
    members,
    record: { step: "promote", name: "", peerUrls, voters: 0 },
    leaderId: String(words.findIndex((word) => word.endsWith("*")) + 1),
    healthy: new Set(members.filter((_, at) => !/[-!]/.test(words[at] ?? "")).map(({ id }) => id)),
  };
}

function decide(goal: LeaveGoal, members: string, isUrgent = false): string {
  const decision = decideLeave(goal, parseSurvey(members), isUrgent);
  return `${decision.type} ${"member" in decision ? decision.member.name : "reason" in decision ? decision.reason : ""}`;
}

test.for([
  ["a b* c", "remove a"],
  ["a- b* c", "remove a"],
  ["a b*", "remove a"],
  ["a* b- c d e", "elect c"],
  ["a? b* c- d", "remove a"],
  ["a b* c d?", "remove a"],
  ["a b* c+", "wait learner c (3) is joining"],
  ["a*", "reject a (1) is the only voting member"],
  ["a* b?", "reject a (1) is the only voting member"],
  [
    "a b* c-",
    "reject without a (1), only 1 of 2 voting members would be healthy, which is no quorum; first start or remove c (3)",
  ],
  ["a b* c d- e-", "reject without a (1), only 2 of 4"],
] as const)("when the first of the members %s leaves, the step is: %s", ([members, step]) => {
  expect(decide({ id: "1" }, members)).toContain(step);
});

test("an urgent removal waits for neither a learner nor a new leader, but keeps the quorum", () => {
  expect(decide({ id: "1" }, "a* b c d+", true)).toBe("remove a");
  expect(decide({ id: "1" }, "a* b c-", true)).toMatch(/^reject/);
});

test.for(["a* b", "a* b c+", "a* b c d-"])(
  "even an urgent removal from %s moves the leadership, because the others might not manage an election",
  (members) => {
    expect(decide({ id: "1" }, members, true)).toBe("elect b");
  },
);

test.for([
  ["a b* c!", "remove c"],
  ["a b* c d- e!", "remove e"],
  ["a b* c+", "remove a"],
  ["a b* c d!", "remove a"],
] as const)(
  "an urgent removal from %s keeps the quorum even if a delayed promotion arrives: %s",
  ([members, step]) => {
    expect(decide({ id: "1" }, members, true)).toBe(step);
  },
);

test("a member still leaves after the learner that was in its way, and only the member is recorded as having left", async () => {
  let survey = parseSurvey("a b* c!");
  const marked: string[] = [];
  const cluster: ShrinkingCluster = {
    surveyLeader: () => Promise.resolve(survey),
    tryLock: () => Promise.resolve({ write: () => Promise.resolve(), release: () => Promise.resolve() }),
    moveLeader: () => Promise.resolve(),
    markLeft: ({ id }) => Promise.resolve(void marked.push(id)),
    isMarkedLeft: () => Promise.resolve(false),
    remove: (id) => {
      survey = { ...survey, members: survey.members.filter((member) => member.id !== id) };
      return Promise.resolve();
    },
  };
  const events = { onWait: () => {}, onLeaderMoved: () => {}, onRemoved: () => {} };
  await new Departure(cluster, { now: () => 0, sleep: () => Promise.resolve() }, events, 0).leave({
    name: "a",
    readSize: undefined,
  });
  expect(survey.members.map(({ name }) => name)).toEqual(["b"]);
  expect(marked).toEqual(["1"]);
});

test.for([
  ["e1* e10 e2 e9", "remove e10"],
  ["a b c d*", "elect a"],
  ["a* b c d- e", "remove d"],
  ["a- b* c d e", "hold a (1) would stay in the cluster, but is down or still joining"],
  ["a* b+ c d e", "hold b (2) would stay in the cluster, but is down or still joining"],
  ["a- b* c", "done"],
  ["a* b c d+", "remove d"],
  ["a* b c+", "done"],
  ["a* b c d?", "done"],
] as const)("when the members %s shrink to three, the step is: %s", ([members, step]) => {
  expect(decide({ size: 3 }, members).trim()).toBe(step);
});

test("a shrink does not lower the token's size while a member that would stay is down", async () => {
  const stop = new AbortController();
  const removal = {
    cluster: { members: [] },
    token: { read: () => expect.unreachable() },
    leader: { surveyLeader: () => Promise.resolve(parseSurvey("a- b* c d e")), close: () => {} },
    clock: createAbortableClock(stop.signal),
    signal: stop.signal,
    timeoutMs: 1000,
    note: () => stop.abort(),
  };
  await expect(shrinkCluster(removal as unknown as Removal, 3)).rejects.toThrow("a (1) would stay");
});

test("an alarm delays a removal, but not the repetition of a finished one", () => {
  const seen = { ...parseSurvey("a b* c"), alarm: "NOSPACE" };
  expect(decideLeave({ id: "1" }, seen, true)).toEqual({ type: "wait", reason: "NOSPACE" });
  expect(decideLeave({ id: "9" }, seen, true)).toEqual({ type: "done" });
});

test("a name that two members have removes neither", async () => {
  const cluster = { surveyLeader: () => Promise.resolve(parseSurvey("a a b*")) } as ShrinkingCluster;
  const events = { onWait: () => {}, onLeaderMoved: () => {}, onRemoved: () => {} };
  const departure = new Departure(cluster, { now: () => 0, sleep: () => Promise.resolve() }, events, 0);
  await expect(departure.leave({ name: "a", readSize: undefined })).rejects.toThrow(
    "a (1) and a (2) have the same name",
  );
});

test("the cluster remembers the last 64 members that have left, each once", () => {
  const ids = Array.from({ length: 70 }, (_, at) => (at + 1).toString(16));
  const value = [...ids, "46"].reduce(withLeft, "");
  expect(value.split(" ")).toEqual(ids.slice(6));
});

test("the leadership goes to the first healthy member by name", () => {
  expect(decide({ id: "1" }, "a* d c b-")).toBe("elect c");
});

test("a learner without a join record does not delay a removal", () => {
  expect(decideLeave({ id: "1" }, { ...parseSurvey("a b* c+"), record: undefined }, false).type).toBe(
    "remove",
  );
});

test("an urgent removal ignores a learner that has never started, because nobody promotes it", () => {
  expect(decide({ id: "1" }, "a b* !", true)).toBe("remove a");
});

test.for([
  ["a b* c", 3, "remove a"],
  ["a b* c d", 3, "remove a"],
  ["a? b*", 3, "remove a"],
  ["a*", 1, "reject a (1) is the only voting member"],
  ["a b*", 3, "hold the cluster has 2 of 3 voting members, so without a (1) only 1 healthy member would"],
  ["a b* c?", 3, "hold the cluster has 2 of 3 voting members, so"],
  ["a b* c+", 3, "hold the cluster has 2 of 3 voting members while learner c (3) is joining"],
  ["a b* c d e-", 5, "hold e (5) is not healthy, so without a (1) only 3 healthy members"],
  ["a b* c", "unknown", "hold the token's size is unknown"],
] as const)(
  "even an urgent removal from %s keeps the copies for size %s: %s",
  ([members, wantedSize, step]) => {
    expect(decide({ id: "1", wantedSize }, members, true)).toContain(step);
  },
);

test("a cluster that was grown by hand keeps the size in its record", () => {
  const record = { step: "done", name: "", peerUrls: [], voters: 5 } as const;
  expect(decideLeave({ id: "1", wantedSize: 3 }, { ...parseSurvey("a b* c d"), record }, false).type).toBe(
    "hold",
  );
});

test.for([
  ["a b*", true],
  ["a b* c-", false],
  ["a*", false],
] as const)("a removal from %s advises --force only if that would work", ([members, works]) => {
  const decision = decideLeave({ id: "1", wantedSize: 3 }, parseSurvey(members), false);
  expect("advice" in decision && decision.advice.includes("--force")).toBe(works);
  expect(decide({ id: "1" }, members).startsWith("reject")).toBe(!works);
});

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { getAlarmAdvice } from "#agent/rules/membership/cluster-keys.ts";
import { decideJoin, type Newcomer } from "#agent/rules/membership/decide-join.ts";
import { type AssessedSurvey, assessSurvey, type Liveness } from "#agent/rules/membership/liveness.ts";
import type { PeerTraffic } from "#agent/rules/membership/peer-traffic.ts";
import { listVoters, sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";

type TimedSurvey = Parameters<typeof assessSurvey>[1];

const AFTER_MS = 2000;
const ALIVE: Liveness = { type: "alive", reason: "answers" };
const UNKNOWN: Liveness = { type: "unknown", reason: "is unknown" };
const silent = (ms: number): Liveness => ({ type: "silent", sinceMs: -ms });
const DEAD = silent(AFTER_MS);
const REACHED = {
  id: "0",
  atMs: 0,
  unreached: undefined,
  willRestart: false,
  stalledMs: 0,
  appliedIndex: 0,
  snapshotBytes: 0,
};

const member = (at: number, isLearner = false): ReportedMember => ({
  id: String(at),
  name: `m${at}`,
  peerUrls: [`url${at}`],
  clientUrls: [],
  isLearner,
});
const newcomer = (changes: Partial<Newcomer> = {}): Newcomer => ({
  ...member(9),
  size: 3,
  replaceAfterMs: AFTER_MS,
  ...changes,
});

function observation(states: readonly Liveness[], learner = -1): AssessedSurvey {
  const members = states.map((_, at) => member(at, at === learner));
  return {
    members,
    record: undefined,
    answering: new Set(members.filter((_, at) => states[at] === ALIVE).map(({ id }) => id)),
    listening: new Set(),
    traffic: new Map(),
    hasLearners: true,
    startMs: 0,
    endMs: 0,
    quorumSinceMs: 0,
    liveness: new Map(states.map((state, at) => [String(at), state])),
    learner: { ...REACHED, id: String(learner) },
  };
}

function describeDecision(self: Newcomer, seen: AssessedSurvey, isAddRejected = false): string {
  const decision = decideJoin(self, seen, isAddRejected);
  return "member" in decision ? `${decision.type} ${decision.member.name}` : decision.type;
}

test("a wait for a silent member says how much time is left", () => {
  expect(decideJoin(newcomer(), observation([ALIVE, ALIVE, silent(500)]), false)).toMatchObject({
    leftMs: 1500,
  });
  expect(decideJoin(newcomer(), observation([ALIVE, ALIVE, UNKNOWN]), false)).not.toHaveProperty("leftMs");
});

test.for<[string, Partial<Newcomer>, Liveness[], string]>([
  ["reports a full cluster when no member is dead", {}, [ALIVE], "full"],
  ["waits when a member has not been silent long enough", {}, [silent(AFTER_MS - 1)], "wait"],
  ["waits when a member's liveness is unknown", {}, [UNKNOWN], "wait"],
  ["removes a dead member although another's liveness is unknown", {}, [UNKNOWN, DEAD, ALIVE], "remove m1"],
  ["removes the member that has been silent longest", {}, [DEAD, silent(9000), ALIVE], "remove m1"],
  [
    "prefers to remove a dead member with its own name",
    { name: "m0" },
    [DEAD, silent(9000), ALIVE],
    "remove m0",
  ],
  [
    "prefers to remove a dead member with its own peer URL",
    { peerUrls: ["url0"] },
    [DEAD, silent(9000), ALIVE],
    "remove m0",
  ],
  [
    "waits when the member with its name has only just died",
    { name: "m0" },
    [silent(1), DEAD, ALIVE],
    "wait",
  ],
  ["reports a full cluster when a live member has its name", { name: "m0", size: 5 }, [ALIVE], "full"],
  ["adds itself when the token's size was raised", { size: 5 }, [ALIVE], "add"],
])("a newcomer %s", ([, self, states, expected]) => {
  expect(describeDecision(newcomer(self), observation([...states, ALIVE, ALIVE]))).toBe(expected);
});

test("a vacancy is filled first, unless the cluster rejects that or has no learners", () => {
  const self = newcomer({ size: 5 });
  const seen = observation([DEAD, ALIVE, ALIVE, ALIVE]);
  expect(describeDecision(self, seen)).toBe("add");
  expect(describeDecision(self, seen, true)).toBe("remove m0");
  expect(describeDecision(self, { ...seen, hasLearners: false })).toBe("remove m0");
});

test("an operator's learner is not promoted", () => {
  const seen = observation([ALIVE, ALIVE, ALIVE], 0);
  expect(describeDecision(newcomer(), seen)).toBe("wait");
  expect(
    describeDecision(newcomer(), { ...seen, record: { ...member(0), step: "promote", voters: 0 } }),
  ).toBe("promote m0");
});

test("of members that died before the observation, the one with most failed sends is removed", () => {
  const leader = { isLeader: true, receivedBytes: new Map(), sendFailures: new Map([["1", 70]]) };
  const seen = { ...observation([DEAD, DEAD, ALIVE, ALIVE, ALIVE]), traffic: new Map([["2", leader]]) };
  expect(describeDecision(newcomer(), seen)).toBe("remove m1");
});

const situations = fc.record({
  self: fc
    .tuple(fc.nat(12), fc.nat(12), fc.nat(7))
    .map(([name, url, size]) => newcomer({ name: `m${name}`, peerUrls: [`url${url}`], size })),
  seen: fc
    .tuple(
      fc.array(fc.constantFrom(ALIVE, ALIVE, UNKNOWN, DEAD, silent(1), silent(9000)), { maxLength: 7 }),
      fc.nat(12),
    )
    .map(([states, learner]) => observation(states, learner)),
  isAddRefused: fc.boolean(),
});

test("a machine is added only to a vacancy, with no learner and no member of its name or address", async () => {
  const property = fc.property(situations, ({ self, seen, isAddRefused: isAddRejected }) => {
    fc.pre(describeDecision(self, seen, isAddRejected) === "add");
    expect(listVoters(seen.members).length).toBeLessThan(self.size);
    expect(
      seen.members.filter((each) => each.isLearner || each.name === self.name || sharesUrl(each, self)),
    ).toEqual([]);
  });
  await fc.assert(property, { numRuns: 300 });
});

test("a voter is removed only after the full silence, and while no learner is joining", async () => {
  const property = fc.property(situations, ({ self, seen, isAddRefused: isAddRejected }) => {
    const decision = decideJoin(self, seen, isAddRejected);
    fc.pre(decision.type === "remove" && !decision.member.isLearner);
    expect([DEAD, silent(9000)]).toContainEqual(seen.liveness.get(decision.member.id));
    expect(listVoters(seen.members)).toEqual(seen.members);
  });
  await fc.assert(property, { numRuns: 300 });
});

const DOUBTS = ["advances", "leaderHears", "followerHears", "noMetrics", "noCounters", "gap"] as const;

/**
 * Surveys a cluster once a second. ReportedMember 1 leads and member 0 is silent. Each entry of `doubts` adds a reason to doubt
 * that silence in its second.
 */
function runSurveys(
  doubts: readonly ((typeof DOUBTS)[number] | undefined)[],
  clockMs: number,
): TimedSurvey[] {
  return doubts.map((doubt, at) => {
    const count = (wanted: typeof doubt): number =>
      doubts.slice(0, at + 1).filter((each) => each === wanted).length;
    const makeTraffic = (isLeader: boolean, bytes: number): PeerTraffic => ({
      isLeader,
      receivedBytes: new Map(
        doubt === "noCounters"
          ? []
          : [
              ["0", bytes],
              [isLeader ? "2" : "1", at + 1],
            ],
      ),
      sendFailures: new Map(),
    });
    const traffic = new Map([["2", makeTraffic(false, count("followerHears"))]]);
    if (doubt !== "noMetrics") traffic.set("1", makeTraffic(true, count("leaderHears")));
    const startMs = clockMs + at * 1000 + count("gap") * 60_000;
    return {
      ...observation([UNKNOWN, ALIVE, ALIVE]),
      agents: new Map(
        doubt === "advances" ? [["0", { member: { role: "starting", isAdvancing: true } }]] : [],
      ),
      traffic,
      startMs,
      endMs: startMs,
    };
  });
}

test("any sign of life or gap in the evidence restarts the silence period, on any clock", async () => {
  const doubt = fc.constantFrom(...DOUBTS);
  const property = fc.property(
    fc.array(fc.option(doubt, { nil: undefined, freq: 2 })),
    doubt,
    fc.integer(),
    (history, last, clockMs) => {
      const after = (seconds: number): string | undefined => {
        const all = runSurveys(
          [...history, last, ...Array.from({ length: seconds }, () => undefined)],
          clockMs,
        );
        const seen = all.reduce<AssessedSurvey | undefined>(assessSurvey, undefined);
        return seen && describeDecision(newcomer(), seen);
      };
      expect([after(0), after(1)]).not.toContain("remove m0");
      expect(after(3)).toBe("remove m0");
    },
  );
  await fc.assert(property, { numRuns: 300 });
});

test("a voter that hangs is replaced although its port answers, and before a vacancy is filled", () => {
  const seen = { ...observation([DEAD, ALIVE, ALIVE, ALIVE]), answering: new Set(["0", "1", "2", "3"]) };
  expect(describeDecision(newcomer({ size: 5 }), seen)).toBe("remove m0");
  expect(decideJoin(newcomer(), seen, false).reason).toContain("m0 (0) is stuck");
  expect(describeDecision(newcomer({ peerUrls: ["url0"] }), seen)).toBe("full");
});

test("a voter that keeps exiting is replaced after the same time as a silent one", () => {
  const failFor = (ms: number) => observation([{ type: "failed", sinceMs: -ms }, ALIVE, ALIVE]);
  expect(decideJoin(newcomer(), failFor(500), false)).toMatchObject({ type: "wait", leftMs: 1500 });
  expect(describeDecision(newcomer(), failFor(AFTER_MS))).toBe("remove m0");
});

test.for([
  ["NOSPACE", "quorate status"],
  ["CORRUPT", "etcdctl alarm disarm"],
])("a newcomer names the alarm %s and how to clear it, unless that is not needed", ([name, command]) => {
  const alarm = getAlarmAdvice(["etcdserver: no leader", `memberID:7 alarm:${name} `]);
  expect(decideJoin(newcomer(), { ...observation([ALIVE, ALIVE, DEAD]), alarm }, false)).toEqual({
    type: "wait",
    reason: expect.stringMatching(`alarm ${name} blocks.*${command}`) as string,
  });
  expect(describeDecision(newcomer(), { ...observation([ALIVE, ALIVE, ALIVE]), alarm })).toBe("full");
});

test.for([
  [["1"], "unknown"],
  [["1", "2"], "silent"],
] as const)("when the leader of four voters has heard from %o, the fourth is %s", ([heard, expected]) => {
  const leader = {
    isLeader: true,
    receivedBytes: new Map(heard.map((id) => [id, 1])),
    sendFailures: new Map(),
  };
  const survey = { ...observation([ALIVE, ALIVE, ALIVE, UNKNOWN]), traffic: new Map([["0", leader]]) };
  expect(assessSurvey(assessSurvey(undefined, survey), survey).liveness.get("3")?.type).toBe(expected);
});

test("an error that is no alarm blocks nothing", () => {
  expect(getAlarmAdvice(["etcdserver: no leader"])).toBeUndefined();
});

test("an alarm of another kind is not mistaken for a full database", () => {
  expect(getAlarmAdvice(["memberID:7 alarm:NONE "])).toBeUndefined();
});

test("a spare waits while the cluster is full", () => {
  expect(describeDecision(newcomer({ isSpare: true }), observation([ALIVE, ALIVE, ALIVE]))).toBe("wait");
});

test("an interrupted replacement is finished although the cluster was larger than its token", () => {
  const record = { ...member(8), step: "add", voters: 4 } as const;
  expect(describeDecision(newcomer(), { ...observation([ALIVE, ALIVE, ALIVE]), record })).toBe("add");
});

test("a silent learner is removed at once only by the machine that has one of its addresses", () => {
  const seen = observation([silent(0), ALIVE, ALIVE], 0);
  expect(describeDecision(newcomer({ peerUrls: ["url0"] }), seen)).toBe("remove m0");
  expect(decideJoin(newcomer(), seen, false)).toEqual({
    type: "wait",
    reason: "learner m0 (0) does not answer, and no member hears from it; it is replaced after 2s of silence",
    leftMs: AFTER_MS,
  });
  expect(describeDecision(newcomer({ peerUrls: ["url0"] }), observation([silent(0), ALIVE, ALIVE]))).toBe(
    "wait",
  );
  expect(sharesUrl({ peerUrls: ["a", "b"] }, { peerUrls: ["b", "c"] })).toBe(true);
});

test("a learner is promoted only if the record names it, and it has started and answers", () => {
  const record = { ...member(0), step: "promote", voters: 0 } as const;
  const seen = { ...observation([ALIVE, ALIVE, ALIVE], 0), record };
  expect(describeDecision(newcomer(), { ...seen, record: { ...record, peerUrls: ["other"] } })).toBe("wait");
  expect(describeDecision(newcomer(), { ...seen, answering: new Set() })).toBe("wait");
  const members = seen.members.with(0, { ...member(0, true), name: "", peerUrls: ["url0", "url7"] });
  expect(decideJoin(newcomer(), { ...seen, members }, false)).toEqual({
    type: "wait",
    reason: "learner url0,url7 (0) is joining",
  });
});

test("a learner that the voters do not reach is not promoted, and is removed in the end unless an operator added it", () => {
  const record = { ...member(0), step: "promote", voters: 0 } as const;
  const seen = { ...observation([ALIVE, ALIVE, ALIVE], 0), record };
  const learner = { ...REACHED, unreached: "m1 cannot reach url0", stalledMs: 29_999 };
  const stalled = { ...seen, learner: { ...learner, stalledMs: 30_000 } };
  expect(describeDecision(newcomer(), { ...seen, learner: undefined })).toBe("wait");
  expect(describeDecision(newcomer(), { ...seen, learner })).toBe("wait");
  expect(describeDecision(newcomer(), { ...seen, learner: { ...REACHED, willRestart: true } })).toBe("wait");
  expect(describeDecision(newcomer(), stalled)).toBe("remove m0");
  expect(describeDecision(newcomer({ replaceAfterMs: 30_001 }), stalled)).toBe("wait");
  expect(describeDecision(newcomer(), { ...stalled, record: undefined })).toBe("wait");
  expect(describeDecision(newcomer(), { ...stalled, record: { ...record, step: "done" } })).toBe("wait");
});

test("all machines remove the lowest ID among members that are equally dead", () => {
  const seen = observation([DEAD, DEAD, ALIVE, ALIVE, ALIVE]);
  expect(describeDecision(newcomer(), seen)).toBe("remove m0");
  expect(describeDecision(newcomer(), { ...seen, members: seen.members.toReversed() })).toBe("remove m0");
});

test("a newcomer gives up beside a voter with its name, but waits to see what becomes of a learner", () => {
  const decide = (learner: number) =>
    decideJoin(newcomer({ name: "m2" }), observation([ALIVE, ALIVE, ALIVE], learner), false).type;
  expect([decide(-1), decide(2)]).toEqual(["full", "wait"]);
});

test("a newcomer says why a member's liveness keeps it out", () => {
  expect(decideJoin(newcomer({ name: "m0" }), observation([ALIVE]), false).reason).toMatch(
    /^member m0 \(0\) answers; it has this machine's name, so choose another --name, or restart the member at url0 /,
  );
  const seen = observation([ALIVE]);
  const peerUrls = seen.members.flatMap((each) => each.peerUrls);
  expect(decideJoin(newcomer({ peerUrls }), seen, false).reason).toBe(
    "member m0 (0) answers; it has this machine's peer URL",
  );
});

import { expect, test } from "vitest";
import { toClusterStatus } from "#agent/rules/health/cluster-status.ts";
import { CHECKING_JOIN, type MemberStatus } from "#agent/rules/machine-status.ts";
import type { AnsweringMachine } from "#agent/rules/machine-survey.ts";
import {
  assessRestart,
  findAbsence,
  findAgain,
  findRestartFailure,
  needsTurn,
  planRestart,
} from "#agent/rules/restart.ts";
import { makeAttempt, makeMachine, makeMembers, makeSurvey, makeSurvivor } from "./builders.ts";

const STUCK = { serves: false, isAdvancing: false };
const LEADERLESS = { ...STUCK, role: "no-leader" } as const;
const STOPPING = { activity: { type: "stopping" } } as const;
const FAILED = {
  member: undefined,
  activity: { type: "failed" },
  failure: { problem: "bad flag", attempts: 2, forMs: 1 },
} as const;
const SPARE = makeMachine(6, { activity: { type: "waiting", reason: "the cluster is full" } });

/** Builds a cluster that m1 leads. Each argument changes one machine, or takes it away. */
function makeCluster(
  ...changes: readonly ((Partial<MemberStatus> & Partial<AnsweringMachine>) | "silent")[]
): AnsweringMachine[] {
  const members = makeMembers(changes.length);
  return changes.flatMap((change, at) => {
    if (change === "silent") return [];
    const role = at === 0 ? "leader" : "follower";
    const member: MemberStatus = {
      role,
      serves: true,
      appliedIndex: 9,
      cluster: { clusterId: "c1", members },
      ...change,
    };
    const more = { activity: { type: "running" }, size: changes.length, member, ...change } as const;
    return makeSurvivor(at + 1, { members }, more);
  });
}

const toView = (machines: readonly AnsweringMachine[]) => toClusterStatus(makeSurvey(machines), {});

function plan(machines: readonly AnsweringMachine[], name?: string, force = false): string {
  return planRestart(toView(machines), { name, force })
    .map((machine) => machine.name)
    .join();
}

/** Returns why the last machine may not stop, or "". */
function findObstacle(machines: readonly AnsweringMachine[], force = false): string {
  const own = machines.at(-1) ?? SPARE;
  const answers = (own.data?.members ?? []).map((member) => ({
    member,
    machine: machines.find(({ data }) => data?.memberId === member.id),
  }));
  const { isReady, reason } = assessRestart({ own, answers }, force);
  return isReady ? "" : reason;
}

test("the machines that are down go first, then the sick ones, the followers, the spares and the leader", () => {
  expect(plan([...makeCluster({}, {}, STUCK, FAILED, {}), SPARE])).toBe("m4,m3,m2,m5,m6,m1");
});

test.for([
  ["has two voters", makeCluster({}, {}), "2 voters has no quorum"],
  ["has a silent member", makeCluster({}, {}, "silent"), "no answer from m3"],
  [
    "has no quorum although its members run",
    [...makeCluster(LEADERLESS, LEADERLESS, LEADERLESS), SPARE],
    "no member serves",
  ],
] as const)("a cluster that %s needs --force", ([, machines, problem]) => {
  expect(() => plan(machines)).toThrow(new RegExp(`${problem}.*--force`));
  expect(plan(machines, undefined, true)).toContain("m1");
});

test("a cluster with a vacancy is told to wait, unless an alarm keeps new machines out", () => {
  const alarms = [{ type: "NOSPACE", member: "a1" }] as const;
  expect(() => plan(makeCluster({ size: 3 }))).toThrow("has become a voter");
  expect(() => plan(makeCluster({ size: 3, alarms }))).toThrow("to accept that pause, add --force");
});

test("a member that has failed needs no --force, whatever the state of the others", () => {
  expect(plan(makeCluster(FAILED))).toBe("m1");
  expect(plan(makeCluster({}, {}, {}, FAILED, "silent"), "a4")).toBe("m4");
});

test("a member that has failed only needs a turn while it runs far enough to vote", () => {
  const starting = { failure: FAILED.failure, role: "starting", serves: false, isAdvancing: true } as const;
  const machines = makeCluster(FAILED, { ...starting, cluster: undefined }, starting);
  expect(machines.map(needsTurn)).toEqual([false, false, true]);
  expect(plan(machines)).toBe("m1,m2,m3");
  expect(findObstacle(makeCluster({}, "silent", starting))).toContain("the vote of m3");
  expect(findObstacle(makeCluster({}, {}, starting))).toBe("");
});

test("an unknown name and a recovery are rejected, even with --force", () => {
  expect(() => plan(makeCluster({}, {}, {}), "m9", true)).toThrow("choose from m1, m2, m3");
  const frozen = makeCluster({}, {}, { attempts: [makeAttempt()] });
  expect(() => plan(frozen, undefined, true)).toThrow("a recovery or a restore is under way");
});

test.for([
  ["a healthy voter may stop beside healthy ones", makeCluster({}, {}, STOPPING), "", ""],
  ["a healthy voter waits for a failed one", makeCluster({}, FAILED, {}), "m2 has failed", ""],
  [
    "even one of five waits for a silent one",
    makeCluster({}, "silent", {}, {}, {}),
    "m2 does not answer",
    "",
  ],
  [
    "a machine waits for one that is stopping",
    makeCluster({}, STOPPING, STOPPING),
    "m2 is stopping",
    "m2 is stopping",
  ],
  [
    "a machine waits for its own defragmentation",
    makeCluster({}, {}, { isDefragmenting: true }),
    "m3 is def",
    "m3 is def",
  ],
  [
    "a forced restart does not wait for a shutdown that hangs",
    makeCluster({}, { ...STOPPING, ...STUCK }, {}),
    "m2 is stopping",
    "",
  ],
  ["a stuck member may stop if the others have a quorum", makeCluster({}, {}, STUCK, {}, STUCK), "", ""],
  ["a stuck member waits if its vote may count", makeCluster({}, "silent", STUCK), "the vote of m3", ""],
  ["an election is no reason to stop", makeCluster(LEADERLESS, LEADERLESS, LEADERLESS), "the vote of m3", ""],
] as const)("%s", ([, machines, normally, ifForced]) => {
  expect(findObstacle(machines)).toMatch(normally || /^$/);
  expect(findObstacle(machines, true)).toMatch(ifForced || /^$/);
});

test("a restarted machine is recognized by its member, its address or its name, and is never taken for another", () => {
  const known = makeCluster({}, {}, {});
  const [before = SPARE, namesake = SPARE] = known;
  const find = (...machines: AnsweringMachine[]) => findAgain(before, known, machines)?.instance;
  expect(find(makeSurvivor(7, { memberId: "a1" }))).toBe("i7");
  expect(find(makeMachine(7, { peerUrls: before.peerUrls }))).toBe("i7");
  expect(find(makeMachine(7, { name: "m1" }))).toBe("i7");
  expect(find({ ...namesake, name: "m1" }, makeMachine(7))).toBeUndefined();
});

test("a spare is only back once it has passed its checks", () => {
  const view = toView([...makeCluster({}, {}, {}), SPARE]);
  const checking = { ...SPARE, activity: { type: "waiting", reason: `${CHECKING_JOIN} c1` } } as const;
  expect(findAbsence(SPARE, checking, view, false)).toContain("m6 is waiting");
  expect(findAbsence(SPARE, SPARE, view, false)).toBeUndefined();
});

test("a member that returns without its data is not taken for a spare", () => {
  const machines = makeCluster({}, {}, {});
  const [before = SPARE] = machines;
  expect(findAbsence(before, SPARE, toView(machines), false)).toContain("is waiting");
  expect(findRestartFailure(before, SPARE)?.problem).toContain("without its member's data");
  expect(findRestartFailure(SPARE, SPARE)).toBeUndefined();
});

test("only a new warning stops the command", () => {
  const [healthy = SPARE, warned = SPARE] = makeCluster({}, { warnings: [{ problem: "it uses a proxy" }] });
  expect(findRestartFailure(healthy, warned)?.problem).toBe("m2 runs, but it uses a proxy");
  expect(findRestartFailure(warned, warned)).toBeUndefined();
});

test("a quota that has become too small stops the command, but one that was too small before does not", () => {
  const [roomy = SPARE, full = SPARE, failed = SPARE] = makeCluster(
    { dbBytes: 20_000, quotaBytes: 100_000 },
    { dbBytes: 20_000, quotaBytes: 8192 },
    FAILED,
  );
  expect(findRestartFailure(roomy, full)?.problem).toContain("m2 now uses 244% of its quota");
  for (const before of [full, failed]) expect(findRestartFailure(before, full)).toBeUndefined();
});

test("a member without a quorum only counts as back if the cluster was down before", () => {
  const machines = makeCluster(LEADERLESS, FAILED, FAILED);
  const [first = SPARE] = machines;
  expect(findAbsence(first, first, toView(machines), true)).toBeUndefined();
  expect(findAbsence(first, first, toView(machines), false)).toBe("m1 has no quorum");
});

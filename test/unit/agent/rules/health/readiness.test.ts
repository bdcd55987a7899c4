import { describe, expect, it } from "vitest";
import { assessServing, assessStop, type StopEvidence } from "#agent/rules/health/readiness.ts";
import type { MachineStatus, MemberStatus } from "#agent/rules/machine-status.ts";
import { DAMAGED, makeAttempt, makeData, makeMachine, makeMember, makeMembers } from "../builders.ts";

type Change = Partial<Omit<MachineStatus, "member">> & { member?: Partial<MemberStatus> | undefined };

const WITH_LEARNER = [...makeMembers(3), makeMember(4, { isLearner: true })];
const SECRET_REASON = "cannot read /etc/quorate/secret";

/** Builds the status of voter `n`. By default, machine 1 leads three voters. */
function makeVoter(n: number, change: Change = {}, members = makeMembers(3)): MachineStatus {
  const role = n === 1 ? "leader" : "follower";
  const healthy: MemberStatus = { role, appliedIndex: 100, cluster: { clusterId: "c1", members } };
  const isDown = "member" in change && change.member === undefined;
  return {
    ...makeMachine(n, { activity: { type: "running" }, data: makeData(n, { members }) }),
    ...change,
    member: isDown ? undefined : { ...healthy, ...change.member },
  };
}

/** Builds the evidence from all machines. Pass `null` as a machine's change if its agent is silent. */
function makeEvidence(
  changes: Record<number, Change | null> = {},
  members = makeMembers(3),
  size = 3,
): StopEvidence {
  const answers = members.map((member, at) => {
    const change = changes[at + 1];
    return { member, machine: change === null ? undefined : makeVoter(at + 1, { size, ...change }, members) };
  });
  return { own: makeVoter(1, { size, ...changes[1] }, members), answers };
}

const OBSTACLES: readonly [string, Change][] = [
  ["m2 is stopping", { activity: { type: "stopping" } }],
  ["m2 takes part in a recovery", { attempts: [makeAttempt()] }],
  [
    "m2 has failed: it cannot start its member",
    { activity: { type: "failed", reason: SECRET_REASON }, member: undefined },
  ],
  ["m2 has damaged data", { data: makeData(2, DAMAGED), member: undefined }],
  ["m2 has left its cluster", { data: makeData(2, { state: "left" }), member: undefined }],
  [
    "m2 is waiting to join or to start",
    { activity: { type: "waiting", reason: SECRET_REASON }, member: undefined },
  ],
  ["m2 is starting", { member: undefined }],
  ["m2 is starting", { member: { role: "starting" } }],
  ["m2 gets no answer from its member", { member: { role: "unknown", fault: { problem: SECRET_REASON } } }],
  ["m2 is starting", { member: { serves: false, isAdvancing: true } }],
  ["m2 is stuck: its member runs, but answers no reads", { member: { role: "leader", serves: false } }],
  ["m2 is stuck: its member runs, but answers no reads", { member: { role: "unknown", serves: false } }],
  ["m2 is defragmenting its database", { isDefragmenting: true }],
  ["m2 has no quorum", { member: { role: "no-leader" } }],
  [
    "m2 is not in its cluster's member list",
    { member: { cluster: { clusterId: "c1", members: makeMembers(1) } } },
  ],
  ["m2 is in a cluster with the CORRUPT alarm", { alarms: [{ member: "0", type: "CORRUPT" }] }],
];

describe("a machine", () => {
  it("serves as a voter with a leader, even if its backups and reports fail", () => {
    const faults = (["backup", "report"] as const).map((kind) => ({ kind, problem: SECRET_REASON }));
    expect(assessServing(makeVoter(2, { faults }))).toEqual({ isReady: true, reason: "m2 serves clients" });
  });

  it("serves during a NOSPACE alarm, so that deletes still reach the cluster", () => {
    const { isReady, reason } = assessServing(makeVoter(2, { alarms: [{ member: "a2", type: "NOSPACE" }] }));
    expect(isReady).toBe(true);
    expect(reason).toContain("only reads and deletes");
  });

  it("does not serve as a learner", () => {
    expect(assessServing(makeVoter(4, {}, WITH_LEARNER))).toEqual({
      isReady: false,
      reason: "m4 is a learner",
    });
  });

  it.for(OBSTACLES)("does not serve if %s", ([reason, change]) => {
    expect(assessServing(makeVoter(2, change))).toEqual({ isReady: false, reason });
  });
});

describe("stopping one more machine", () => {
  it.for([3, 4, 5])("is safe with %i healthy voters", (size) => {
    expect(assessStop(makeEvidence({}, makeMembers(size), size)).isReady).toBe(true);
  });

  it("is safe during a NOSPACE alarm, because a larger quota needs a rolling restart", () => {
    expect(assessStop(makeEvidence({ 1: { alarms: [{ member: "a2", type: "NOSPACE" }] } })).isReady).toBe(
      true,
    );
  });

  it("gets the same answer from a spare as from a voter", () => {
    const own = makeMachine(9, { activity: { type: "waiting" } });
    expect(assessStop({ ...makeEvidence(), own }).isReady).toBe(true);
    expect(assessStop({ ...makeEvidence({ 3: null }), own }).isReady).toBe(false);
  });

  it.for(OBSTACLES)("is not safe if %s", ([reason, change]) => {
    expect(assessStop(makeEvidence({ 2: change }))).toEqual({ isReady: false, reason });
  });

  const otherCluster = { cluster: { clusterId: "c2", members: makeMembers(3) } };
  const unknownSize = { size: undefined };
  it.for<[string, StopEvidence]>([
    ["m1 has no quorum", makeEvidence({ 1: { member: { role: "no-leader" } } })],
    ["the agent of m5 does not answer", makeEvidence({ 5: null }, makeMembers(5), 5)],
    ["m4 is a learner", makeEvidence({}, WITH_LEARNER)],
    [
      "m2 has a new address that its cluster does not list yet",
      makeEvidence({ 2: { peerUrls: ["http://10.0.0.9:2380"] } }),
    ],
    ["the leader is changing", makeEvidence({ 2: { member: { role: "leader" } } })],
    ["the leader is changing", makeEvidence({ 1: { member: { role: "follower" } } })],
    ["m3 cannot read its member list", makeEvidence({ 3: { member: { cluster: undefined } } })],
    ["m3 is in another cluster than the leader", makeEvidence({ 3: { member: otherCluster } })],
    [
      "the member list is changing",
      makeEvidence({ 3: { member: { cluster: { clusterId: "c1", members: WITH_LEARNER } } } }),
    ],
    ["the cluster has 4 of its 5 voters", makeEvidence({ 4: { size: 5 } }, makeMembers(4), 4)],
    ["a cluster of 1 voter has no quorum if one stops", makeEvidence({}, makeMembers(1), 1)],
    ["a cluster of 2 voters has no quorum if one stops", makeEvidence({}, makeMembers(2), 2)],
    ["a cluster of 2 voters has no quorum if one stops", makeEvidence({ 3: { size: 2 } })],
    ["no machine knows the cluster's size", makeEvidence({ 1: unknownSize, 2: unknownSize, 3: unknownSize })],
    ["m9 does not know its cluster's members yet", { own: makeMachine(9), answers: [] }],
    [
      "m9 takes part in a recovery",
      { ...makeEvidence(), own: makeMachine(9, { attempts: [makeAttempt()] }) },
    ],
  ])("is not safe if %s", ([reason, evidence]) => {
    expect(assessStop(evidence)).toEqual({ isReady: false, reason });
  });

  it("waits until every voter has applied what one of them had applied before", () => {
    const applied = (...indexes: (number | undefined)[]): StopEvidence =>
      makeEvidence(
        Object.fromEntries(indexes.map((appliedIndex, at) => [at + 1, { member: { appliedIndex } }])),
      );
    const { isReady, awaitedIndex } = assessStop(applied(500, 499, 400));
    expect([isReady, awaitedIndex]).toEqual([false, 500]);
    expect(assessStop(applied(900, 800, 500), awaitedIndex).isReady).toBe(true);
    expect(assessStop(applied(900, 800, 499), awaitedIndex).reason).toBe("m3 has not caught up");
    expect(assessStop(applied(0, 0, undefined)).isReady).toBe(false);
  });
});

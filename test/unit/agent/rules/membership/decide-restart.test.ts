import { expect, test } from "vitest";
import type { FoundingTokenState } from "#agent/membership/founding.ts";
import { Restart } from "#agent/membership/restart.ts";
import { decideMove } from "#agent/rules/membership/decide-move.ts";
import {
  decideRestart,
  isMovedLearner,
  type ReturningMachine,
  rejectIfUnused,
} from "#agent/rules/membership/decide-restart.ts";
import { assessSurvey } from "#agent/rules/membership/liveness.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";

const member = (id: number, url = `http://m${id}:2380`): ReportedMember => ({
  id: String(id),
  name: `m${id}`,
  peerUrls: [url],
  clientUrls: [],
  isLearner: false,
});
const MEMBERS = [member(1), member(2), member(3)];
const OWN = { type: "member", clusterId: "7", memberId: "3" } as const;
const DAMAGED = { type: "damaged", reason: "the log is damaged" } as const;

function seen(members: readonly ReportedMember[], answering: readonly string[] = ["1", "2"]) {
  const survey = {
    members,
    record: undefined,
    listening: new Set<string>(),
    traffic: new Map(),
    hasLearners: true,
  };
  return assessSurvey(undefined, { ...survey, answering: new Set(answering), startMs: 0, endMs: 0 });
}

test.for<
  [
    string,
    Partial<ReturningMachine>,
    ReturnType<typeof seen> | undefined,
    without: string,
    withRejoin: string,
  ]
>([
  ["a listed member", {}, seen(MEMBERS), "start", "start"],
  ["a member at a new address", { peerUrls: ["new"] }, seen(MEMBERS), "start", "start"],
  [
    "a copy of a running member",
    { peerUrls: ["new"] },
    seen(MEMBERS, ["1", "2", "3"]),
    "id_taken",
    "id_taken",
  ],
  [
    "a learner at a new address",
    { peerUrls: ["new"] },
    seen([member(1), { ...member(3), isLearner: true }]),
    "member_moved",
    "rejoin",
  ],
  ["a removed member", {}, seen(MEMBERS.slice(0, 2)), "member_removed", "rejoin"],
  [
    "a member that has left",
    { hasLeft: true },
    seen(MEMBERS.slice(0, 2)),
    "member_removed",
    "member_removed",
  ],
  ["a member whose cluster has no quorum", {}, undefined, "start", "start"],
  ["damaged data", { data: DAMAGED }, seen(MEMBERS), "data_damaged", "rejoin"],
  ["damaged data without a quorum", { data: DAMAGED }, undefined, "wait", "wait"],
  ["foreign data", { clusterId: "8" }, seen(MEMBERS), "other_cluster", "rejoin"],
  [
    "foreign data beside a full cluster",
    { clusterId: "8" },
    seen(MEMBERS, ["1", "2", "3"]),
    "other_cluster",
    "other_cluster",
  ],
  ["restored data whose former cluster is gone", { clusterId: "8" }, undefined, "start", "start"],
])("the start of %s is decided by the evidence and --rejoin", ([, changes, observation, ...expected]) => {
  const self = { ...member(3), size: 3, replaceAfterMs: 1000, data: OWN, clusterId: "7", ...changes };
  const decisions = [false, true].map((rejoin) => decideRestart({ ...self, rejoin }, observation));
  expect(decisions.map((each) => (each.type === "reject" ? each.code : each.type))).toEqual(expected);
  const isAdvised = JSON.stringify(decisions[0]).includes("set --rejoin");
  expect(isAdvised).toBe(expected[0] !== expected[1]);
});

test.for([
  ["only answers at the old address, which may be another member's now", [], "start"],
  ["serves its own metrics, although no other member's counters show it", ["3"], "reject"],
] as const)(
  "a moved disk that a lagging peer does not list, and whose member %s",
  async ([, serving, expected]) => {
    const traffic = { isLeader: true, receivedBytes: new Map(), sendFailures: new Map() };
    const survey = { ...seen(MEMBERS, ["1", "3"]), traffic: new Map(serving.map((id) => [id, traffic])) };
    const self = {
      ...member(3, "new"),
      size: 3,
      replaceAfterMs: 1000,
      data: OWN,
      clusterId: "7",
      rejoin: false,
    };
    const restart = new Restart(self, {
      cluster: {
        survey: () => Promise.resolve(survey),
        hasLeft: () => Promise.resolve(false),
        tryLock: () => Promise.resolve(undefined),
      },
      listMembers: () => Promise.resolve(MEMBERS.slice(0, 2)),
      isServing: () => Promise.resolve(serving.length > 0),
      clock: { now: () => 0, sleep: () => Promise.resolve() },
    });
    expect((await restart.decide(true)).type).toBe(expected);
  },
);

test("a moved member that leaves while its machine waits for the lock does not join again", async () => {
  let members = MEMBERS;
  const self = {
    ...member(3, "new"),
    size: 3,
    replaceAfterMs: 1000,
    data: OWN,
    clusterId: "7",
    rejoin: true,
  };
  const restart = new Restart(self, {
    cluster: {
      survey: () => Promise.resolve({ ...seen(members, ["1", "2"]), traffic: new Map() }),
      hasLeft: () => Promise.resolve(true),
      tryLock: () => Promise.resolve(undefined),
    },
    listMembers: () => Promise.resolve(MEMBERS),
    isServing: () => Promise.resolve(false),
    clock: {
      now: () => 0,
      sleep() {
        members = MEMBERS.slice(0, 2);
        return Promise.resolve();
      },
    },
  });
  expect(await restart.decide(true)).toMatchObject({ type: "reject", removal: "left" });
});

test("data that a signed token did not found is rejected only while other machines could found a cluster", () => {
  const state = (...registrations: ReportedMember[]) =>
    ({ descriptor: { foundUntil: 100 }, registrations }) as unknown as FoundingTokenState;
  expect(rejectIfUnused(member(3), state(member(1)), 100)).toHaveProperty(
    "advice",
    expect.stringContaining("quorate adopt"),
  );
  expect(rejectIfUnused(member(3), state(member(1)), 101).type).toBe("start");
  expect(rejectIfUnused(member(3), state(member(3, "http://old:2380")), 100).type).toBe("start");
});

test.for([
  ["http://m3:2380", "http://m3:2380", "stay"],
  ["http://m3:2380", "http://new:2380", "update"],
  ["http://m3:2380", "https://m3:2380", "update"],
  ["http://127.0.0.1:1", "http://127.0.0.1:2", "update"],
  ["http://m3:2380", "http://localhost:2380", "reject"],
  ["https://m3:2380", "http://m3:2380", "reject"],
  ["http://m3:2380", "http://m2:2380", "park"],
  ["https://m3:1", "http://m3:2380", "reject"],
])("a member that is listed at %s and advertises %s decides to %s", ([listed, advertised, expected]) => {
  expect(decideMove(member(3, advertised), [member(1), member(2), member(3, listed)]).type).toBe(expected);
});

test("a member does not update its URLs if it is a learner, is not listed, or has only reordered them", () => {
  const moved = member(3, "http://new:2380");
  expect(decideMove(moved, [{ ...member(3), isLearner: true }]).type).toBe("wait");
  expect(decideMove(moved, [member(1)]).type).toBe("stay");
  expect(
    decideMove({ ...moved, peerUrls: ["b", "c", "a"] }, [{ ...moved, peerUrls: ["c", "a", "b"] }]).type,
  ).toBe("stay");
});

test("a member parks the voter that has its URL at a free port, but waits for a learner", () => {
  const moved = member(3, "http://m2:2380");
  const members = [member(1, "http://m2:1"), member(3)];
  expect(decideMove(moved, [...members, member(2)])).toEqual({
    type: "park",
    holder: member(2),
    to: ["http://m2:2"],
  });
  expect(decideMove(moved, [...members, { ...member(2), isLearner: true }]).type).toBe("wait");
});

test("a member may add a URL, but no plain one unless it has one already", () => {
  const mixed = { ...member(3), peerUrls: ["https://m3:2380", "http://m3:2381"] };
  expect(decideMove(mixed, [member(3, "https://m3:2380")]).type).toBe("reject");
  expect(decideMove(mixed, [member(3, "http://m3:2381")])).toEqual({
    type: "update",
    from: ["http://m3:2381"],
  });
  expect(decideMove(member(3), [mixed]).type).toBe("update");
});

const RETURNING = { ...member(3), size: 3, replaceAfterMs: 1000, data: OWN, clusterId: "7", rejoin: false };

test("a restart tells a member that has left from one that was removed", () => {
  const without = seen(MEMBERS.slice(0, 2));
  expect(decideRestart(RETURNING, without)).toMatchObject({ removal: "removed" });
  expect(decideRestart({ ...RETURNING, hasLeft: true }, without)).toMatchObject({ removal: "left" });
  expect(decideRestart({ ...RETURNING, hasLeft: true }, seen(MEMBERS)).type).toBe("start");
});

test("a learner restarts at its own address", () => {
  expect(decideRestart(RETURNING, seen([member(1), { ...member(3), isLearner: true }])).type).toBe("start");
});

test("a spare keeps its foreign data while the cluster is full, and waits only with --rejoin", () => {
  const spare = { ...RETURNING, clusterId: "8", isSpare: true };
  const full = seen(MEMBERS, ["1", "2", "3"]);
  expect(decideRestart({ ...spare, rejoin: true }, full)).toEqual({
    type: "wait",
    reason:
      "the data belongs to cluster 7, but the join URL to cluster 8, which does not need this machine; check --data-dir and the join URL",
  });
  expect(decideRestart(spare, full).type).toBe("reject");
});

test("a founder is recognised by its address too, and a token without a descriptor founds nothing", () => {
  const descriptor = { purpose: "descriptor", token: "", time: 0, size: 3, foundUntil: 100 } as const;
  const token = { descriptor, registrations: MEMBERS };
  expect(rejectIfUnused({ ...member(3), name: "renamed" }, token, 0).type).toBe("start");
  expect(rejectIfUnused(member(4), token, 0)).toMatchObject({ type: "reject", code: "token_unused" });
  expect(rejectIfUnused(member(4), { ...token, descriptor: undefined }, 0).type).toBe("start");
});

test("only a listed learner must join again after a move", () => {
  const learner = { ...member(3), isLearner: true };
  expect(isMovedLearner(learner, member(3, "new"))).toBe(true);
  expect(isMovedLearner(learner, member(3))).toBe(false);
  expect(isMovedLearner(member(3), member(3, "new"))).toBe(false);
  expect(isMovedLearner(undefined, member(3))).toBe(false);
});

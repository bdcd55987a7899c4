import { expect, test } from "vitest";
import type { TokenState } from "#agent/membership/founding.ts";
import { Restart } from "#agent/membership/restart.ts";
import { decideMove } from "#agent/rules/decide-move.ts";
import { decideRestart, type Returner, refuseIfUnused } from "#agent/rules/decide-restart.ts";
import { observe } from "#agent/rules/liveness.ts";
import type { Member } from "#etcd/members/member.ts";

const member = (id: number, url = `http://m${id}:2380`): Member => ({
  id: BigInt(id),
  name: `m${id}`,
  peerUrls: [url],
  clientUrls: [],
  isLearner: false,
});
const MEMBERS = [member(1), member(2), member(3)];
const OWN = { type: "member", clusterId: 7n, nodeId: 3n } as const;
const DAMAGED = { type: "damaged", reason: "the log is damaged" } as const;

function seen(members: readonly Member[], answering: readonly bigint[] = [1n, 2n]) {
  const survey = {
    members,
    record: undefined,
    listening: new Set<bigint>(),
    traffic: new Map(),
    hasLearners: true,
  };
  return observe(undefined, { ...survey, answering: new Set(answering), startMs: 0, endMs: 0 });
}

test.for<
  [string, Partial<Returner>, ReturnType<typeof seen> | undefined, without: string, withRejoin: string]
>([
  ["a listed member", {}, seen(MEMBERS), "start", "start"],
  ["a member at a new address", { peerUrls: ["new"] }, seen(MEMBERS), "start", "start"],
  ["a copy of a running member", { peerUrls: ["new"] }, seen(MEMBERS, [1n, 2n, 3n]), "id_taken", "id_taken"],
  [
    "a learner at a new address",
    { peerUrls: ["new"] },
    seen([member(1), { ...member(3), isLearner: true }]),
    "member_moved",
    "moveAside",
  ],
  ["a removed member", {}, seen(MEMBERS.slice(0, 2)), "member_removed", "moveAside"],
  [
    "a member that has left",
    { hasLeft: true },
    seen(MEMBERS.slice(0, 2)),
    "member_removed",
    "member_removed",
  ],
  ["a member whose cluster has no quorum", {}, undefined, "start", "start"],
  ["damaged data", { data: DAMAGED }, seen(MEMBERS), "data_damaged", "moveAside"],
  ["damaged data without a quorum", { data: DAMAGED }, undefined, "data_damaged", "wait"],
  ["foreign data", { clusterId: 8n }, seen(MEMBERS), "other_cluster", "moveAside"],
  [
    "foreign data beside a full cluster",
    { clusterId: 8n },
    seen(MEMBERS, [1n, 2n, 3n]),
    "other_cluster",
    "other_cluster",
  ],
  ["restored data whose former cluster is gone", { clusterId: 8n }, undefined, "start", "start"],
])("the start of %s is decided by the evidence and --rejoin", ([, changes, observation, ...expected]) => {
  const self = { ...member(3), size: 3, replaceAfterMs: 1000, data: OWN, clusterId: 7n, ...changes };
  const decisions = [false, true].map((rejoin) => decideRestart({ ...self, rejoin }, observation));
  expect(decisions.map((each) => (each.type === "refuse" ? each.code : each.type))).toEqual(expected);
  const isAdvised = JSON.stringify(decisions[0]).includes("set --rejoin");
  expect(isAdvised).toBe(expected[0] !== expected[1]);
});

test.for([
  ["only answers at the old address, which may be another member's now", [], "start"],
  ["serves its own metrics, although no other member's counters show it", [3n], "refuse"],
] as const)(
  "a moved disk that a lagging peer does not list, and whose member %s",
  async ([, serving, expected]) => {
    const traffic = { isLeader: true, receivedBytes: new Map(), sendFailures: new Map() };
    const survey = { ...seen(MEMBERS, [1n, 3n]), traffic: new Map(serving.map((id) => [id, traffic])) };
    const self = {
      ...member(3, "new"),
      size: 3,
      replaceAfterMs: 1000,
      data: OWN,
      clusterId: 7n,
      rejoin: false,
    };
    const restart = new Restart(self, {
      cluster: {
        survey: () => Promise.resolve(survey),
        hasLeft: () => Promise.resolve(false),
        tryLock: () => Promise.resolve(undefined),
      },
      glance: () => Promise.resolve(MEMBERS.slice(0, 2)),
      isServing: () => Promise.resolve(serving.length > 0),
      clock: { now: () => 0, sleep: () => Promise.resolve() },
    });
    expect((await restart.decide(true)).type).toBe(expected);
  },
);

test("data that a signed token did not found is refused only while other machines could found a cluster", () => {
  const state = (...registrations: Member[]) =>
    ({ descriptor: { foundUntil: 100 }, registrations }) as unknown as TokenState;
  expect(refuseIfUnused(member(3), state(member(1)), 100)).toHaveProperty(
    "reason",
    expect.stringContaining("quorate adopt"),
  );
  expect(refuseIfUnused(member(3), state(member(1)), 101).type).toBe("start");
  expect(refuseIfUnused(member(3), state(member(3, "http://old:2380")), 100).type).toBe("start");
});

test.for([
  ["http://m3:2380", "http://m3:2380", "stay"],
  ["http://m3:2380", "http://new:2380", "update"],
  ["http://m3:2380", "https://m3:2380", "update"],
  ["http://127.0.0.1:1", "http://127.0.0.1:2", "update"],
  ["http://m3:2380", "http://localhost:2380", "refuse"],
  ["https://m3:2380", "http://m3:2380", "refuse"],
  ["http://m3:2380", "http://m2:2380", "wait"],
])("a member that is listed at %s and advertises %s decides to %s", ([listed, advertised, expected]) => {
  expect(decideMove(member(3, advertised), [member(1), member(2), member(3, listed)]).type).toBe(expected);
});

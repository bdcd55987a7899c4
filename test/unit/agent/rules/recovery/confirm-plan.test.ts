import { describe, expect, it } from "vitest";
import { listLeftIds } from "#agent/rules/recovery/check-joins.ts";
import { confirmPlan, createLineage, createOrder } from "#agent/rules/recovery/confirm-plan.ts";
import { formatExactCommand } from "#agent/rules/recovery/recovery-request.ts";
import {
  DAMAGED,
  listBackups,
  makeAttempt,
  makeBackup,
  makeContact,
  makeLineage,
  makeMachine,
  makeMembers,
  makeRecovered,
  makeReplaced,
  makeSurvey,
  makeSurvivor,
  serve,
} from "../builders.ts";
import { type Machines, plan } from "./plan.ts";

const FIRST = makeSurvivor(1);
const TWO = [FIRST, makeSurvivor(2)];
const AGAIN = "run the command again to see the new plan";
const REACH = "run the command again, on a machine that reaches m3";

function order(machines: Machines, gone: readonly string[] = []) {
  return createOrder("5", plan(machines, { gone }), makeSurvey(machines), { gone });
}

it("an order holds everything that the operator has accepted", () => {
  expect(order(TWO, ["m3"])).toEqual({
    id: "5",
    generation: 2,
    request: { gone: ["m3"], size: 3 },
    source: { instance: "i1" },
    isLossless: true,
    replaces: ["c1"],
    machines: [
      { ...makeContact(1), instance: "i1" },
      { ...makeContact(2), instance: "i2" },
    ],
  });
});

it("a restore is repeated with its backup's own time, and a recovery from a backup stays a recovery", () => {
  const machines = [makeMachine(1, listBackups(makeBackup(9)))];
  const request = { gone: [], time: "latest" } as const;
  const restore = createOrder("5", plan(machines, request), makeSurvey(machines), request);
  expect(formatExactCommand(restore)).toBe("restore --time 2026-01-31T11:00:00Z");
  expect(formatExactCommand(order(machines))).toBe("recover");
});

describe("the chosen machine", () => {
  it.for<[string, Machines]>([
    [
      "all are frozen by its own attempt",
      TWO.map((machine) => ({ ...machine, attempts: [makeAttempt()], attemptedGeneration: 2 })),
    ],
    ["another machine has returned", [...TWO, makeSurvivor(3)]],
    [
      "a lower attempt has not committed",
      [FIRST, makeSurvivor(2, {}, { attempts: [makeAttempt({ id: "4", clusterId: "c9", isOwn: true })] })],
    ],
  ])("goes on if %s", ([, machines]) => {
    expect(confirmPlan(order(TWO), makeSurvey(machines))).toMatchObject({
      isLossless: true,
      source: { machine: { name: "m1" } },
    });
  });

  it("goes on with a loss that the operator has accepted", () => {
    expect(confirmPlan(order([FIRST], ["m2", "m3"]), makeSurvey([FIRST])).isLossless).toBe(false);
  });

  it.for<[string, Machines, string?]>([
    ["m2 has restarted", [FIRST, makeSurvivor(2, {}, { instance: "new" })]],
    [
      "the cluster has a quorum again",
      [serve(makeSurvivor(1, {}, { attempts: [makeAttempt({ isOwn: true })] })), makeSurvivor(2)],
    ],

    ["m2 has better data", [FIRST, makeSurvivor(2, { index: 101 })]],
    ["m3 has better data", [FIRST, makeSurvivor(2, DAMAGED), makeSurvivor(3, { index: 101 })], REACH],
    [
      "two clusters have accepted writes since they split, and only one can be kept",
      [...TWO, makeSurvivor(3, { clusterId: "c9" })],
      REACH,
    ],
    ["the cluster's revision is higher than it seemed", [FIRST, makeSurvivor(2, { revision: 2e12 })]],
    ["m3 does not answer", [FIRST, makeMachine(2)]],
    ["writes may now be lost", [FIRST, makeSurvivor(2, DAMAGED)]],
  ])("stops because %s", ([reason, machines, advice = AGAIN]) => {
    expect(() => confirmPlan(order(TWO), makeSurvey(machines))).toThrow(
      expect.objectContaining({
        code: "not_recovered",
        problem: `the plan has changed, because ${reason}`,
        advice,
      }),
    );
  });

  it.for<[string, Machines]>([
    ["a cluster that the plan did not know", [FIRST, makeSurvivor(4, { ...DAMAGED, clusterId: "c9" })]],
    ["that the generation is taken", [makeSurvivor(1, { generation: 2 })]],
  ])("stops if it finds %s", ([, machines]) => {
    expect(() => confirmPlan(order([FIRST], ["m2", "m3"]), makeSurvey(machines))).toThrow(
      "another recovery has begun meanwhile",
    );
  });

  it("stops if it cannot reach a machine that the operator has reached", () => {
    expect(() => confirmPlan(order(TWO), makeSurvey([FIRST]))).toThrow(
      expect.objectContaining({
        code: "not_recovered",
        problem: "the chosen machine cannot reach the agent of m2: connection refused",
        advice:
          "let the machines reach each other's agent port, or stop `quorate join` on m2, and run the command again",
      }),
    );
  });

  it("passes on the advice for an obstacle that the operator's command cannot see", () => {
    const survey = makeSurvey([FIRST], { 2: { peer: { type: "listening" } } });
    expect(() => confirmPlan(order([FIRST], ["m2", "m3"]), survey)).toThrow(
      /the peer port of m2 answers.*restart `quorate join` there/,
    );
  });

  it("yields to a higher attempt", () => {
    const machines = [FIRST, makeSurvivor(2, {}, { attempts: [makeAttempt(), makeAttempt({ id: "6" })] })];
    expect(() => confirmPlan(order(TWO), makeSurvey(machines))).toThrow(
      expect.objectContaining({ code: "attempt_superseded" }),
    );
  });
});

describe("the new lineage", () => {
  const founded = { clusterId: "c3", generation: 3, members: makeMembers(1, "d") };
  const found = (machines: Machines, leftIds: readonly string[] = []) =>
    createLineage(plan(machines), makeSurvey(machines), { ...founded, leftIds });

  it("fences the old cluster, and all that it had replaced", () => {
    const old = {
      clusterId: "c2",
      generation: 2,
      contacts: [makeContact(1)],
      lastEntry: { term: 2, index: 5 },
      revision: 2e12,
      isFinal: true,
    };
    expect(found([makeRecovered(1)])).toEqual({
      ...founded,
      size: 3,
      leftIds: [],
      replaces: [makeReplaced(), old],
    });
  });

  it("fences a cluster that the operator's plan knew, although no machine names it any more", () => {
    const machines = [makeRecovered(1)];
    const { replaces } = createLineage(plan(machines), makeSurvey(machines), { ...founded, leftIds: [] }, [
      "c1",
      "c9",
    ]);
    expect(replaces).toMatchObject([
      { clusterId: "c9", contacts: [], revision: 0, isFinal: false },
      { clusterId: "c1" },
      { clusterId: "c2" },
    ]);
  });

  it("keeps out every member that a lineage, a disk or the new data records as having left", () => {
    const machine = makeRecovered(
      1,
      { leftIds: ["b4", "b5"] },
      { lineage: makeLineage({ leftIds: ["a4"] }) },
    );
    expect(found([machine, makeMachine(2, listBackups(makeBackup(9)))], ["b5", "b6"]).leftIds).toEqual([
      "a4",
      "b4",
      "b5",
      "b6",
    ]);
  });

  it("learns who has left from the stopped members while a serving member's files cannot be read", () => {
    const machines = [serve(FIRST), makeSurvivor(2, { leftIds: ["a4"] }, listBackups(makeBackup(9)))];
    expect(listLeftIds(plan(machines, { time: "latest" }), makeSurvey(machines))).toEqual(["a4"]);
  });

  it("does not keep out a member whose removal was interrupted", () => {
    expect(found(TWO, ["a3", "a4"]).leftIds).toEqual(["a4"]);
  });

  it("remembers the last 128 members that have left", () => {
    const ids = Array.from({ length: 129 }, (_, at) => `f${at}`);
    expect(found(TWO, ids).leftIds).toEqual(ids.slice(1));
  });

  it("forgets the oldest of more than 64 clusters, but never one that may be serving", () => {
    const old = Array.from({ length: 64 }, (_, at) =>
      makeReplaced({ clusterId: `e${at}`, generation: at + 2 }),
    );
    const lineage = makeLineage({ generation: 70, replaces: old.toReversed() });
    const machines = [
      makeRecovered(1, {}, { lineage }),
      makeSurvivor(2, DAMAGED),
      makeSurvivor(3, { ...DAMAGED, clusterId: "e63" }),
    ];
    for (const answers of [machines, machines.toReversed()])
      expect(found(answers).replaces).toMatchObject([
        ...old.slice(2, -1),
        { clusterId: "e63" },
        { clusterId: "c1" },
        { clusterId: "c2" },
      ]);
  });
});

import { expect, test } from "vitest";
import { describeOffers, planRecovery } from "#agent/rules/plan-recovery.ts";
import { member, report } from "#test/discovery/support/signed-messages.ts";
import type { Offer } from "#wire/signed/messages.ts";

const REPORT = { ...report(0, 1, { members: [1, 2, 3, 4, 5].map((n) => member(n)) }), token: "" };

function offer(machine: string, more: Partial<Offer> = {}): Offer {
  return {
    purpose: "offer",
    token: "",
    time: 0,
    call: 0,
    machine,
    name: machine,
    generation: 1,
    state: "ready",
    ...more,
  };
}

const data = (revision: number, index = 1): Partial<Offer> => ({
  source: { revision, index },
  clusterId: "c1",
});
const backup = (revision: number): Partial<Offer> => ({ source: { revision, index: 0, backupAt: 0 } });

test.for<[string, Offer[], object]>([
  [
    "the survivor with the highest revision",
    [offer("a1", data(7, 20)), offer("a2", data(8, 19))],
    { machine: "a2", revision: 8 },
  ],
  [
    "the survivor with the longest log, among equal revisions",
    [offer("a1", data(7, 19)), offer("a2", data(7, 20))],
    { machine: "a2" },
  ],
  [
    "a survivor rather than an equal backup",
    [offer("0", backup(7)), offer("a2", data(7))],
    { machine: "a2", replaces: ["c1"] },
  ],
  [
    "a backup that is newer than every survivor",
    [offer("f", backup(8)), offer("a2", data(7))],
    { machine: "f" },
  ],
  [
    "a generation after any that a machine knows",
    [offer("f", { ...backup(8), generation: 4 })],
    { generation: 5 },
  ],
  ["a generation after that of the backup", [offer("f", backup(3e12 + 5))], { generation: 4 }],
])("a recovery chooses %s", ([, offers, order]) => {
  for (const each of [offers, offers.toReversed()])
    expect(planRecovery(REPORT, each, true)).toMatchObject({ order });
});

test.for<[string, Offer[], boolean, string, string]>([
  ["a machine reaches a majority", [offer("a1", { state: "quorum" })], false, "refuse", "needs no recovery"],
  [
    "a majority answers",
    ["a1", "a2", "a3"].map((id) => offer(id, data(1))),
    true,
    "refuse",
    "repair the network",
  ],
  ["no machine has data", [offer("f")], true, "refuse", "--backup-to"],
  ["machines may still answer", [offer("a1", data(1))], false, "wait", "to answer"],
  [
    "a machine still checks its backups",
    [offer("a1", data(1)), offer("f", { state: "searching" })],
    true,
    "wait",
    "f to check",
  ],
])("a recovery does not begin while %s", ([, offers, isOver, type, reason]) => {
  expect(planRecovery(REPORT, offers, isOver)).toEqual({
    type,
    reason: expect.stringContaining(reason) as string,
  });
});

test("a recovery counts the voters that were promoted after the last report", () => {
  const stale = { ...REPORT, members: [member(1)] };
  const plan = planRecovery(stale, [offer("a1", { ...data(7), voters: ["a1", "b2"] })], true);
  expect(plan).toMatchObject({ order: { machine: "a1" } });
  expect(plan).toHaveProperty("summary.2", expect.stringContaining("only if b2 cannot serve"));
});

test("a recovery is rejected if the survivors are a majority by the newest of their lists", () => {
  const offers = [
    offer("a1", { ...data(6), voters: ["a1", "a2", "a3"] }),
    offer("f", { ...backup(9), clusterId: "c1", voters: ["a2", "a3", "f"] }),
    offer("b2", { ...data(7), voters: ["a1", "a2", "b2"] }),
  ];
  expect(planRecovery(REPORT, offers, true)).toMatchObject({ type: "refuse" });
});

test("the plan of a recovery lists each machine's problem, and each silent member", () => {
  const offers = [offer("a1", data(7)), offer("f", { problem: "no access" })];
  expect(describeOffers({ ...REPORT, members: [member(1), member(2)] }, offers)).toEqual([
    "  a1  data at revision 7",
    "  f   no data; no access",
    "  m2  member a2 does not answer",
  ]);
});

test("a refusal because of a quorum does not call members silent that have had no time to answer", () => {
  expect(describeOffers(REPORT, [offer("a1", { state: "quorum" })])).toEqual(["  a1  reaches a majority"]);
});

test("half of the voters are not a majority, so they may recover, however many learners answer", () => {
  const members = [...[1, 2, 3, 4].map((n) => member(n)), member(5, { isLearner: true })];
  const plan = (...machines: string[]) =>
    planRecovery(
      { ...REPORT, members },
      machines.map((id) => offer(id, data(1))),
      true,
    ).type;
  expect([plan("a1", "a2", "a5"), plan("a1", "a2", "a3")]).toEqual(["recover", "refuse"]);
});

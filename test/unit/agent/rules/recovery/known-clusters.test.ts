import { describe, expect, it } from "vitest";
import {
  DAMAGED,
  listBackups,
  makeAttempt,
  makeBackup,
  makeContact,
  makeData,
  makeLineage,
  makeMachine,
  makeMember,
  makeMembers,
  makeRecovered,
  makeReplaced,
  makeReport,
  makeSurvivor,
} from "../builders.ts";
import { decide, type Machines, OTHER_CLUSTER, type PlanOptions, plan } from "./plan.ts";

const FROZEN = { attempts: [makeAttempt()] };
const UNSTARTED = { name: "" };
const LEARNER = { isLearner: true };
const REPORT_OF_FIVE = { report: makeReport({ members: makeMembers(5) }) };

/** Builds the first `count` machines as survivors that have this member list. */
const makeSurvivors = (count: number, members = makeMembers(3)): Machines =>
  makeMembers(count).map((_, at) => makeSurvivor(at + 1, { members }));

describe("the operator must declare gone", () => {
  it.for<[string, Machines, string, PlanOptions?]>([
    ["nobody if two of three answer", makeSurvivors(2), ""],
    ["nobody if three of five answer", makeSurvivors(3, makeMembers(5)), ""],
    ["every silent voter if a minority answers", makeSurvivors(2, makeMembers(5)), "m3 m4 m5"],
    ["the other half, which a second operator could recover", makeSurvivors(2, makeMembers(4)), "m3 m4"],
    ["no half that has never started", makeSurvivors(1, [makeMember(1), makeMember(2, UNSTARTED)]), ""],
    [
      "a half of which one voter has started",
      makeSurvivors(2, [...makeMembers(3), makeMember(4, UNSTARTED)]),
      "m3 a4",
    ],
    [
      "a majority that has never started",
      makeSurvivors(1, [makeMember(1), makeMember(2, UNSTARTED), makeMember(3, UNSTARTED)]),
      "a2 a3",
    ],
    ["no learner", makeSurvivors(1, [...makeMembers(2), makeMember(3, LEARNER)]), "m2"],
    [
      "a voter although a learner answers",
      makeSurvivors(2, [makeMember(1), makeMember(2, LEARNER), makeMember(3)]),
      "m3",
    ],
    ["the third voter if the second has lost its disk", [makeSurvivor(1), makeMachine(2)], "m3"],
    ["nobody if the second disk is only damaged", [makeSurvivor(1), makeSurvivor(2, DAMAGED)], ""],
    [
      "the voters that only a damaged disk lists",
      [makeSurvivor(1), makeSurvivor(2, { ...DAMAGED, members: makeMembers(5) })],
      "m3 m4 m5",
    ],
    [
      "nobody whom only an older log lists",
      [makeSurvivor(4, { index: 9, members: makeMembers(5) }), makeSurvivor(1)],
      "m2 m3",
    ],
    [
      "the voters that a survivor lists, even if a backup is newer",
      [makeSurvivor(1, {}, listBackups(makeBackup(101)))],
      "m2 m3",
    ],
    ["the voters that only the report lists", makeSurvivors(1), "m2 m3 m4 m5", REPORT_OF_FIVE],
    ["nobody from a report that a majority's logs contradict", makeSurvivors(2), "", REPORT_OF_FIVE],
    [
      "the voters of another cluster that is reported",
      makeSurvivors(3),
      "m5",
      { report: makeReport({ clusterId: "c9", members: [makeMember(5)] }) },
    ],
    [
      "a recovered cluster's voters, but not those of the one that it replaced",
      [makeSurvivor(2, {}, { lineage: makeLineage() })],
      "m1",
    ],
    [
      "the silent chosen machine of an unfinished attempt",
      [makeSurvivor(2, {}, FROZEN), makeSurvivor(3)],
      "m1",
    ],
    ["a machine only once although two clusters list it", [makeSurvivor(2, {}, FROZEN)], "m1 m3"],
    [
      "the chosen machine's old address if its disk has moved",
      [makeMachine(9, { ...FROZEN, name: "m1", data: makeData(1) }), makeSurvivor(2)],
      "m1",
    ],
    ["only those who are not yet named", makeSurvivors(1), "m3", { gone: ["m2"] }],
    ["nobody whose ID is named", makeSurvivors(1), "", { gone: ["a2", "a3"] }],
    [
      "both members of one name, if it names them by ID",
      makeSurvivors(1, [...makeMembers(2), makeMember(3, { name: "m2" })]),
      "m2",
      { gone: ["a3"] },
    ],
  ])("%s", ([, machines, expected, options]) => {
    expect(
      plan(machines, options)
        .unconfirmed.map(({ label }) => label)
        .join(" "),
    ).toBe(expected);
  });
});

describe("a plan", () => {
  const driving = { attempts: [makeAttempt({ isOwn: true })] };

  it.for<[string, Machines, string, PlanOptions?]>([
    ["the cluster of a backup", [makeMachine(1, listBackups(makeBackup(9)))], "c1 live"],
    [
      "nothing of the cluster whose backups it borrows",
      [makeSurvivor(1, {}, listBackups(makeBackup(9, { clusterId: "c9" })))],
      "c1 live",
      OTHER_CLUSTER,
    ],
    [
      "its own backups in another location",
      [makeMachine(1, listBackups(makeBackup(9)))],
      "c1 live",
      { time: "latest", origin: { location: "/copy" } },
    ],
    ["the clusters that earlier recoveries have replaced", [makeRecovered(1)], "c2 live, c1 replaced"],
    [
      "that a report cannot replace a cluster whose data is in use",
      makeSurvivors(1),
      "c1 live, c9 live, c0 replaced",
      { report: makeReport({ clusterId: "c9", replaces: ["c0", "c1"] }) },
    ],
    ["that an unfinished attempt may have committed", [makeSurvivor(2, {}, FROZEN)], "c1 live, c2 live"],
    [
      "from the chosen machine that its attempt has not committed",
      [makeSurvivor(1, {}, driving), makeSurvivor(2, {}, FROZEN)],
      "c1 live, c2 unborn",
    ],
    [
      "from a lineage that it has committed after all",
      [makeSurvivor(1, {}, driving), makeMachine(2, { lineage: makeLineage() })],
      "c1 replaced, c2 live",
    ],
    [
      "from a backup that it has committed after all",
      [makeSurvivor(1, {}, { ...driving, ...listBackups(makeBackup(9, { clusterId: "c2" })) })],
      "c1 live, c2 live",
    ],
    [
      "that an aborted attempt has made no cluster",
      [makeSurvivor(1, {}, { aborted: [{ id: "5", problem: "no room" }] }), makeSurvivor(2, {}, FROZEN)],
      "c1 live",
    ],
  ])("knows %s", ([, machines, expected, options]) => {
    expect(
      decide(machines, options)
        .clusters.map(({ clusterId, state }) => `${clusterId} ${state}`)
        .join(", "),
    ).toBe(expected);
  });

  it("notes the newest state of a cluster, and its members' old and new addresses", () => {
    const moved = makeMachine(9, { data: makeData(3, { term: 3, index: 90 }) });
    expect(
      decide([makeSurvivor(1), moved, makeSurvivor(2, { revision: 120 }), makeMachine(4)]).clusters,
    ).toMatchObject([
      {
        generation: 1,
        lastEntry: { term: 3, index: 90 },
        revision: 120,
        isFinal: true,
        contacts: [1, 2, 3, 9].map(makeContact),
        silent: [],
        decisive: [],
      },
    ]);
  });

  it("does not take a majority of empty logs for a cluster's final state", () => {
    const machines = [1, 2].map((n) => makeSurvivor(n, { term: 0, index: 0 }));
    expect(decide(machines).clusters).toMatchObject([{ isFinal: false }]);
  });

  it("counts a report's members only towards the cluster that it names", () => {
    const report = makeReport({ clusterId: "c9", members: [makeMember(5)] });
    expect(decide(makeSurvivors(1), { report }).clusters).toMatchObject([
      { clusterId: "c1", contacts: [1, 2, 3].map(makeContact) },
      { clusterId: "c9", contacts: [makeContact(5)] },
    ]);
  });

  it("takes a cluster's generation only from its own backups", () => {
    const backups = listBackups(makeBackup(9), makeBackup(5, { clusterId: "c2", generation: 2 }));
    expect(decide([makeMachine(1, backups)]).clusters).toMatchObject([{ generation: 1 }, { generation: 2 }]);
  });

  it("notes where an unfinished attempt's cluster would have begun", () => {
    expect(decide([makeSurvivor(2, {}, FROZEN)]).clusters).toMatchObject([
      { generation: 1, revision: 100, isFinal: false },
      {
        generation: 2,
        revision: 2e12,
        lastEntry: { term: 0, index: 0 },
        isFinal: false,
        contacts: [makeContact(1)],
      },
    ]);
  });

  it("inherits an earlier recovery's record, with the last 32 addresses", () => {
    const contacts = Array.from({ length: 33 }, (_, n) => makeContact(n));
    const end = makeReplaced({ contacts, isFinal: true });
    const { clusters } = decide([
      makeRecovered(1, {}, { lineage: makeLineage({ replaces: [end] }) }),
      makeRecovered(2),
    ]);
    expect(clusters[1]).toMatchObject({ ...end, contacts: contacts.slice(1), silent: [] });
  });

  it("believes a recovery's record of a generation rather than a member that has read a report", () => {
    const reported = makeSurvivor(2, { ...DAMAGED, generation: 9 });
    expect(decide([makeRecovered(1), reported]).clusters).toMatchObject([
      { generation: 2 },
      { generation: 1 },
    ]);
    expect(decide([makeSurvivor(1, { clusterId: "c7" }), reported]).clusters).toMatchObject([
      { generation: 1 },
      { generation: 9 },
    ]);
  });

  it("shows each silent member once for each address, even if it need not be named", () => {
    const report = makeReport({
      members: [...makeMembers(2), makeMember(4, { name: "m3" }), makeMember(5, LEARNER)],
    });
    expect(decide(makeSurvivors(1), { report }).silent.map(({ label }) => label)).toEqual([
      "m2",
      "m3",
      "m3",
      "m5",
    ]);
  });
});

import { describe, expect, it } from "vitest";
import {
  DAMAGED,
  EXPIRED,
  HOUR_MS,
  listBackups,
  makeAttempt,
  makeBackup,
  makeData,
  makeLineage,
  makeMachine,
  makeMember,
  makeMembers,
  makeRecovered,
  makeReport,
  makeSurvivor,
  NOW,
  RUNS,
  serve,
} from "../builders.ts";
import {
  choose,
  decide,
  followAdvice,
  type Machines,
  OTHER_CLUSTER,
  type PlanOptions,
  plan,
} from "./plan.ts";

const ONE = [makeSurvivor(1)];
const TWO = [makeSurvivor(1), makeSurvivor(2)];
const BACKUP = listBackups(makeBackup(100));
const HEALTHY = [serve(makeSurvivor(1), "follower"), serve(makeSurvivor(2, {}, BACKUP)), makeSurvivor(3)];
const FROZEN = { attempts: [makeAttempt()] };

describe("a cluster with a quorum", () => {
  it("needs no recovery, even from data that it is serving", () => {
    expect(decide(HEALTHY)).toMatchObject({ type: "healthy", machine: { name: "m2" } });
    expect(decide(HEALTHY, { from: "m1" }).type).toBe("healthy");
    expect(decide([serve(makeRecovered(1)), makeSurvivor(2)]).type).toBe("healthy");
  });

  it("needs no recovery although a member has moved lost writes aside", () => {
    const aside = [makeData(1, { folder: "aside-1", index: 101 })];
    expect(decide([serve(makeRecovered(1, {}, { aside }))]).type).toBe("healthy");
  });

  it("has not split just because a member that is joining finds the old cluster's backups", () => {
    expect(decide([serve(makeRecovered(1)), serve(makeMachine(2, BACKUP), "follower")]).type).toBe("healthy");
  });

  it("is recognised by one follower's word", () => {
    expect(decide(HEALTHY.slice(0, 1), { silence: { 2: { peer: RUNS } } }).type).toBe("healthy");
  });

  it("can be taken back to a backup or to other data", () => {
    expect(choose(HEALTHY, { time: "latest" })).toBe("m2 backup-100");
    expect(
      choose([serve(makeRecovered(1, {}, { aside: [makeData(1, { folder: "aside-1" })] }))], {
        from: "m1/aside-1",
      }),
    ).toBe("m1 aside-1");
    expect(decide(HEALTHY, { from: "typo" }).type).toBe("no-source");
  });

  it("is recovered from its leader, or else a follower, to thaw a machine whose attempt has lost its driver", () => {
    const frozen = makeSurvivor(3, {}, FROZEN);
    expect(choose([...HEALTHY.slice(0, 2), frozen])).toBe("m2");
    expect(choose([...HEALTHY.slice(0, 1), frozen])).toBe("m1");
  });

  it.for<[string, Machines, string[]]>([
    ["both sides serve", [serve(makeRecovered(1)), serve(makeSurvivor(2)), makeRecovered(4)], ["m1", "m2"]],
    [
      "only the replaced side serves",
      [makeRecovered(1), serve(makeSurvivor(2)), makeRecovered(4, { index: 4 })],
      ["m2", "m1"],
    ],
    [
      "two recoveries of one cluster serve",
      [serve(makeRecovered(1)), serve(makeSurvivor(2, { clusterId: "c9" })), makeSurvivor(3)],
      ["m1", "m2"],
    ],
  ])("has split if %s, and the operator can keep either side", ([, machines, expected]) => {
    expect(decide(machines)).toMatchObject({
      type: "conflict",
      problem: "the cluster has split, and only one side's data can be kept",
    });
    expect(followAdvice(machines)).toEqual(expected);
  });
});

describe("the promise that nothing is lost", () => {
  const four = { members: makeMembers(4) };
  const withLearner = { members: [...makeMembers(2), makeMember(3, { isLearner: true })] };
  const copy = makeMachine(9, { data: makeData(2, { index: 101 }) });

  it.for<[string, Machines, PlanOptions?]>([
    ["two of three logs", TWO],
    ["the only voter's log", [makeRecovered(1), makeSurvivor(2)]],
    ["the only voter's log if a replaced member answers first", [makeSurvivor(2), makeRecovered(1)]],
    ["a majority with an empty log", [...ONE, makeSurvivor(2, { term: 0, index: 0 })]],
    ["a majority and a backup of its last entry", [...ONE, makeSurvivor(2, {}, BACKUP)]],
    ["a shorter log that could win an election", [...TWO, makeSurvivor(3, { index: 101 })], { from: "m1" }],
    [
      "a majority and an attempt that has not committed",
      [makeSurvivor(1, {}, { attempts: [makeAttempt({ isOwn: true })] }), makeSurvivor(2)],
    ],
  ])("is made for %s", ([, machines, options]) => {
    expect(plan(machines, options).isLossless).toBe(true);
  });

  it.for<[string, Machines, PlanOptions?]>([
    ["one of three logs", ONE, { gone: ["m2", "m3"] }],
    ["two of four logs", [makeSurvivor(1, four), makeSurvivor(2, four)]],
    ["a majority with a damaged or an empty disk", [...ONE, makeSurvivor(2, DAMAGED), makeMachine(3)]],
    ["a majority with a learner", [makeSurvivor(1, withLearner), makeSurvivor(3, withLearner)]],
    ["two copies of one disk", [makeSurvivor(2), copy]],
    ["a log that is behind one copy of the other voter's", [...TWO, copy], { from: "m1" }],
    ["a stopped member's log while the others serve", HEALTHY, { from: "m3" }],
    [
      "disks that are behind a backup",
      [...ONE, makeSurvivor(2, {}, listBackups(makeBackup(101)))],
      { from: "m1" },
    ],
    ["a backup", HEALTHY, { time: "latest" }],
    ["another cluster's backup", [makeMachine(1, BACKUP)], OTHER_CLUSTER],
    ["a majority and an attempt that may have committed", [makeSurvivor(2, {}, FROZEN), makeSurvivor(3)]],
    ["a replaced cluster's majority", [makeRecovered(1), makeSurvivor(2), makeSurvivor(3)], { from: "m2" }],
    [
      "one side of a split whose other side serves",
      [makeRecovered(1), serve(makeSurvivor(2)), makeSurvivor(3)],
      { from: "m1" },
    ],
    [
      "one side of a split whose other side has taken writes",
      [makeRecovered(1), makeSurvivor(2, { index: 101 })],
      { from: "m1" },
    ],
  ])("is not made for %s", ([, machines, options]) => {
    expect(plan(machines, options).isLossless).toBe(false);
  });

  it("is kept by the newest disk if all machines return with new addresses", () => {
    const moved = [1, 2, 3].map((n) =>
      makeMachine(n + 10, { name: `m${n}`, data: makeData(n, { index: n === 2 ? 182 : 100 }) }),
    );
    expect(plan(moved)).toMatchObject({
      source: { machine: { name: "m2" } },
      isLossless: true,
      unconfirmed: [],
      silent: [],
    });
  });
});

describe("a recovery stops", () => {
  it("if no agent answers", () => {
    expect(decide([], { report: makeReport() })).toMatchObject({ type: "no-answer", silent: { length: 3 } });
  });

  it("if another one is under way, unless the operator has already accepted this one", () => {
    const attempt = makeAttempt({ isOwn: true });
    const machines = [
      makeSurvivor(
        1,
        {},
        { attempts: [makeAttempt({ id: "1" }), attempt], driving: { id: "5", step: "build" } },
      ),
      makeSurvivor(2),
    ];
    expect(decide(machines)).toMatchObject({ type: "under-way", attempt });
    expect(choose(machines, { accepted: { instance: "i2" } })).toBe("m2");
  });

  it("if the peer ports of the silent majority answer, whatever --gone says", () => {
    const machines = [makeSurvivor(1, { members: makeMembers(3).toReversed() })];
    for (const gone of [[], ["m2", "m3"]])
      expect(decide(machines, { gone, silence: { 2: { peer: RUNS }, 3: { peer: RUNS } } })).toMatchObject({
        type: "still-running",
        problem:
          "the cluster may still be serving, because the peer port of m2, m3 answers although the agent does not",
        advice:
          "restart `quorate join` there, or open the agent's port, or stop whatever listens on that peer port",
      });
  });

  it("for a running minority only if that is declared gone", () => {
    const silence = { 3: { peer: RUNS } };
    expect(decide(TWO, { silence }).type).toBe("plan");
    expect(decide(TWO, { silence, gone: ["m3"] }).type).toBe("still-running");
  });

  it("if its majority needs the copy of a member that still runs", () => {
    expect(
      decide([...ONE, makeMachine(9, { data: makeData(2) })], { silence: { 2: { peer: RUNS } } }).type,
    ).toBe("still-running");
  });

  it("if a member runs without its agent on the host of another agent", () => {
    const neighbour = makeMachine(9, { address: "10.0.0.2:2384" });
    expect(decide([...ONE, neighbour], { silence: { 2: { peer: RUNS } } }).type).toBe("still-running");
  });

  it("and names the certificates if they are why nobody answers", () => {
    const silence = { 1: { agent: EXPIRED, peer: EXPIRED }, 2: { peer: RUNS } };
    expect(decide([], { report: makeReport(), silence })).toHaveProperty(
      "advice",
      expect.stringContaining("renew any that has expired"),
    );
  });

  it("if a majority runs but cannot be asked, until the operator chooses the data", () => {
    const member = {
      role: "unknown",
      fault: { problem: "a certificate has expired", advice: "renew it" },
    } as const;
    const machines = [makeSurvivor(1, {}, { member: { role: "starting" } }), makeSurvivor(2, {}, { member })];
    expect(decide(machines)).toMatchObject({
      type: "unknown-health",
      problem:
        "a majority of the members runs, and m2 cannot tell whether they have a quorum: a certificate has expired",
      advice: "renew it; to recover anyway, choose the data with --from",
    });
    expect(choose(machines, { from: "m2" })).toBe("m2");
  });

  it("for members that cannot be asked only if they are more than half of the voters", () => {
    const members = [...makeMembers(2), makeMember(3, { isLearner: true })];
    const unknown = { member: { role: "unknown" } } as const;
    const others = [
      makeMachine(4, unknown),
      makeSurvivor(1, { members }, unknown),
      makeSurvivor(3, { members }, unknown),
    ];
    expect(decide([...others, makeSurvivor(2, { members })]).type).toBe("plan");
    expect(decide([...others, makeSurvivor(2, { members }, unknown)]).type).toBe("unknown-health");
  });

  it.for([
    [3e6 - 1, 128e6, "data directory"],
    [3e6, 128e6 - 1, "--wal-dir"],
  ] as const)(
    "if separate disks have %i and %i bytes, which is too little for the %s",
    ([freeBytes, freeWalBytes, folder]) => {
      expect(decide([makeSurvivor(1, {}, { freeBytes, freeWalBytes })])).toMatchObject({
        type: "no-room",
        advice: expect.stringContaining(folder),
      });
      expect(decide([makeSurvivor(1, {}, { freeBytes: 3e6, freeWalBytes: 128e6 })]).type).toBe("plan");
    },
  );

  it("if the newest data has no room for three copies and a log, rather than taking older data", () => {
    const decideWith = (freeBytes: number) =>
      decide([...ONE, makeSurvivor(2, { index: 101 }, { freeBytes })]);
    expect(decideWith(38e6)).toMatchObject({
      type: "no-room",
      problem: "m2 needs 131 MB of free space to build the new cluster, but has 38 MB",
    });
    expect(decideWith(131e6 - 1).type).toBe("no-room");
    expect(decideWith(131e6).type).toBe("plan");
  });

  it("if there is room for a compressed backup, but not for its snapshot", () => {
    const backups = listBackups(makeBackup(100, { bytes: 1e6, uncompressedBytes: 100e6 }));
    expect(decide([makeMachine(1, { ...backups, freeBytes: 200e6 })], { time: "latest" })).toMatchObject({
      type: "no-room",
      problem: expect.stringContaining("needs 428 MB"),
    });
  });
});

describe("the new cluster", () => {
  const later = makeBackup(9, { clusterId: "c9", generation: 6, revision: 6e12, time: NOW });

  it.for<[string, number, Machines, PlanOptions?]>([
    ["the first cluster", 2, ONE],
    ["an aborted attempt", 7, [...ONE, makeMachine(2, { attemptedGeneration: 6 })]],
    ["a lineage", 7, [...ONE, makeMachine(2, { lineage: makeLineage({ generation: 6 }) })]],
    ["a report", 7, ONE, { report: makeReport({ generation: 6 }) }],
    ["a report that would use up all generations", 4001, ONE, { report: makeReport({ generation: 9007 }) }],
    [
      "a stranger who would use up all generations",
      4021,
      [...ONE, makeMachine(2, { attemptedGeneration: 8999 })],
    ],
    ["the chosen machine's own high attempt", 5001, [makeSurvivor(1, {}, { attemptedGeneration: 5000 })]],
    ["the chosen machine's own high revision", 5001, [makeSurvivor(1, { revision: 5000e12 })]],
    [
      "the high revision that a restore gives up",
      5001,
      [makeSurvivor(1, { revision: 5000e12 }, BACKUP)],
      { time: "latest" },
    ],
    ["a stranger's high revision", 4021, [...ONE, makeSurvivor(2, { index: 9, revision: 8999e12 })]],
    [
      "the high revision of a backup that it does not use",
      4021,
      [makeSurvivor(1, {}, listBackups(makeBackup(9, { revision: 8999e12 })))],
    ],
    ["a revision that was raised by hand", 7, [makeSurvivor(1, { revision: 6e12 })]],
    [
      "a serving member's revision",
      7,
      [makeSurvivor(1, { contents: undefined }, { ...BACKUP, member: { role: "leader", revision: 6e12 } })],
      { time: "latest" },
    ],
    [
      "a later backup than the restored one",
      7,
      [makeMachine(1, listBackups(later, makeBackup(5)))],
      { time: NOW - HOUR_MS },
    ],
    ["another cluster's backup", 7, [makeSurvivor(1, {}, listBackups(later))], OTHER_CLUSTER],
  ])("follows %s with generation %i", ([, expected, machines, options]) => {
    expect(plan(machines, options).generation).toBe(expected);
  });

  it("takes its size from the operator, its own report, the chosen machine or any report, in that order, and never guesses it", () => {
    const report = makeReport({ size: 5 });
    const unaware = TWO.map((machine) => ({ ...machine, size: undefined }));
    expect(plan(TWO, { report, size: 7 }).size).toBe(7);
    expect(plan(TWO, { report }).size).toBe(5);
    expect(plan([makeSurvivor(2, {}, { lineage: makeLineage() })], { report }).size).toBe(3);
    expect(plan(unaware, { report: { ...report, clusterId: "c9" } }).size).toBe(5);
    expect(decide(unaware)).toMatchObject({
      type: "unknown-size",
      advice: expect.stringContaining("--size"),
    });
  });

  it("takes the largest size that another machine knows, if neither a report nor the chosen machine has one", () => {
    const others = [makeSurvivor(2, {}, { size: 3 }), makeSurvivor(3, {}, { size: 5 })];
    expect(plan([makeSurvivor(1, { index: 101 }, { size: undefined }), ...others]).size).toBe(5);
    expect(plan([makeSurvivor(1, { index: 101 }, { size: 3 }), ...others]).size).toBe(3);
  });
});

it.for<[string, boolean, Machines, PlanOptions]>([
  ["a restore", true, HEALTHY, { time: "latest" }],
  ["a recovery", false, [makeSurvivor(1, {}, BACKUP)], {}],
  ["a restore with --skip-backup", false, HEALTHY, { time: "latest", skipsBackup: true }],
  [
    "a restore without --backup-to",
    false,
    [makeSurvivor(1, {}, { ...BACKUP, takesBackups: false })],
    { time: "latest" },
  ],
  ["a restore over damaged data", false, [makeSurvivor(1, DAMAGED, BACKUP)], { time: "latest" }],
])("%s first backs up the present state: %s", ([, expected, machines, options]) => {
  expect(plan(machines, options).backsUp).toBe(expected);
});

it("replaces a cluster that only a damaged backup names, unless the backup is another cluster's", () => {
  const newest = makeBackup(200, { clusterId: "c2", generation: 2, revision: 2e12 });
  const machines = [
    makeMachine(1, { backups: { found: [newest, makeBackup(100)], damaged: [newest.name] } }),
  ];
  // Its writes are not recovered, so a machine that returns with them must say so.
  expect(plan(machines).clusters).toContainEqual(
    expect.objectContaining({ clusterId: "c2", generation: 2, lastEntry: { term: 0, index: 0 } }),
  );
  expect(plan(machines, OTHER_CLUSTER).clusters).toEqual([]);
});

it("starts above the revision of a backup that it cannot use because it is damaged", () => {
  const newest = makeBackup(200, { clusterId: "c2", generation: 2, revision: 2e12 });
  const backups = { found: [newest, makeBackup(100)], damaged: [newest.name] };
  expect(plan([makeMachine(1, { backups })])).toMatchObject({ generation: 3, source: { clusterId: "c1" } });
});

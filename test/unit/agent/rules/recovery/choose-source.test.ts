import { describe, expect, it } from "vitest";
import { formatCommand } from "#agent/rules/recovery/recovery-request.ts";
import {
  DAMAGED,
  listBackups,
  makeBackup,
  makeData,
  makeLineage,
  makeMachine,
  makeMembers,
  makeRecovered,
  makeReplaced,
  makeReport,
  makeSurvivor,
  NOW,
  serve,
} from "../builders.ts";
import { choose, decide, followAdvice, type Machines, OTHER_CLUSTER, plan } from "./plan.ts";

const BACKUP = listBackups(makeBackup(100));
const ASIDE = { aside: [makeData(1, { folder: "aside-1" })] };
/** Enough to join a new cluster, but not to build it. */
const FULL = { freeBytes: 130e6 };

describe("a recovery", () => {
  it.for<[string, Machines, string]>([
    [
      "the longer log to the higher revision",
      [makeSurvivor(1, { revision: 999 }), makeSurvivor(2, { index: 101 })],
      "m2",
    ],
    ["the later term to the longer log", [makeSurvivor(1), makeSurvivor(2, { term: 3, index: 50 })], "m2"],
    ["the later generation to the longer log", [makeRecovered(1), makeSurvivor(2)], "m1"],
    [
      "a survivor to a backup of the same entry",
      [makeSurvivor(1, { index: 9 }, BACKUP), makeSurvivor(2)],
      "m2",
    ],
    [
      "a survivor with a slow clock to an older backup",
      [makeSurvivor(1, { index: 101, writtenAt: 0 }, BACKUP)],
      "m1",
    ],
    [
      "a survivor to an abandoned generation's backup",
      [makeRecovered(1, {}, listBackups(makeBackup(900)))],
      "m1",
    ],
    [
      "a survivor to an earlier generation's backup that no lineage explains",
      [makeRecovered(1, {}, { ...BACKUP, lineage: undefined })],
      "m1",
    ],
    [
      "a survivor to an earlier generation that has left only a backup and an empty log",
      [makeRecovered(1, {}, { lineage: undefined }), makeSurvivor(2, { index: 0 }, BACKUP)],
      "m1",
    ],
    ["a backup to an older survivor", [makeSurvivor(1, { index: 99 }, BACKUP)], "m1 backup-100"],
    [
      "a backup to damaged data",
      [makeSurvivor(1, { state: "damaged", damage: "bad page" }, listBackups(makeBackup(9)))],
      "m1 backup-9",
    ],
    ["a backup to a removed member", [makeSurvivor(1, { state: "removed" }, BACKUP)], "m1 backup-100"],
    ["a backup to data that was moved aside", [makeMachine(1, { ...ASIDE, ...BACKUP })], "m1 backup-100"],
    [
      "a majority's logs to a removed member's longer log",
      [makeSurvivor(1), makeSurvivor(2, { index: 9 }), makeSurvivor(4, { state: "removed", index: 101 })],
      "m1",
    ],
    ["replaced data to an empty log", [makeRecovered(1, { term: 0, index: 0 }, ASIDE)], "m1 aside-1"],
    ["a machine with room to an equal one without", [makeSurvivor(1, {}, FULL), makeSurvivor(2)], "m2"],
  ])("prefers %s", ([, machines, expected]) => {
    expect(choose(machines)).toBe(expected);
    expect(choose(machines.toReversed())).toBe(expected);
  });

  it.for<[string, Machines]>([
    ["damaged data", [makeSurvivor(1, DAMAGED)]],
    [
      "data that was not inspected",
      [makeSurvivor(1, { contents: undefined }, { member: { role: "no-leader" } })],
    ],
    ["an unknown cluster's data that was moved aside", [makeMachine(1, ASIDE)]],
    ["a backup on a machine that has left", [makeSurvivor(1, { ...DAMAGED, state: "left" }, BACKUP)]],
    [
      "a backup that another machine has found damaged",
      [makeMachine(1, BACKUP), makeMachine(2, { backups: { found: [], damaged: ["backup-100"] } })],
    ],
  ])("finds no source in %s", ([, machines]) => {
    expect(decide(machines)).toMatchObject({
      type: "no-source",
      problem: "no machine that has answered has intact data or a backup",
      commands: [],
    });
  });

  it.for<[string, Machines, string[]]>([
    [
      "a replaced cluster has gone on",
      [makeRecovered(1), makeSurvivor(2, { index: 101 }), makeSurvivor(3, { index: 102 })],
      ["m1", "m3"],
    ],
    [
      "missed writes were moved aside",
      [makeRecovered(1, {}, { aside: [makeData(1, { folder: "aside-1", index: 101 })] })],
      ["m1", "m1 aside-1"],
    ],
    [
      "no recovery has replaced the earlier cluster",
      [makeRecovered(1, {}, { lineage: undefined }), makeSurvivor(2)],
      ["m1", "m2"],
    ],
    [
      "a rival of the same generation has left a backup",
      [makeSurvivor(1, {}, listBackups(makeBackup(7, { clusterId: "c9" })))],
      ["m1", "m1 backup-7"],
    ],
    [
      "a removed member is newer than every survivor",
      [makeSurvivor(1), makeSurvivor(4, { state: "removed", index: 101 })],
      ["m4", "m1"],
    ],
  ])("offers one working command for each choice if %s", ([, machines, expected]) => {
    expect(decide(machines).type).toBe("conflict");
    expect(followAdvice(machines)).toEqual(expected);
  });

  it("prints the commands between which the operator must choose", () => {
    expect(decide([makeSurvivor(1, { state: "removed", index: 101 }, BACKUP)])).toMatchObject({
      problem: "the newest data belongs to a member that was removed",
      advice: "choose with `quorate recover --from m1` or `quorate restore --time 2026-01-31T11:00:00Z`",
    });
  });

  it("does not ask again about writes that a later recovery has given up", () => {
    const lineage = makeLineage({ replaces: [makeReplaced({ revision: 101 })] });
    expect(
      choose([
        makeRecovered(1, {}, { lineage }),
        makeSurvivor(2, { index: 101 }, { lineage: makeLineage() }),
      ]),
    ).toBe("m1");
  });

  it("does not count an empty log as a competing source, nor old data whose cluster only the report remembers", () => {
    expect(choose([makeSurvivor(1), makeSurvivor(2, { clusterId: "c9", index: 0 })])).toBe("m1");
    const report = makeReport({ clusterId: "c2", replaces: ["c1"] });
    expect(choose([makeRecovered(1, {}, { ...ASIDE, lineage: undefined })], { report })).toBe("m1");
  });
});

describe("--from", () => {
  it("lists the data that it can name", () => {
    const machines = [
      makeRecovered(1, {}, { ...ASIDE, ...BACKUP }),
      makeSurvivor(2, DAMAGED),
      makeSurvivor(3, { index: 0 }),
    ];
    expect(decide(machines, { from: "m2" })).toMatchObject({
      type: "no-source",
      problem: "--from m2 is not the intact data of a machine that has answered",
      advice: "choose one of m1, m1/aside-1",
    });
    expect(followAdvice(machines, { from: "m2" })).toEqual(["m1", "m1 aside-1"]);
  });

  it("points to the backups if there is no data", () => {
    const machines = [makeMachine(1, BACKUP)];
    expect(decide(machines, { from: "m1" })).toMatchObject({ advice: "leave out --from to use a backup" });
    expect(followAdvice(machines, { from: "m1" })).toEqual(["m1 backup-100"]);
  });

  it("tells machines of one name apart by their addresses", () => {
    const twins = [
      makeSurvivor(1),
      makeSurvivor(2, {}, { name: "m1" }),
      makeSurvivor(3, {}, { name: "m1", peerUrls: ["unix://m1:1"] }),
    ];
    expect(decide(twins, { from: "m1" })).toMatchObject({
      advice: "choose one of 10.0.0.1:2384, 10.0.0.2:2384, i3",
    });
    expect(plan(twins, { from: "10.0.0.2:2384" }).source.machine.instance).toBe("i2");
  });
});

describe("a restore", () => {
  const hourly = [makeSurvivor(1, {}, listBackups(makeBackup(10), makeBackup(20, { time: NOW + 999 })))];

  it("takes the newest backup up to the time, to the second that is listed", () => {
    expect(choose(hourly, { time: NOW })).toBe("m1 backup-20");
    expect(choose(hourly, { time: NOW - 1 })).toBe("m1 backup-10");
  });

  it.for([
    ["a longer log", makeBackup(30)],
    ["a later generation", makeBackup(5, { clusterId: "c2", generation: 2 })],
  ] as const)("takes %s for the latest, whatever the clocks said", ([, latest]) => {
    const backups = [makeBackup(20, { time: NOW }), latest];
    for (const found of [backups, backups.toReversed()]) {
      const { clusterId, generation } = latest;
      const machines = [makeSurvivor(1, { clusterId, generation }, listBackups(...found))];
      expect(choose(machines, { time: "latest" })).toBe(`m1 ${latest.name}`);
      expect(choose(machines, { time: NOW })).toBe("m1 backup-20");
    }
  });

  describe("with backups of a later cluster that no machine knows", () => {
    const copy = makeBackup(5, { clusterId: "c2", generation: 2, time: NOW - 5000 });
    const before = makeBackup(20, { time: NOW - 9000 });
    const after = makeBackup(30, { time: NOW });

    it.for<[string, Machines]>([
      ["the earlier one has gone on", [makeMachine(1, listBackups(before, copy, after))]],
      ["a machine still has the earlier one's data", [makeSurvivor(1, {}, listBackups(before, copy))]],
    ])("lets the operator choose if %s", ([, machines]) => {
      for (const time of ["latest", NOW - 2000] as const)
        expect(decide(machines, { time })).toMatchObject({ type: "conflict" });
      expect(choose(machines, { time: copy.time })).toBe(`m1 ${copy.name}`);
      expect(choose(machines, { time: before.time })).toBe(`m1 ${before.name}`);
    });

    it("takes the earlier one's backup if that cluster serves", () => {
      const machines = [serve(makeSurvivor(1, {}, listBackups(before, copy)))];
      expect(choose(machines, { time: "latest" })).toBe(`m1 ${before.name}`);
    });

    it("takes the later one's backup if nothing speaks against it", () => {
      const machines = [makeMachine(1, listBackups(before, copy))];
      expect(choose(machines, { time: "latest" })).toBe(`m1 ${copy.name}`);
    });
  });

  it.for<[string, Machines]>([
    ["a machine with room, even if it does not lead", [serve(makeSurvivor(1, {}, FULL)), makeMachine(2)]],
    ["the leader rather than a follower", [serve(makeSurvivor(1), "follower"), serve(makeSurvivor(2))]],
    ["a machine that has data to back up", [makeSurvivor(1, DAMAGED), makeMachine(3), makeSurvivor(2)]],
  ])("runs on %s", ([, machines]) => {
    expect(
      choose(
        machines.map((machine) => ({ ...machine, ...BACKUP })),
        { time: "latest" },
      ),
    ).toBe("m2 backup-100");
  });

  it("offers the oldest backup if the time is too early", () => {
    expect(decide(hourly, { time: 0 })).toMatchObject({
      type: "no-source",
      advice: "the oldest one is --time 2026-01-31T11:00:00Z",
    });
    expect(followAdvice(hourly, { time: 0 })).toEqual(["m1 backup-10"]);
  });

  it("never falls back to a member's data", () => {
    expect(decide([makeSurvivor(1)], { time: "latest" })).toMatchObject({
      type: "no-source",
      problem: "no machine that has answered finds an intact backup",
      commands: [],
    });
  });
});

describe("the source that the operator has accepted", () => {
  const five = { members: makeMembers(5) };

  it.for<[string, Machines, string]>([
    ["wins a tie", [makeSurvivor(1, five), makeSurvivor(2, five)], "m2"],
    [
      "beats a longer log if it is as new as a majority's",
      [makeSurvivor(1, { index: 101 }), makeSurvivor(2), makeSurvivor(3)],
      "m2",
    ],
    ["loses to a longer log otherwise", [makeSurvivor(1, { index: 101 }), makeSurvivor(2)], "m1"],
    [
      "loses to a newer backup",
      [makeSurvivor(1, {}, listBackups(makeBackup(101))), makeSurvivor(2)],
      "m1 backup-101",
    ],
  ])("%s", ([, machines, expected]) => {
    expect(choose(machines, { accepted: { instance: "i2" } })).toBe(expected);
  });

  it("loses to a survivor if it is only a backup of the same entry", () => {
    const accepted = { instance: "i1", backup: "backup-100" };
    expect(choose([makeMachine(1, BACKUP), makeSurvivor(2)], { accepted })).toBe("m2");
  });

  it("stays the latest backup although another one has been taken since", () => {
    const machines = [1, 2].map((n) => makeSurvivor(n, {}, listBackups(makeBackup(20), makeBackup(10))));
    expect(choose(machines, { time: "latest", accepted: { instance: "i2", backup: "backup-10" } })).toBe(
      "m2 backup-10",
    );
  });

  it("stays the folder that was named", () => {
    expect(
      choose([makeRecovered(1, {}, ASIDE)], {
        from: "m1/aside-1",
        accepted: { instance: "i1", folder: "aside-1" },
      }),
    ).toBe("m1 aside-1");
  });
});

it("an attempt's command shows the choice of data, but never another cluster's keys", () => {
  expect(formatCommand({})).toBe("recover");
  expect(formatCommand({ time: "latest" })).toBe("restore --time latest");
  expect(formatCommand(OTHER_CLUSTER)).toBe("restore --time latest --from-cluster …");
  expect(formatCommand({ time: "latest", origin: { location: "/private" } })).toBe(
    "restore --time latest --backup-from …",
  );
});

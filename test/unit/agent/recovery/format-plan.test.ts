import { describe, expect, it } from "vitest";
import { formatPlan, formatSources, listPlanWarnings } from "#agent/recovery/format-plan.ts";
import type { Reach } from "#agent/rules/backups/pieces.ts";
import type { LeaseSummary } from "#agent/rules/backups/restored-keys.ts";
import type { Report } from "#discovery-api/signed/messages.ts";
import { SILENT_AFTER_MS } from "#discovery-api/signed/reported-health.ts";
import {
  DAMAGED,
  EXPIRED,
  HOUR_MS,
  listBackups,
  makeAttempt,
  makeBackup,
  makeData,
  makeMachine,
  makeRecovered,
  makeReport,
  makeSurvey,
  makeSurvivor,
  NOW,
  serve,
} from "../rules/builders.ts";
import { decide, type Machines, OTHER_CLUSTER, type PlanOptions, plan } from "../rules/recovery/plan.ts";

const ONE = [makeSurvivor(1)];
const BACKUP = listBackups(makeBackup(90));
const STOPPED_BACKUP = listBackups(makeBackup(90, { isOfStoppedMember: true }));

function showTable(machines: Machines, options: PlanOptions = {}, named: readonly string[] = []) {
  return formatSources(decide(machines, options), makeSurvey(machines, options.silence), named, NOW);
}

function showRows(...args: Parameters<typeof showTable>): string[] {
  return showTable(...args)
    .slice(1)
    .map((row) => row.trim().replaceAll(/ {2,}/g, " | "));
}

function showPlan(machines: Machines, options: PlanOptions = {}) {
  return formatPlan(plan(machines, options), { gone: [], ...options }, NOW);
}

function warn(machines: Machines, more: Partial<Report> = {}, options: PlanOptions = {}) {
  const report: Report = { ...makeReport(), purpose: "report", token: "", time: NOW, sequence: 1, ...more };
  return listPlanWarnings(
    decide(machines, options),
    makeSurvey(machines),
    { gone: [], ...options },
    report,
    NOW,
  );
}

describe("the table of sources", () => {
  it("shows every source with its age, marks the chosen one, and says who did not answer", () => {
    expect(showTable([makeSurvivor(1, {}, BACKUP), makeSurvivor(2, DAMAGED), makeMachine(4)])).toEqual([
      "  SOURCE  ADDRESS        GENERATION/TERM/INDEX  AGE         STATE",
      "* m1      10.0.0.1:2384  1/2/100                30 seconds  intact",
      "  m2      10.0.0.2:2384  -                      -           damaged: bad checksum",
      "  m4      10.0.0.4:2384  -                      -           no data",
      "  backup  -              1/2/90                 60 minutes  taken at 2026-01-31T11:00:00Z",
      "  m3      10.0.0.3:2384  -                      -           no answer (agent: connection refused; peer port: connection refused)",
    ]);
  });

  it("shows a serving member, its old data, and the chosen backup rather than the newest", () => {
    const aside = [makeData(1, { folder: "aside-1", hasLostWrites: true })];
    const machine = serve(
      makeRecovered(1, {}, { aside, ...listBackups(makeBackup(95, { time: NOW }), makeBackup(90)) }),
    );
    expect(showRows([machine], { time: NOW - HOUR_MS })).toEqual([
      "m1 | 10.0.0.1:2384 | 2/-/- | current | intact, serving as leader",
      "m1/aside-1 | 10.0.0.1:2384 | 1/2/100 | 30 seconds | intact, from before the last recovery, with writes that the recovery missed",
      "* backup | - | 1/2/90 | 60 minutes | taken at 2026-01-31T11:00:00Z",
    ]);
  });

  it("leaves out data that was moved aside, unless it is chosen or the operator must choose", () => {
    const aside = ["aside-1", "aside-2"].map((folder) => makeData(1, { folder }));
    const showNames = (options: PlanOptions) =>
      showRows([makeRecovered(1, {}, { aside })], options).map((row) => row.split(" | ")[0]);
    expect(showNames({ from: "m1" })).toEqual(["* m1"]);
    expect(showNames({ from: "m1/aside-2" })).toEqual(["m1", "* m1/aside-2"]);
    expect(showNames({ from: "m1/aside" })).toEqual(["m1", "m1/aside-1", "m1/aside-2"]);
  });

  it.for([
    [-5000, "0 seconds"],
    [119_000, "119 seconds"],
    [120_000, "2 minutes"],
    [47 * HOUR_MS, "47 hours"],
    [48 * HOUR_MS, "2 days"],
  ] as const)("shows an age of %i ms by the machine's own clock as %s", ([time, age]) => {
    const machine = makeSurvivor(2, { state: "removed", writtenAt: 0 }, { time, attempts: [makeAttempt()] });
    expect(showRows([machine])[0]).toBe(
      `* m2 | 10.0.0.2:2384 | 1/2/100 | ${age} | a removed member's, frozen`,
    );
  });

  it("shows another silent address only if it was named, rejects a certificate, or nobody answers", () => {
    expect(
      showRows([makeRecovered(1)], { silence: { 5: { agent: EXPIRED } } }, ["10.0.0.4:2384"]).slice(1),
    ).toEqual([
      "- | 10.0.0.4:2384 | - | - | no answer (agent: connection refused)",
      "- | 10.0.0.5:2384 | - | - | no answer (agent: its certificate has expired)",
    ]);
    expect(showRows([], { report: makeReport() })).toHaveLength(5);
  });
});

describe("the sentences of a plan", () => {
  it("promise no loss after comparing a majority, and leave out a machine that has left", () => {
    expect(showPlan([...ONE, makeSurvivor(3), makeSurvivor(2), makeSurvivor(4, { state: "left" })])).toEqual([
      "m1 will start a new cluster for 3 members from its own data, and m2 and m3 can then join it.",
      "A majority's logs were compared, so no acknowledged write will be lost, except for keys of the old v2 API.",
      "The cluster is unavailable until the new one has started.",
      "Each machine keeps its current data in an aside-… folder.",
    ]);
  });

  it("say how old a lone survivor's data is, and who may have more", () => {
    expect(showPlan(ONE)[1]).toBe(
      "Any write that is not in that data, which last changed 30 seconds ago, WILL BE LOST (m2 and m3 may have more), and so will all v2 keys.",
    );
  });

  it("say what a restore loses, and that it backs up first", () => {
    expect(showPlan([makeSurvivor(1, {}, BACKUP), makeSurvivor(2)], { time: "latest", size: 1 })).toEqual([
      "m1 will start a new cluster for 1 member from the backup of 2026-01-31T11:00:00Z.",
      "Its keys will be those of revision 90 (2026-01-31T11:00:00Z).",
      "That is the newest state in the backups, so it INCLUDES ANY MISTAKE made before then. To undo one, give an earlier --time or --revision.",
      "Every write of the 60 minutes since then WILL BE LOST, and so will all v2 keys.",
      "If users are enabled now, the present users and roles stay. For the backup's, add --users-from-backup.",
      expect.stringMatching(/^Keys that have lost their lease since then are left out.*--leases-from-backup/),
      "The cluster is unavailable until the new one has started.",
      "The current state is backed up first, and each machine keeps its current data in an aside-… folder.",
    ]);
  });

  it("warn of users and locks if no present data is left", () => {
    expect(showPlan([makeMachine(1, BACKUP)], { time: "latest", size: 1 }).join("\n")).toMatch(
      /EVERY CLIENT GETS FULL ACCESS.*LOCKS AND LEADERSHIPS RETURN/s,
    );
  });

  it("count the leased keys that return, and offer --prefix if the cluster serves", () => {
    const show = (leases: LeaseSummary): string => {
      const restore = plan([serve(makeSurvivor(1, {}, BACKUP))], { time: "latest", size: 1 });
      return formatPlan(restore, { gone: [], time: "latest", leasesFromBackup: true }, NOW, leases).join(
        "\n",
      );
    };
    const leasedKeys = { count: 2, examples: ["/service/leader"] };
    expect(show({ leasedKeys, guessedLeases: 1 })).toMatch(
      /come back: 2 keys \("\/service\/leader", …\).*first stop the applications.*lack the TTL of 1 lease,.*use --prefix/s,
    );
    expect(show({ leasedKeys, guessedLeases: 0 })).not.toContain("TTL");
    expect(show({ leasedKeys: { count: 0, examples: [] }, guessedLeases: 0 })).not.toContain("lease");
  });

  it("do not promise that a stopped member's backup has every write up to its time", () => {
    expect(showPlan([makeMachine(1, STOPPED_BACKUP)], { time: "latest", size: 1 })).toContain(
      "Every write of the 60 minutes since then WILL BE LOST, and so will all v2 keys. " +
        "An earlier restore took this backup from one member's disk, so it also lacks any write that this member had missed.",
    );
  });

  it("say that another cluster's backup replaces everything", () => {
    const [what, ...rest] = showPlan([makeMachine(1, BACKUP)], OTHER_CLUSTER);
    expect(what).toContain("from the other cluster's backup of");
    expect(rest).toContain("Every key that this cluster holds now WILL BE LOST.");
  });
});

describe("a plan warns", () => {
  it("of a clock that is off by a minute or more", () => {
    const machines = [-900_000, 59_999, 60_000].map((clockAheadMs, at) =>
      makeSurvivor(at + 1, {}, { clockAheadMs }),
    );
    expect(warn(machines)).toEqual([
      "The clock of m1 is 15 minutes behind this machine's.",
      "The clock of m3 is 60 seconds ahead of this machine's.",
    ]);
  });

  it("of backups that cannot be listed", () => {
    const backups = { found: [], damaged: [], problem: "cannot list s3://b" };
    expect(warn([makeSurvivor(1, {}, { backups })])).toEqual(["m1 cannot list s3://b."]);
  });

  it("of a fresh report of a quorum, unless the machines' own answers settle the matter", () => {
    const health = { time: NOW - 20_000, by: "a2", hasQuorum: true, members: [], alarms: [] };
    expect(warn(ONE, { health })).toEqual([
      "m2 reported a quorum 20 seconds ago. If your outage began before then, the cluster may still be running, so do not continue.",
    ]);
    expect(warn(ONE, { health: { ...health, time: NOW - SILENT_AFTER_MS } })).toEqual([]);
    expect(warn(ONE, { health: { ...health, hasQuorum: false } })).toEqual([]);
    expect(warn([...ONE, makeSurvivor(2)], { health })).toEqual([]);
    expect(warn([serve(makeSurvivor(1))], { health })).toEqual([]);
  });

  it("of a reported backup that the bucket hides", () => {
    const machines = [makeMachine(1, BACKUP)];
    expect(warn(machines, { lastBackup: NOW })).toEqual([
      "The cluster reported a backup at 2026-01-31T12:00:00Z, but no machine that has answered finds it.",
    ]);
    expect(warn(machines, { lastBackup: NOW - HOUR_MS })).toEqual([]);
    expect(warn([makeMachine(1, STOPPED_BACKUP)], { lastBackup: NOW - HOUR_MS })).toHaveLength(1);
    expect(warn(machines, { lastBackup: NOW }, OTHER_CLUSTER)).toEqual([]);
  });
});

it("warns that damaged data may be newer than the backup that a recovery falls back to", () => {
  const machines = [1, 2, 3].map((number) => makeSurvivor(number, DAMAGED, BACKUP));
  expect(listPlanWarnings(decide(machines), makeSurvey(machines), { gone: [] }, undefined, NOW)).toEqual([
    expect.stringContaining("The damaged data of m1, m2 and m3 may hold newer writes"),
  ]);
});

describe("a plan with pieces", () => {
  const reach = { time: NOW - 30_500, revision: 150, lastEntry: { term: 2, index: 150 }, bytes: 1 };
  const withPieces = (more: Partial<Reach> = {}) =>
    listBackups(makeBackup(90, { reach: { ...reach, ...more } }));
  const TIMED = { time: NOW - 30_000, size: 1 };

  it("names the revision and the moment that it reaches, and only calls `latest` dangerous", () => {
    const machines = [makeMachine(1, withPieces({ isAtTarget: true }))];
    expect(showPlan(machines, TIMED).slice(0, 3)).toEqual([
      "m1 will start a new cluster for 1 member from the backup of 2026-01-31T11:00:00Z with its pieces.",
      "Its keys will be those of revision 150 (2026-01-31T11:59:30Z).",
      "Every write of the 31 seconds since then WILL BE LOST, and so will all v2 keys.",
    ]);
    expect(showPlan(machines, { time: "latest", size: 1 })[2]).toContain("INCLUDES ANY MISTAKE");
    expect(showPlan(machines, { time: "latest", revision: 150, size: 1 }).join()).not.toContain("MISTAKE");
  });

  it("says how far it can go if a piece is damaged, or if a machine knows a later revision", () => {
    const limit = "The backups only reach revision 150 (2026-01-31T11:59:30Z)";
    expect(warn([makeMachine(1, withPieces({ problem: "piece x is damaged" }))], {}, TIMED)).toEqual([
      `${limit}, because piece x is damaged.`,
    ]);
    const serving = serve(makeSurvivor(1, {}, withPieces()));
    const ahead = { ...serving, member: { role: "leader", revision: 170 } } as const;
    expect(warn([ahead], {}, TIMED)).toEqual([`${limit}, while the cluster has reached revision 170.`]);
  });

  it("doubts a time, but not a revision, if a clock is off by two seconds", () => {
    const machines = [makeMachine(1, { ...withPieces({ isAtTarget: true }), clockAheadMs: -2000 })];
    expect(warn(machines, {}, TIMED)).toEqual([
      expect.stringMatching(/2 seconds behind.*INCLUDES LATER WRITES/),
    ]);
    expect(warn(machines, {}, { time: "latest", revision: 150, size: 1 })).toEqual([]);
  });
});

it("a plan warns of a rollback that most logs show, even if one member already serves with new writes", () => {
  const member = { role: "follower", revision: 120 } as const;
  const machines = [
    makeSurvivor(1, {}, listBackups(makeBackup(120))),
    makeSurvivor(2),
    makeSurvivor(3, {}, { member }),
  ];
  expect(warn(machines, {}, { time: "latest" })).toContainEqual(expect.stringContaining("ABANDONED"));
});

import { expect, test } from "vitest";
import type { Announcement, Health, Report } from "#discovery-api/signed/messages.ts";
import { parseMessage } from "#discovery-api/signed/parse-message.ts";
import {
  getMemberCondition,
  judgeReport,
  listUnhealthyMembers,
  SILENT_AFTER_MS,
} from "#discovery-api/signed/reported-health.ts";
import {
  announcement,
  DAY_MS,
  health,
  member,
  reportWithHealth,
  withUnreachable,
} from "#test/unit/discovery/support/signed-messages.ts";

const NOW = Date.UTC(2026, 0, 1);
const buildReport = (found: Partial<Health>, more: Partial<Report> = {}): Report => ({
  ...reportWithHealth(NOW, 1, found),
  token: "0".repeat(48),
  ...more,
});
const assess = (report: Report, reportedAt = NOW, now = NOW) =>
  judgeReport({ report, reportedAt, announcements: [] }, now);
const first = (more: Partial<Health["members"][number]>): Partial<Health> => ({
  members: health(NOW).members.map((each, at) => (at === 0 ? { ...each, ...more } : each)),
});
const certificate = (fromDays: number, untilDays: number) =>
  first({ certificate: { from: NOW + fromDays * DAY_MS, until: NOW + untilDays * DAY_MS } });

test.for<[string, Report, string[]]>([
  ["all members up", buildReport({}), []],
  ["an unreachable member", buildReport(first({ state: "unreachable" })), ["m1 is unreachable"]],
  [
    "a member that the check lacks",
    buildReport({ members: health(NOW).members.slice(1) }),
    ["m1 has not been checked"],
  ],
  [
    "a member without a leader",
    buildReport(first({ state: "no-leader" })),
    ["m1 is cut off from the leader"],
  ],
  [
    "a failed member",
    buildReport(first({ state: "unreachable", condition: "failed", error: "panic" })),
    ["m1 has failed: panic"],
  ],
  [
    "a stuck member",
    buildReport(first({ state: "unreachable", condition: "stuck" })),
    ["m1 is stuck: running, but not serving and making no progress"],
  ],
  [
    "a removed member's alarm",
    buildReport({ alarms: [{ member: "f", type: "NOSPACE" }] }),
    ["the database is full: member f has raised the NOSPACE alarm, which blocks writes"],
  ],
  [
    "a one-year certificate near its expiry",
    buildReport(certificate(-340, 25)),
    ["m1 has a certificate that expires at 2026-01-26 00:00 UTC"],
  ],
  ["a ten-year certificate with two months left", buildReport(certificate(-3600, 60)), []],
  ["a one-day certificate at half of its lifetime", buildReport(certificate(-0.5, 0.5)), []],
  [
    "an expired certificate",
    buildReport(certificate(-9, -1)),
    ["m1 has a certificate that expired at 2025-12-31 00:00 UTC"],
  ],
  [
    "a failed backup",
    buildReport({ backupFault: "the last backup failed on m1" }),
    ["the last backup failed on m1"],
  ],
  ["a vacancy", buildReport({}, { size: 5 }), ["the cluster has 3 of its 5 voters"]],
])("the problems of a cluster with %s are named, and survive the message's encoding", ([, report, texts]) => {
  const { state, findings } = assess(report);
  expect([state, findings.map(({ problem }) => problem)]).toEqual([
    texts.length === 0 ? "healthy" : "degraded",
    texts,
  ]);
  expect(parseMessage(JSON.stringify(report))).toEqual(report);
});

test.for<[string, Report, number]>([
  ["its last report", buildReport({}), NOW],
  [
    "a check that a later resize has repeated",
    buildReport({}, { time: NOW + SILENT_AFTER_MS }),
    NOW + SILENT_AFTER_MS,
  ],
  ["a report from a clock that is a day ahead", buildReport({ time: NOW + DAY_MS }), NOW],
])("a cluster is silent 15 minutes after %s", ([, report, reportedAt]) => {
  const states = [-1, 0].map((ms) => assess(report, reportedAt, NOW + SILENT_AFTER_MS + ms).state);
  expect(states).toEqual(["healthy", "silent"]);
});

test("a cluster that no member has checked is silent", () => {
  expect(assess(buildReport({}, { health: undefined }), NOW, NOW)).toMatchObject({
    state: "silent",
    checkedAt: undefined,
  });
});

test("clients avoid a corrupt member, but not a full one, and none without a quorum", () => {
  const alarms = [
    { member: "a2", type: "CORRUPT" },
    { member: "a3", type: "NOSPACE" },
  ];
  const found = health(NOW, { alarms, ...first({ state: "unreachable" }) });
  expect([listUnhealthyMembers(found), listUnhealthyMembers({ ...found, hasQuorum: false })]).toEqual([
    ["a1", "a2"],
    [],
  ]);
});

test.for<object>([
  { by: "\x1b[2J" },
  { alarms: [{ member: "a1", type: "<b>" }] },
  { healingFault: "a\nb" },
  { backupFault: "a\nb" },
  { members: [{ id: "a1", state: "fine" }] },
  { members: [{ id: "a1", state: "up", version: "3.5 $(id)" }] },
  { members: [{ id: "a1", state: "up", certificate: { from: 0, until: 9e15 } }] },
])("a report whose health has %j is rejected", (found) => {
  expect(() => parseMessage(JSON.stringify(buildReport(found)))).toThrow("the message's");
});

test("a silent cluster lists the findings of its last check after the silence, and a learner does not fill a vacancy", () => {
  const found = {
    ...certificate(-9, -1),
    alarms: [{ member: "a1", type: "NOSPACE" }],
    backupFault: "it failed",
  };
  const members = [member(1), member(2), member(3, { isLearner: true })];
  const { findings } = assess(buildReport(found, { members }), NOW, NOW + SILENT_AFTER_MS);
  expect(findings.map(({ code }) => code)).toEqual([
    "cluster_silent",
    "vacancy",
    "alarm_nospace",
    "certificate_expired",
    "backup_failed",
  ]);
});

test("before the first check, no member counts as faulty or has a known condition", () => {
  const verdict = assess(buildReport({}, { health: undefined }));
  expect(verdict.findings).toMatchObject([{ code: "cluster_silent" }]);
  expect([listUnhealthyMembers(undefined), getMemberCondition(verdict, "a1")]).toEqual([[], "unknown"]);
});

test("a member's condition is its fault, or else its role", () => {
  const members = [member(1), member(2), member(3, { isLearner: true })];
  const listConditions = (report: Report) =>
    ["a1", "a2", "a3", "a4"].map((id) => getMemberCondition(assess(report), id));
  expect(listConditions(buildReport({}, { members }))).toEqual(["leader", "follower", "learner", "unknown"]);
  expect(listConditions(buildReport(withUnreachable(1, 3), { members }))).toEqual([
    "unreachable",
    "follower",
    "unreachable",
    "unknown",
  ]);
});

const announce = (n: number, reason = "it has no leader", time = NOW): Announcement => ({
  ...announcement(time, n, "no-quorum"),
  token: "",
  reason,
});
const FAILED = [1, 2, 3].map((n) => announce(n, "its member has failed: panic"));
const OUTAGE = {
  hasQuorum: false,
  members: withUnreachable(2, 3).members.with(0, { id: "a1", state: "no-leader" }),
};

test.for<[string, Report | undefined, Announcement[], number?]>([
  ["degraded: m2 is cut off from the leader", buildReport({}), [announce(2)]],
  ["degraded: m2 is cut off from the leader", buildReport(withUnreachable(2)), [announce(2)]],
  ["down: the cluster has no quorum: m2, m3 are unreachable", buildReport(OUTAGE), [announce(1)]],
  ["down: the cluster has no quorum: m1, m2, m3 have failed: panic", buildReport({}), FAILED],
  ["down: the cluster has no quorum: m2, m3 have failed: panic", buildReport({}), FAILED.slice(1)],
  ["down: the cluster has no quorum: m1, m2, m3 have failed: panic", buildReport({}), FAILED, DAY_MS],
  ["forming: the cluster has not formed yet: m1, m2, m3 have failed: panic", undefined, FAILED],
  ["degraded: m1, m2 have no quorum: so", buildReport({}), [1, 2].map((n) => announce(n, "so", NOW - 1))],
])(
  "a report and the announcements together give %s (case %#)",
  ([expected, report, announcements, ageMs = 0]) => {
    const { state, findings } = judgeReport({ report, reportedAt: NOW, announcements }, NOW + ageMs);
    const problems = findings.filter(({ code }) => code !== "cluster_silent").map(({ problem }) => problem);
    expect(`${state}: ${problems.join("; ")}`).toBe(expected);
  },
);

test.for<[string, Report, Announcement, string[]]>([
  [
    "a stuck member that cannot report",
    buildReport(first({ state: "unreachable", condition: "stuck" })),
    { ...announce(1), kind: "cannot-report" },
    ["member_stuck"],
  ],
  [
    "a former member that could not report",
    buildReport({}),
    { ...announce(4, "it failed", NOW - 1), kind: "cannot-report" },
    [],
  ],
  ["a former member that had no leader", buildReport({}), announce(4, "it has no leader", NOW - 1), []],
  [
    "a former member that had failed",
    buildReport({}, { size: 4 }),
    announce(4, "its member has failed: panic", NOW - 1),
    ["vacancy"],
  ],
])("the announcement of %s adds nothing to the check", ([, report, announced, codes]) => {
  const { findings } = judgeReport({ report, reportedAt: NOW, announcements: [announced] }, NOW);
  expect(findings.map(({ code }) => code)).toEqual(codes);
});

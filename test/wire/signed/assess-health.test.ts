import { expect, test } from "vitest";
import {
  DAY_MS,
  health,
  member,
  reportWithHealth,
  withUnreachable,
} from "#test/discovery/support/signed-messages.ts";
import {
  assessClusterHealth,
  getMemberCondition,
  listUnhealthyMembers,
  SILENT_AFTER_MS,
} from "#wire/signed/assess-health.ts";
import type { Health, Report } from "#wire/signed/messages.ts";
import { parseMessage } from "#wire/signed/parse-message.ts";

const NOW = Date.UTC(2026, 0, 1);
const buildReport = (found: Partial<Health>, more: Partial<Report> = {}): Report => ({
  ...reportWithHealth(NOW, 1, found),
  token: "0".repeat(48),
  ...more,
});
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
    "no quorum",
    buildReport({ hasQuorum: false, ...first({ state: "no-leader" }) }),
    ["the cluster has lost its quorum, or m1 is cut off from it", "m1 has no leader"],
  ],
  [
    "a removed member's alarm",
    buildReport({ alarms: [{ member: "f", type: "NOSPACE" }] }),
    ["member f has raised the NOSPACE alarm"],
  ],
  [
    "a one-year certificate near its expiry",
    buildReport(certificate(-340, 25)),
    ["a certificate of m1 expires at 2026-01-26 00:00 UTC"],
  ],
  ["a ten-year certificate with two months left", buildReport(certificate(-3600, 60)), []],
  ["a one-day certificate at half of its lifetime", buildReport(certificate(-0.5, 0.5)), []],
  [
    "an expired certificate",
    buildReport(certificate(-9, -1)),
    ["a certificate of m1 expired at 2025-12-31 00:00 UTC"],
  ],
  [
    "a failed backup",
    buildReport({ backupFault: "the last backup failed on m1" }),
    ["the last backup failed on m1"],
  ],
  ["a vacancy", buildReport({}, { size: 5 }), ["waiting for 2 machines to join"]],
])("the problems of a cluster with %s are named, and survive the message's encoding", ([, report, texts]) => {
  const { state, problems } = assessClusterHealth(report, NOW, NOW);
  expect([state, problems.map(({ text }) => text)]).toEqual([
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
  const states = [-1, 0].map(
    (ms) => assessClusterHealth(report, reportedAt, NOW + SILENT_AFTER_MS + ms).state,
  );
  expect(states).toEqual(["healthy", "silent"]);
});

test("a cluster that no member has checked is silent", () => {
  expect(assessClusterHealth(buildReport({}, { health: undefined }), NOW, NOW)).toMatchObject({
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

test("the problems of a cluster have kinds, the worst first, and a learner does not fill a vacancy", () => {
  const found = {
    hasQuorum: false,
    alarms: [{ member: "a1", type: "NOSPACE" }],
    members: certificate(-9, -1).members?.slice(0, 2) ?? [],
  };
  const members = [member(1), member(2), member(3, { isLearner: true })];
  const report = buildReport({ ...found, backupFault: "the last backup failed on m1" }, { members });
  const kinds = assessClusterHealth(report, NOW, NOW + SILENT_AFTER_MS).problems.map(({ kind }) => kind);
  expect(kinds).toEqual(["silent", "quorum", "alarm", "member", "certificate", "backup", "vacancy"]);
});

test("before the first check, no member counts as faulty or has a known condition", () => {
  const report = buildReport({}, { health: undefined });
  expect(assessClusterHealth(report, NOW, NOW).problems).toMatchObject([{ kind: "silent" }]);
  expect([listUnhealthyMembers(undefined), getMemberCondition(report, "a1")]).toEqual([[], "unknown"]);
});

test("a member's condition is its fault, or else its role", () => {
  const members = [member(1), member(2), member(3, { isLearner: true })];
  const listConditions = (report: Report) =>
    ["a1", "a2", "a3", "a4"].map((id) => getMemberCondition(report, id));
  expect(listConditions(buildReport({}, { members }))).toEqual(["leader", "follower", "learner", "unknown"]);
  expect(listConditions(buildReport(withUnreachable(1, 3), { members }))).toEqual([
    "unreachable",
    "follower",
    "unreachable",
    "unknown",
  ]);
});

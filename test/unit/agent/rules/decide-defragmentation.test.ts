import { expect, test } from "vitest";
import {
  checkRoomForCopy,
  chooseSuccessor,
  findReasonToWait,
  isInWindow,
  mustWaitForBackup,
  needsDefragmentation,
  parseMaintenanceWindow,
} from "#agent/rules/space.ts";
import { makeMachine, makeMembers } from "./builders.ts";
import { asLearner, DOWN, makeOther, makeSized, WITHOUT_AGENT } from "./other-members.ts";

const NONE = /^$/;
const AN_HOUR_AGO = { agoMs: 3_600_000, tookMs: 1000, futileRevision: 5 };

test.for([
  ["is half empty", makeSized(200, 100), true],
  ["is less than half empty", makeSized(400, 201), false],
  ["would shrink by less than 100 MB", makeSized(100, 1), false],
  ["would shrink by a tenth of a small quota", makeSized(2, 1, { quotaBytes: 1e7 }), true],
  ["has no quota and is half empty", makeSized(200, 100, { quotaBytes: undefined }), true],
  ["is near its quota and would free a tenth of it", makeSized(700, 600), true],
  ["is near its quota and would free less", makeSized(950, 851), false],
  ["does not reveal its size", { role: "follower" }, false],
] as const)("whether a database that %s is defragmented", ([, member, expected]) => {
  expect(needsDefragmentation(member, false, undefined)).toBe(expected);
});

test("far from its quota, a member is defragmented once a day, and a single member not at all", () => {
  expect(needsDefragmentation(makeSized(200, 1), false, AN_HOUR_AGO)).toBe(false);
  expect(needsDefragmentation(makeSized(200, 1), false, { ...AN_HOUR_AGO, agoMs: 86_400_000 })).toBe(true);
  const cluster = { clusterId: "c1", members: makeMembers(1) };
  expect(needsDefragmentation(makeSized(200, 1, { cluster }), false, undefined)).toBe(false);
  expect(needsDefragmentation(makeSized(700, 1, { cluster }), false, AN_HOUR_AGO)).toBe(true);
});

test("outside the maintenance window, only a database that is full or nearly full is defragmented", () => {
  expect(needsDefragmentation(makeSized(200, 1), false, undefined, false)).toBe(false);
  expect(needsDefragmentation(makeSized(700, 1), false, undefined, false)).toBe(true);
  expect(needsDefragmentation(makeSized(1000), true, undefined, false)).toBe(true);
});

test.for([
  ["02:00-04:00", ["02:00", "03:59"], ["01:59", "04:00"]],
  ["22:30-1:00", ["22:30", "00:00", "00:59"], ["01:00", "22:29"]],
  ["23:00-24:00", ["23:59"], ["00:00"]],
] as const)("the maintenance window %s includes %s, but not %s", ([text, inside, outside]) => {
  const includes = (time: string): boolean =>
    isInWindow(parseMaintenanceWindow(text), Date.parse(`2026-01-31T${time}:59Z`));
  expect([...inside, ...outside].filter(includes)).toEqual(inside);
});

test.for([
  "02:00",
  "2-4",
  "24:00-01:00",
  "01:00-24:01",
  "01:60-02:00",
  "01:00-02:00-03:00",
  "01:00-01:00",
  "-",
])("%s is not a maintenance window", (text) =>
  expect(() => parseMaintenanceWindow(text)).toThrow(/^expected /),
);

test("a member serves ten times as long as its last defragmentation took, unless it is full", () => {
  const last = { ...AN_HOUR_AGO, tookMs: 60_000 };
  expect(needsDefragmentation(makeSized(1000, 1), false, { ...last, agoMs: 599_999 })).toBe(false);
  expect(needsDefragmentation(makeSized(1000, 1), false, { ...last, agoMs: 600_000 })).toBe(true);
  expect(needsDefragmentation(makeSized(1000, 1), true, { ...last, agoMs: 4999 })).toBe(false);
  expect(needsDefragmentation(makeSized(1000, 1), true, { ...last, agoMs: 5000 })).toBe(true);
});

test("a full database is tried once after each compaction, because etcd does not show the gain", () => {
  const at = (compactRevision: number, inUseMb = 1000) => makeSized(1000, inUseMb, { compactRevision });
  expect(needsDefragmentation(at(5), true, undefined)).toBe(true);
  expect(needsDefragmentation(at(5), true, AN_HOUR_AGO)).toBe(false);
  expect(needsDefragmentation(at(5), true, { ...AN_HOUR_AGO, futileRevision: undefined })).toBe(true);
  expect(needsDefragmentation(at(6), true, AN_HOUR_AGO)).toBe(true);
  expect(needsDefragmentation(at(5, 899), true, AN_HOUR_AGO)).toBe(true);
});

test("a defragmentation needs room for the copy and for a log segment", () => {
  const member = makeSized(900, 100);
  expect(checkRoomForCopy(makeMachine(1, { member, freeBytes: 164e6 }))).toBeUndefined();
  expect(checkRoomForCopy(makeMachine(1, { member, freeBytes: 163e6 }))?.problem).toContain("needs 164 MB");
});

test.for([
  ["is healthy", makeOther(3), NONE, NONE],
  ["is being defragmented", makeOther(3, undefined, { isDefragmenting: true }), /being defr/, /being defr/],
  ["has no leader", makeOther(3, { role: "no-leader" }), /not healthy/, NONE],
  ["is stopping", makeOther(3, undefined, { activity: { type: "stopping" } }), /about to stop/, NONE],
  ["lags", makeOther(3, makeSized(1, 1, { appliedIndex: -1001 })), /catching up/, NONE],
  ["is down", DOWN, /does not answer/, NONE],
  ["runs without its agent", WITHOUT_AGENT, /does not answer/, /does not answer/],
  ["is still a learner", asLearner(makeOther(3)), /2 of its 3 voters/, NONE],
] as const)("whether a member that %s holds a defragmentation back", ([, third, normally, ifFull]) => {
  const find = (isFull: boolean) => findReasonToWait(makeMachine(1), [makeOther(2), third], isFull);
  expect(find(false) ?? "").toMatch(normally);
  expect(find(true) ?? "").toMatch(ifFull);
});

test("a defragmentation waits for the machine's backup, unless the database is full and both fit on the disk", () => {
  const member = makeSized(1000, 500);
  expect(mustWaitForBackup(makeMachine(1, { member, freeBytes: 1e10 }), false)).toBe(true);
  expect(mustWaitForBackup(makeMachine(1, { member, freeBytes: 1564e6 }), true)).toBe(false);
  expect(mustWaitForBackup(makeMachine(1, { member, freeBytes: 1563e6 }), true)).toBe(true);
});

test("the leadership goes to the healthy voter with the smallest database", () => {
  const others = [makeOther(2, makeSized(9)), DOWN, asLearner(makeOther(4)), makeOther(5, makeSized(5))];
  expect(chooseSuccessor(others)?.member.name).toBe("m5");
});

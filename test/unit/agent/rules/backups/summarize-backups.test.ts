import { expect, it } from "vitest";
import {
  findBackupSetting,
  type MemberBackups,
  summarizeBackups,
} from "#agent/rules/backups/summarize-backups.ts";

const NOW = Date.UTC(2026, 0);
const TOKEN = { secretId: "new", lastBackup: NOW - 5000 };

function makeMember(name: string, fields: Partial<MemberBackups> = {}): MemberBackups {
  return { name, condition: "current", lastAt: NOW, secretId: "new", ...fields };
}

it("names the members with the worst fault, although another member has a fresh backup", () => {
  const conditions = ["current", "failed", "overdue", "overdue"] as const;
  const members = conditions.map((condition, at) => makeMember(`m${at}`, { condition }));
  expect(summarizeBackups(members, TOKEN, NOW)).toEqual({
    lastBackup: NOW,
    backupFault: "the backups are overdue on m2, m3",
  });
});

it.for([
  [["unset", "failed", undefined], "on"],
  [["unset", "declined"], "declined"],
  [["unset", "unset"], "unset"],
  [["declined", undefined], undefined],
  [["unset", "dropped"], undefined],
] as const)("members whose backups are %j have the setting %s", ([conditions, expected]) => {
  const members = conditions.map((condition) => condition && makeMember("a", { condition }));
  expect(findBackupSetting(members)).toBe(expected);
});

it("does not claim a backup that has another secret", () => {
  const members = [makeMember("a", { secretId: "old" })];
  expect(summarizeBackups(members, { ...TOKEN, lastBackup: undefined }, NOW).lastBackup).toBeUndefined();
});

it("replaces a reported time only with a later one, unless it lies in the future", () => {
  const members = [makeMember("a", { lastAt: NOW - 9000 })];
  expect(summarizeBackups(members, TOKEN, NOW).lastBackup).toBe(TOKEN.lastBackup);
  expect(summarizeBackups(members, { ...TOKEN, lastBackup: 2 * NOW }, NOW).lastBackup).toBe(NOW - 9000);
});

it("does not take a silent agent for one without backups", () => {
  for (const condition of ["unset", "declined"] as const) {
    const members = [makeMember("a", { condition, lastAt: undefined }), undefined];
    expect(summarizeBackups(members, TOKEN, NOW)).toEqual({ lastBackup: TOKEN.lastBackup });
  }
});

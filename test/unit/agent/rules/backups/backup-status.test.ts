import { expect, it } from "vitest";
import { isBackupOverdue, updateBackupStatus } from "#agent/rules/backups/backup-status.ts";

const MINUTE_MS = 60_000;

it.each([
  { intervalMs: 1000, graceMs: 2 * MINUTE_MS },
  { intervalMs: 10 * MINUTE_MS, graceMs: 10 * MINUTE_MS },
  { intervalMs: 1440 * MINUTE_MS, graceMs: 60 * MINUTE_MS },
])("gives a backup that is due every $intervalMs ms another $graceMs ms", ({ intervalMs, graceMs }) => {
  const machine = { backup: { dueAt: 5000, intervalMs }, takesBackups: true };
  expect(isBackupOverdue({ ...machine, time: 5000 + graceMs })).toBe(false);
  expect(isBackupOverdue({ ...machine, time: 5001 + graceMs })).toBe(true);
});

it("is overdue without --backup-to only on a machine that has had it", () => {
  const machine = { takesBackups: false, time: 0 };
  expect(isBackupOverdue(machine)).toBe(false);
  expect(isBackupOverdue({ ...machine, backup: { dueAt: 5000, intervalMs: 1000 } })).toBe(true);
});

it("keeps the first backup due since the first start, until there is one", () => {
  const none = { lastAt: undefined, intervalMs: 1000 };
  const first = updateBackupStatus(undefined, none, 5000);
  expect(updateBackupStatus(first, none, 900_000).dueAt).toBe(5000);
  expect(updateBackupStatus(first, { ...none, lastAt: 900_000 }, 900_100).dueAt).toBe(901_000);
});

it("does not count the time that a slow backup took as a delay of the next one", () => {
  const before = { lastAt: 1000, dueAt: 2000, intervalMs: 1000 };
  expect(updateBackupStatus(before, { lastAt: 2000, intervalMs: 1000 }, 60_000).dueAt).toBe(60_000);
});

import { expect, it } from "vitest";
import { isBackupOverdue } from "#agent/rules/backups/backup-status.ts";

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

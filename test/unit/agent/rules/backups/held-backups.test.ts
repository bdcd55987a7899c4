import { expect, it } from "vitest";
import { EMPTY_STATE } from "#agent/rules/agent-state.ts";
import { holdBackup, listHeldBackups } from "#agent/rules/backups/held-backups.ts";

const WEEK_MS = 7 * 86_400_000;

it("holds a backup for a week after the last attempt that has named it", () => {
  const first = holdBackup(EMPTY_STATE, { backup: "source", generation: 2 }, 0);
  expect(listHeldBackups(first, WEEK_MS - 1)).toHaveLength(1);
  expect(listHeldBackups(first, WEEK_MS)).toEqual([]);
  const second = holdBackup(first, { backup: "source", generation: 3 }, 1000);
  expect(listHeldBackups(second, WEEK_MS)).toEqual([{ name: "source", generation: 3, since: 1000 }]);
});

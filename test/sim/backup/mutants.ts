/** A bug in each rule of the backups' schedule. */
import type { Mutant } from "../mutants.ts";

const BUGS = [
  ["the destination is not listed again in the turn", "if (this.#dueInMs(listed, time) > 0) return;", ""],
  ["other members' backups do not count", "each.clusterId === clusterId", "false"],
  ["an old cluster keeps backing up", "newestFirst({ ...newest, time }, info) < 0", "false"],
  ["a backup from the future stops all others", "time <= now + CLOCK_SKEW_MAX_MS", "true"],
  ["a failure is not reported", "results.failed(", "void ("],
  ["an election counts as a failure", "< PATIENCE_MS", "< 0"],
  ["the report names the destination", '.replace(/:.*/s, "")', ""],
  ["a failed member waits too long", "Math.min(intervalMs, RETRY_MS", "Math.max(9 * intervalMs, RETRY_MS"],
] as const;

export const BACKUP_MUTANTS: readonly Mutant[] = BUGS.map(([name, text, replacement]) => ({
  name: `backup: ${name}`,
  file: "node/replace/backup/backup-schedule.ts",
  text,
  replacement,
  seedsMax: 100,
}));

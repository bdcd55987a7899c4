/** A bug in each rule about when a member reports its cluster's health. */
import type { Mutant } from "../mutants.ts";

const WATCH = "client/signed/health-watch.ts";
const BUGS: readonly (readonly [name: string, file: string, text: string, replacement: string])[] = [
  [
    "reports have no budget",
    WATCH,
    "this.#busyUntil = Math.max(this.#now, this.#busyUntil) + REFILL_MS;",
    "",
  ],
  [
    "good news waits for the regular report",
    WATCH,
    "troubles.length < known.length ||\n      rolesOf(own.health) !== rolesOf(last.health)",
    "false",
  ],
  ["good news uses the reserve for bad news", WATCH, "used <= BURST.other", "used <= BURST.bad"],
  [
    "a database's size is news",
    WATCH,
    "({ id, version }) => `${id} ${version}`",
    "({ dbBytes }) => `${dbBytes}`",
  ],
  ["every backup is news", WATCH, ">= REPORT_INTERVAL_MS;", "> 0;"],
  ["a minority contradicts the majority", WATCH, "(view.isOutage && isCountedOn)", "view.isOutage"],
  ["a minority reports its failed backup", WATCH, "if (this.#isMuted) return false;", ""],
  ["nobody reports a lost quorum", WATCH, "own.hasLeader === false || isMinority", "false"],
  ["only the leader watches", WATCH, "health.by === id", "false"],
  [
    "a minority creates a lost token",
    "client/signed/report-cluster.ts",
    "cluster.isOutage && !isShown",
    "false",
  ],
  [
    "a follower renews a report before the leader",
    "client/signed/keep-reporting.ts",
    'outcome === "due" ? DUE_GRACE_MS : GRACE_MS',
    "GRACE_MS",
  ],
  ["old news stays healthy", "wire/signed/judge-health.ts", "now - checkedAt < SILENT_AFTER_MS", "true"],
];

export const HEALTH_MUTANTS: readonly Mutant[] = BUGS.map(([name, file, text, replacement]) => ({
  name: `health: ${name}`,
  file,
  text,
  replacement,
  seedsMax: 100,
}));

/** One thing that is wrong with a cluster, and the list of all such things. Pure. */

import { quoteForShell } from "#lib/quote-for-shell.ts";

/** An error means that the cluster is not healthy. Scripts see the codes, so docs/cluster/monitor.md lists them. */
const SEVERITIES = {
  // The cluster as a whole
  no_answer: "error",
  cluster_silent: "error",
  not_formed: "error",
  split: "error",
  recovering: "error",
  frozen: "error",
  no_quorum: "error",
  quorum_unknown: "error",
  vacancy: "error",
  leader_changes: "error",
  version_skew: "error",
  // Why a member does not serve
  member_failed: "error",
  member_crashing: "error",
  member_stuck: "error",
  member_cut_off: "error",
  member_starting: "error",
  member_unreachable: "error",
  member_unstarted: "error",
  member_moved: "error",
  data_missing: "error",
  data_damaged: "error",
  // Why a member cannot be asked
  agent_silent: "error",
  health_unknown: "error",
  certificate_rejected: "error",
  other_secret: "error",
  // Space and data
  alarm_nospace: "error",
  alarm_corrupt: "error",
  disk_full: "error",
  lost_writes: "error",
  quota_near: "warning",
  cannot_make_room: "warning",
  disk_low: "warning",
  // Backups
  backup_failed: "error",
  backup_overdue: "error",
  backups_off: "error",
  backup_lagging: "warning",
  // Security
  certificate_expired: "error",
  certificate_expires_soon: "error",
  certificate_not_yet_valid: "error",
  secret_missing: "error",
  secrets_swapped: "error",
  less_protection: "error",
  less_protection_allowed: "warning",
  revoked_differs: "error",
  revoked_ignored: "error",
  users_unconfined: "warning",
  // Settings and versions
  settings_differ: "warning",
  versions_differ: "warning",
  unsafe_start: "warning",
  // Machines and the discovery service
  cannot_report: "error",
  port_closed: "error",
  cannot_heal: "warning",
  clock_skew: "warning",
  spare_failed: "warning",
  member_removed: "warning",
  member_left: "warning",
  other_cluster: "warning",
  service_down: "warning",
} as const;

export type HealthCode = keyof typeof SEVERITIES;

/** The texts may quote other machines, so escape them before they reach a terminal or a page. */
export interface Finding {
  readonly code: HealthCode;
  readonly severity: "error" | "warning";
  /** The names of the machines that it is about. Empty if it is about the whole cluster. */
  readonly machines: readonly string[];
  readonly problem: string;
  readonly advice: string;
}

/** One machine's problem. It does not name the machine, so that others can turn out to have the same cause. */
export interface Cause {
  readonly code: HealthCode;
  /** Follows the machine's name. It begins with "is", "has", "does" or "cannot", for which the plural is known. */
  readonly predicate: string;
  readonly advice: string;
  /** Replaces the predicate in the comparison with other machines' causes. */
  readonly key?: string | undefined;
}

/** A command for advice. In a finding, it gets the name of the machine that the finding is about. */
export const RESTART_MACHINE = "quorate restart --name NAME";

const PLURALS: Readonly<Record<string, string>> = { is: "are", has: "have", does: "do" };

export function createFinding(
  code: HealthCode,
  problem: string,
  advice: string,
  machines: readonly string[] = [],
): Finding {
  // Without a name, the command restarts all machines, and takes those that are not healthy first.
  const [only] = machines.length === 1 ? machines : [];
  const restart = only === undefined ? "quorate restart" : `quorate restart --name ${quoteForShell(only)}`;
  return {
    code,
    severity: SEVERITIES[code],
    machines,
    problem,
    advice: advice.replaceAll(RESTART_MACHINE, () => restart),
  };
}

/** Looks for causes on each machine, and returns one finding for all machines that have the same cause. */
export function findCauses<Machine extends { readonly name: string }>(
  machines: readonly Machine[],
  check: (machine: Machine) => Cause | undefined | readonly (Cause | undefined)[],
): readonly Finding[] {
  const groups = new Map<string, { readonly cause: Cause; readonly names: string[] }>();
  for (const machine of machines) {
    for (const cause of [check(machine)].flat()) {
      if (cause === undefined) continue;
      const key = `${cause.code} ${cause.key ?? `${cause.predicate} ${cause.advice}`}`;
      groups.getOrInsert(key, { cause, names: [] }).names.push(machine.name);
    }
  }
  return [...groups.values()].map(({ cause: { code, predicate, advice }, names }) =>
    createFinding(code, describeMachines(names, predicate), advice, names),
  );
}

/** Returns a sentence such as `infra1 has no leader` or `infra1, infra2 have no leader`. */
export function describeMachines(names: readonly string[], predicate: string): string {
  const agreeing =
    names.length === 1 ? predicate : predicate.replace(/^\w+/, (verb) => PLURALS[verb] ?? verb);
  return `${names.join(", ")} ${agreeing}`;
}

/** Formats milliseconds since 1970 for a finding, such as `2026-01-31 12:00 UTC`. */
export function formatMinute(ms: number): string {
  return new Date(ms).toISOString().replace(/T(\d\d:\d\d).*/, " $1 UTC");
}

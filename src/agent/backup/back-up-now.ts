/** Carries out `quorate backup now`: every destination that the members use gets one new backup. */
import { EnvironmentError, isExpectedError, type Problem, toProblem } from "#lib/errors.ts";
import type { AgentNetwork } from "../machine.ts";
import type { CollectedBackups } from "../rules/backups/summarize-backups.ts";
import { REPAIR_BACKUPS } from "../rules/health/assess-cluster.ts";
import { type ClusterStatus, findMembership } from "../rules/health/cluster-status.ts";
import type { ListedBackup } from "../rules/machine-status.ts";
import type { AnsweringMachine } from "../rules/machine-survey.ts";

const SLOW_MS = 30_000;

/**
 * Asks each member in turn to take a backup. A member that finds an earlier member's backup in its destination shares
 * that destination, and does not take another one.
 * @returns the new backups, and a warning for each member that has failed.
 * @throws EnvironmentError if all members have failed.
 */
export async function backUpNow(
  network: AgentNetwork,
  view: ClusterStatus,
  signal: AbortSignal,
  onSlow: (note: string) => void = () => undefined,
): Promise<CollectedBackups> {
  const members = view.machines.filter((machine) => findMembership(machine, view)?.isLearner === false);
  // A member that has no leader at this moment is asked too, because its agent waits for an election.
  const able = members.filter(({ takesBackups, member }) => takesBackups && member !== undefined);
  if (able.length === 0 || view.serving === undefined) throw explainNone(members, view);

  const byName = new Map<string, ListedBackup & { readonly machines: readonly string[] }>();
  const failures: Problem[] = [];
  for (const { name, address } of able) {
    const note = `still waiting for the backup of ${name}; if the database is small, check its destination`;
    const timer = setTimeout(() => onSlow(note), SLOW_MS).unref();
    try {
      const backup = await network.connect(address, signal).backUp({ taken: [...byName.keys()] });
      byName.set(backup.name, { ...backup, machines: [...(byName.get(backup.name)?.machines ?? []), name] });
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      const { problem, advice } = toProblem(error);
      failures.push({ problem: `${name}: ${problem}`, advice });
    } finally {
      clearTimeout(timer);
    }
  }
  const problems = failures.map(({ problem }) => problem);
  if (byName.size === 0)
    throw new EnvironmentError("backup_failed", `no member has taken a backup: ${problems.join("; ")}`, {
      advice: failures[0]?.advice ?? REPAIR_BACKUPS,
    });
  const idle = members.filter((machine) => machine.takesBackups && !able.includes(machine));
  const warnings = [
    ...problems,
    ...idle.map(({ name }) => `${name} takes no backup, because its member does not run`),
    ...view.silent.map(({ label }) => `${label} takes no backup, because its agent does not answer`),
  ];
  return { backups: [...byName.values()], warnings };
}

function explainNone(members: readonly AnsweringMachine[], view: ClusterStatus): EnvironmentError {
  if (view.machines.length === 0) {
    const answers = [...view.failures].map(([address, { text }]) => `${address}: ${text}`);
    return new EnvironmentError("agent_unreachable", ["no agent has answered", ...answers].join("; "), {
      advice:
        "name a machine with --machine; if the members have their own peer CA, set --peer-cacert, --peer-cert and --peer-key",
    });
  }
  if (view.serving === undefined || members.some(({ takesBackups }) => takesBackups))
    return new EnvironmentError("cluster_unavailable", "no member that could take a backup is serving", {
      advice: "run `quorate status` to see why",
    });
  return new EnvironmentError("backup_failed", "no member that has answered has a destination for backups", {
    advice: "start `quorate join` with --backup-to on every machine",
  });
}

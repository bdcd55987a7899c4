/** Merges the machines' lists of backups, which differ unless they share a bucket or a directory. Pure. */
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { ListedBackup } from "../machine-status.ts";
import type { MachineSurvey } from "../machine-survey.ts";

export interface CollectedBackups {
  /** Sorted newest first. `machines` names the machines that can read the backup. */
  readonly backups: readonly (ListedBackup & { readonly machines: readonly string[] })[];
  /** Why the list may be incomplete. */
  readonly warnings: readonly string[];
}

/**
 * Merges the backups that the machines have listed.
 * @param survey The result of an inspection.
 * @param missed The addresses that deserve a warning if they are silent, even if other machines have responded.
 * @throws RefusedError or EnvironmentError if no machine lists a backup.
 */
export function collectBackups(
  { machines, failures }: Pick<MachineSurvey, "machines" | "failures">,
  missed: readonly string[],
): CollectedBackups {
  const byName = new Map<string, CollectedBackups["backups"][number]>();
  const warnings = [...failures]
    .filter(([address]) => machines.length === 0 || missed.includes(address))
    .map(([address, { text }]) => `cannot ask the agent at ${address}: ${text}`);
  for (const { name, backups } of machines) {
    if (backups?.problem !== undefined) warnings.push(`${name}: ${backups.problem}`);
    for (const backup of backups?.found ?? []) {
      if (backups?.damaged.includes(backup.name)) warnings.push(`${name} has found ${backup.name} damaged`);
      else
        byName.set(backup.name, {
          ...backup,
          machines: [...(byName.get(backup.name)?.machines ?? []), name],
        });
    }
  }
  if (byName.size > 0) return { backups: [...byName.values()].toSorted((a, b) => b.time - a.time), warnings };
  if (machines.length === 0)
    throw new EnvironmentError("agent_unreachable", ["no agent has answered", ...warnings].join("; "), {
      advice:
        "name a machine with --machine, or read the backups directly with --from; " +
        "if the members have their own peer CA, set --peer-cacert, --peer-cert and --peer-key",
    });
  const listings = machines.flatMap(({ backups }) => backups ?? []);
  if (listings.length > 0 && listings.every(({ problem }) => problem !== undefined))
    throw new EnvironmentError("backup_failed", ["no machine can read its backups", ...warnings].join("; "), {
      advice: "repair the destination, or read it from here with --from",
    });
  throw new RefusedError("backup_missing", ["the machines list no backup", ...warnings].join("; "), {
    advice: machines.some(({ takesBackups }) => takesBackups)
      ? "wait for the first backup, or run `quorate status` to see why it fails"
      : "start `quorate join` with --backup-to on every machine",
  });
}

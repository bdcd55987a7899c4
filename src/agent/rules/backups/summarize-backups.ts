/** Combines what the machines say about their backups, for a report and for a listing. Pure. */

import { CLOCK_SKEW_MAX_MS } from "#discovery-api/messages/protocol.ts";
import type { Health } from "#discovery-api/signed/messages.ts";
import { toReportedText } from "#discovery-api/signed/parse-message.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { ListedBackup, MachineStatus } from "../machine-status.ts";
import type { MachineSurvey } from "../machine-survey.ts";
import { isBackupOverdue } from "./backup-status.ts";

/** `dropped`: the machine has lost its `--backup-to`. `unset`: it never had one. `declined`: it has `--backup-to none`. */
export type BackupCondition = "current" | "failed" | "overdue" | "dropped" | "unset" | "declined";

export interface MemberBackups {
  readonly name: string;
  readonly condition: BackupCondition;
  readonly lastAt: number | undefined;
  /** The ID of the secret that encrypts them. */
  readonly secretId: string | undefined;
}

export interface BackupSummary {
  readonly lastBackup: number | undefined;
  /** Anybody with the token's URL can read this, so it contains member names but no other details. */
  readonly backupFault: string | undefined;
}

/** The worst comes first. */
const FAULTS = [
  { condition: "overdue", phrase: "the backups are overdue on" },
  { condition: "dropped", phrase: "the backups have been switched off on" },
  { condition: "failed", phrase: "the last backup failed on" },
] as const;

export function toMemberBackups(machine: MachineStatus): MemberBackups {
  const { name, backup, secrets } = machine;
  return { name, condition: getBackupCondition(machine), lastAt: backup?.lastAt, secretId: secrets?.[0]?.id };
}

function getBackupCondition(machine: MachineStatus): BackupCondition {
  if (machine.declinesBackups) return "declined";
  if (isBackupOverdue(machine)) return machine.takesBackups ? "overdue" : "dropped";
  if (!machine.takesBackups) return "unset";
  return machine.faults.some(({ kind }) => kind === "backup") ? "failed" : "current";
}

/**
 * Whether the backups have ended because every machine that took them was replaced by one without `--backup-to`.
 * @param members Undefined for a member whose agent has not answered.
 */
export function areBackupsForgotten(
  members: readonly (MemberBackups | undefined)[],
  lastBackup: number | undefined,
): boolean {
  return (
    lastBackup !== undefined && members.length > 0 && members.every((each) => each?.condition === "unset")
  );
}

/** @param members Undefined for a member whose agent has not answered. */
export function findBackupSetting(members: readonly (MemberBackups | undefined)[]): Health["backups"] {
  const conditions = members.map((each) => each?.condition);
  if (conditions.some((each) => each === "current" || each === "failed" || each === "overdue")) return "on";
  if (!conditions.every((each) => each === "declined" || each === "unset")) return undefined;
  return conditions.includes("declined") ? "declined" : "unset";
}

/**
 * Finds the time of the newest backup, and the worst fault of any member.
 * @param members Undefined for a member whose agent has not answered.
 * @param token The ID of the token's secret, and the time of the last backup in its last report.
 */
export function summarizeBackups(
  members: readonly (MemberBackups | undefined)[],
  token: { readonly secretId: string; readonly lastBackup: number | undefined },
  now: number,
): BackupSummary {
  const listNames = (wanted: BackupCondition): readonly string[] =>
    members.flatMap((each) => (each?.condition === wanted ? [each.name] : []));
  if (findBackupSetting(members) === "declined") return { lastBackup: undefined, backupFault: undefined };

  // Count only the backups that are encrypted with this token's secret, because it cannot read the others.
  const taken = members.map((each) => (each?.secretId === token.secretId ? each.lastAt : undefined));
  // Ignore a reported time in the future. Otherwise a clock that was once far ahead would hide all later backups.
  const reported = (token.lastBackup ?? 0) <= now + CLOCK_SKEW_MAX_MS ? token.lastBackup : undefined;
  const newest = Math.max(reported ?? 0, ...taken.map((time) => Math.floor(time ?? 0)));
  const lastBackup = newest || token.lastBackup;

  const worst = FAULTS.find(({ condition }) => listNames(condition).length > 0);
  if (worst !== undefined) {
    const names = listNames(worst.condition).toSorted().join(", ");
    return { lastBackup, backupFault: toReportedText(`${worst.phrase} ${names}`) };
  }
  const isForgotten = areBackupsForgotten(members, lastBackup);
  return { lastBackup, backupFault: isForgotten ? "no member takes backups any more" : undefined };
}

export interface CollectedBackups {
  /** Sorted newest first. `machines` names the machines that can read the backup. */
  readonly backups: readonly (ListedBackup & { readonly machines: readonly string[] })[];
  /** Why the list may be incomplete. */
  readonly warnings: readonly string[];
}

/**
 * Merges the machines' lists of backups, which differ unless they share a bucket or a directory.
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
        "name a machine with --machine, or read the backups directly with --backup-from; " +
        "if the members have their own peer CA, set --peer-cacert, --peer-cert and --peer-key",
    });
  const listings = machines.flatMap(({ backups }) => backups ?? []);
  if (listings.length > 0 && listings.every(({ problem }) => problem !== undefined))
    throw new EnvironmentError("backup_failed", ["no machine can read its backups", ...warnings].join("; "), {
      advice: "repair the destination, or read it from here with --backup-from",
    });
  throw new RefusedError("backup_missing", ["the machines list no backup", ...warnings].join("; "), {
    advice: machines.some(({ takesBackups }) => takesBackups)
      ? "wait for the first backup, or run `quorate status` to see why it fails"
      : "start `quorate join` with --backup-to on every machine",
  });
}

/**
 * The findings about backups that are overdue or switched off. A failed backup is reported as one of the machine's
 * faults instead. Pure.
 */
import { areBackupsForgotten, toMemberBackups } from "../backups/summarize-backups.ts";
import type { AnsweringMachine } from "../machine-survey.ts";
import { formatTime } from "../recovery-request.ts";
import { type ClusterStatusView, findMembership, type TokenHints } from "./cluster-status-view.ts";
import { createFinding, type StatusFinding } from "./status-finding.ts";

const SWITCH_ON =
  "restart `quorate join` with --backup-to and its destination; if you want no backups, use `--backup-to none`";

/**
 * Checks each member's backups from its own status. The report is only needed to notice that the backups have stopped
 * after all machines were replaced, so a hostile service can hide nothing else.
 */
export function checkBackups(view: ClusterStatusView, { report }: TokenHints): readonly StatusFinding[] {
  // The finding about the quorum already explains why there are no backups.
  if (view.serving === undefined) return [];
  const members = view.machines.filter((machine) => findMembership(machine, view) !== undefined);
  const answers = [...members.map(toMemberBackups), ...view.silent.map(() => undefined)];
  if (areBackupsForgotten(answers, report?.lastBackup)) {
    const problem = `no member has taken a backup since ${formatTime(report?.lastBackup ?? 0)}, because none has --backup-to`;
    return [createFinding("backups-off", problem, SWITCH_ON)];
  }
  return members.flatMap((machine) => {
    const finding = checkMember(machine);
    return finding === undefined ? [] : [{ ...finding, machine: machine.name }];
  });
}

function checkMember(machine: AnsweringMachine): StatusFinding | undefined {
  const { name, condition, lastAt } = toMemberBackups(machine);
  if (condition === "dropped")
    return createFinding("backups-off", `${name} had --backup-to, but was restarted without it`, SWITCH_ON);
  if (condition !== "overdue") return undefined;
  const last = lastAt === undefined ? "it has found none yet" : `its last one is from ${formatTime(lastAt)}`;
  const hasFailed = machine.faults.some(({ kind }) => kind === "backup");
  return createFinding(
    "backup-overdue",
    `the backups of ${name} are overdue: ${last}`,
    hasFailed
      ? "repair the failure, and then run `quorate backup --now`"
      : "a backup is slow or hangs, so check the destination; restarting `quorate join` abandons that backup",
  );
}

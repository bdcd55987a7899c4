/**
 * The findings about backups that are overdue or switched off. A failed backup is reported as one of the machine's
 * faults instead. Pure.
 */

import { type Cause, createFinding, type Finding, findCauses } from "#wire/health/finding.ts";
import { areBackupsForgotten, toMemberBackups } from "../backups/summarize-backups.ts";
import { isServing } from "../machine-status.ts";
import type { AnsweringMachine } from "../machine-survey.ts";
import { formatTime } from "../recovery/recovery-request.ts";
import { type ClusterStatusView, findMembership, type TokenHints } from "./cluster-status-view.ts";

export const REPAIR_BACKUPS =
  "repair that, and run `quorate backup --now`; if you change the destination or its AWS_ variables, restart `quorate join` first";
const SWITCH_ON =
  "restart `quorate join` with --backup-to and its destination; if you want no backups, use `--backup-to none`";

/**
 * Checks each member's backups from its own status. The report is only needed to notice that the backups have stopped
 * after all machines were replaced, so a hostile service can hide nothing else.
 */
export function checkBackups(view: ClusterStatusView, { report }: TokenHints): readonly Finding[] {
  // The finding about the quorum already explains why there are no backups.
  if (view.serving === undefined) return [];
  const members = view.machines.filter((machine) => findMembership(machine, view) !== undefined);
  const answers = [...members.map(toMemberBackups), ...view.silent.map(() => undefined)];
  if (areBackupsForgotten(answers, report?.lastBackup)) {
    const problem = `no member has taken a backup since ${formatTime(report?.lastBackup ?? 0)}, because none has --backup-to`;
    return [createFinding("backups_off", problem, SWITCH_ON)];
  }
  return findCauses(
    members.filter(({ member }) => isServing(member)),
    checkMember,
  );
}

function checkMember(machine: AnsweringMachine): Cause | undefined {
  const { condition, lastAt } = toMemberBackups(machine);
  if (condition === "dropped")
    return { code: "backups_off", predicate: "has been restarted without --backup-to", advice: SWITCH_ON };
  if (condition !== "overdue") return undefined;
  const last = lastAt === undefined ? "there is none yet" : `the last one is from ${formatTime(lastAt)}`;
  const advice = machine.faults.some(({ kind }) => kind === "backup")
    ? "repair the failure, and then run `quorate backup --now`"
    : "a backup is slow or hangs, so check the destination; restarting `quorate join` abandons that backup";
  return { code: "backup_overdue", predicate: `is overdue with a backup: ${last}`, advice };
}

/** The findings about a machine that need its agent's own facts: former members, lost writes, faults and disks. Pure. */
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { CHECK_LEARNER, hasFullDisk } from "#wire/health/check-availability.ts";
import type { Cause, HealthCode } from "#wire/health/finding.ts";
import { isReplaced } from "../lineage.ts";
import { isServing, type MachineFault } from "../machine-status.ts";
import type { AnsweringMachine } from "../machine-survey.ts";
import { nameSource } from "../recovery/choose-source.ts";
import { findShortage } from "../recovery/required-space.ts";
import { listData } from "../silent-members.ts";
import { REPAIR_BACKUPS } from "./check-backups.ts";
import { type ClusterStatusView, findMembership } from "./cluster-status-view.ts";
import { adviseRejoin, checkDamage, SEE_LOG, toMachineFacts } from "./member-facts.ts";

const FAULTS: Readonly<Record<MachineFault["kind"], { readonly code: HealthCode; readonly text: string }>> = {
  report: { code: "cannot_report", text: "cannot report to the discovery service" },
  healing: { code: "cannot_heal", text: "has settings with which a new machine could not replace a member" },
  backup: { code: "backup_failed", text: "cannot back up the cluster" },
  space: { code: "cannot_make_room", text: "cannot make room in the database" },
  port: { code: "port_closed", text: "cannot open the agent's port" },
};
/** An agent needs its member for this work, so these faults are only an effect if the member does not serve. */
const NEEDS_MEMBER: readonly MachineFault["kind"][] = ["report", "backup", "space"];

export function checkMachineStatus(
  machine: AnsweringMachine,
  view: ClusterStatusView,
): readonly (Cause | undefined)[] {
  const isMember = findMembership(machine, view) !== undefined;
  const isSick = (isMember || machine.member !== undefined) && !isServing(machine.member);
  return [
    isMember ? undefined : (checkDamage(machine, view) ?? checkFormerMember(machine, view)),
    ...checkLostWrites(machine, view),
    ...machine.faults.filter(({ kind }) => !isSick || !NEEDS_MEMBER.includes(kind)).map(explainFault),
    isSick && hasFullDisk(toMachineFacts(machine)) ? undefined : checkDisk(machine),
  ];
}

function explainFault({ kind, problem, advice }: MachineFault): Cause {
  const { code, text } = FAULTS[kind];
  return {
    code,
    predicate: `${text}: ${problem}`,
    advice: advice ?? (kind === "backup" ? REPAIR_BACKUPS : SEE_LOG),
  };
}

/** Explains why a machine with data is not a member. */
function checkFormerMember(machine: AnsweringMachine, view: ClusterStatusView): Cause | undefined {
  const { data, lineage, member, activity } = machine;
  if (data === undefined) return undefined;
  if (data.state === "left")
    return { code: "member_left", predicate: "has left the cluster", advice: "stop `quorate join` there" };
  // After a recovery, the machine joins the new cluster by itself.
  if (isReplaced(lineage, data.clusterId) || activity.type === "frozen" || isServing(member))
    return undefined;
  if (data.clusterId !== view.clusterId)
    return {
      code: "other_cluster",
      predicate: `has the data of another cluster, ${data.clusterId}`,
      advice: `check the join URL and the data directory; if both are right, ${adviseRejoin(view)}`,
    };
  if (machine.isUnpromoted)
    return {
      code: "member_removed",
      predicate: "has been removed as a learner, before getting a vote",
      advice: `the machine tries again by itself; ${CHECK_LEARNER}`,
    };
  return {
    code: "member_removed",
    predicate: "has been removed from the cluster",
    advice: adviseRejoin(view),
  };
}

function checkLostWrites(machine: AnsweringMachine, { machines }: ClusterStatusView): readonly Cause[] {
  const lost = listData(machine).filter(({ hasLostWrites }) => hasLostWrites);
  return lost.map((data) => {
    const command = `\`quorate recover --from ${nameSource({ machine, data }, machines)}\``;
    const otherwise =
      data.folder === undefined
        ? "the machine moves it aside when it joins"
        : "delete that folder to end this warning";
    return {
      code: "lost_writes",
      predicate: `has writes that the recovered cluster lacks, in ${data.path}`,
      advice: `${command} returns to that data, and gives up the writes since the recovery; otherwise, ${otherwise}`,
    };
  });
}

function checkDisk(machine: AnsweringMachine): Cause | undefined {
  const shortage = findShortage(machine, machine.member?.dbBytes ?? 0);
  if (shortage === undefined) return undefined;
  const { folder, freeBytes, requiredBytes } = shortage;
  return {
    code: "disk_low",
    predicate: `has ${formatHumanBytes(freeBytes)} of free space, and a recovery would need at least ${formatHumanBytes(requiredBytes)}`,
    advice: `free some space on the disk of the ${folder}, or enlarge the disk`,
  };
}

/** The table of `quorate status`. Pure. */
import { listAgentAddresses } from "../contact.ts";
import { hasLeader } from "../machine-status.ts";
import type { AnsweringMachine } from "../machine-survey.ts";
import type { SilentMember } from "../silent-members.ts";
import { type ClusterStatusView, findMembership } from "./cluster-status-view.ts";

export interface StatusRow {
  readonly name: string;
  /** The agent's address. */
  readonly address: string | undefined;
  readonly memberId: string | undefined;
  /**
   * `voter` means that it is unknown whether the member leads or follows. A machine that is not a member has the role
   * `none`.
   */
  readonly role: "leader" | "follower" | "voter" | "learner" | "none";
  readonly health: MemberHealth | MachineHealth | "silent" | "no-agent";
  /** The member's version. */
  readonly version?: string | undefined;
  readonly agentVersion?: string | undefined;
  readonly dbBytes?: number | undefined;
  /** The number of log entries by which it is behind the leader. */
  readonly lag?: number | undefined;
  readonly waitingFor?: string | undefined;
}

type MemberHealth = "healthy" | "defragmenting" | "split" | "no-leader" | "starting" | "unknown";
type MachineHealth = "waiting" | "frozen" | "failed" | "damaged" | "removed" | "left";

/** One row for each machine that has answered and for each member that has not, sorted by name. */
export function listRows(view: ClusterStatusView): readonly StatusRow[] {
  const rows = [
    ...view.machines.map((machine) => toMachineRow(machine, view)),
    ...view.silent.map(toSilentRow),
  ];
  return rows.toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

function toMachineRow(machine: AnsweringMachine, view: ClusterStatusView): StatusRow {
  const { name, member, activity, data } = machine;
  const role = getRole(machine, view);
  const newest = view.serving?.member?.appliedIndex;
  const applied = role === "none" ? undefined : member?.appliedIndex;
  return {
    name,
    address:
      (machine.agentPort === undefined ? undefined : listAgentAddresses(machine)[0]) ?? machine.address,
    memberId: data?.memberId,
    role,
    health: getHealth(machine, view),
    version: member?.version,
    agentVersion: machine.version,
    dbBytes: member?.dbBytes,
    // The machines answer at different moments, so a follower can seem to be ahead.
    lag: newest === undefined || applied === undefined ? undefined : Math.max(0, newest - applied),
    waitingFor: activity.type === "failed" ? undefined : activity.reason,
  };
}

function getRole(machine: AnsweringMachine, view: ClusterStatusView): StatusRow["role"] {
  const membership = findMembership(machine, view);
  if (membership === undefined) return "none";
  if (membership.isLearner) return "learner";
  const role = machine.member?.role;
  return role === "leader" || role === "follower" ? role : "voter";
}

function getHealth(
  { activity, data, member, isDefragmenting }: AnsweringMachine,
  { clusterId }: ClusterStatusView,
): StatusRow["health"] {
  if (activity.type === "frozen" || activity.type === "failed") return activity.type;
  if (data !== undefined && data.state !== "intact") return data.state;
  if (member === undefined) return activity.type === "waiting" ? "waiting" : "starting";
  if (isDefragmenting && member.role !== "no-leader") return "defragmenting";
  if (member.role === "no-leader" || member.role === "unknown") return member.role;
  if (!hasLeader(member) || data === undefined) return "starting";
  return data.clusterId === clusterId ? "healthy" : "split";
}

function toSilentRow(member: SilentMember): StatusRow {
  return {
    name: member.label,
    address: listAgentAddresses(member)[0],
    memberId: member.id,
    role: member.isLearner ? "learner" : "voter",
    health: member.mayRun ? "no-agent" : "silent",
  };
}

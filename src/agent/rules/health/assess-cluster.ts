/** Has a cluster judged by its agents' answers. `quorate status` prints the result, and doctor adds to it. Pure. */
import type { JudgedMember } from "#wire/health/check-availability.ts";
import { type Finding, findCauses } from "#wire/health/finding.ts";
import { type ClusterState, judgeCluster } from "#wire/health/judge-cluster.ts";
import { listAgentAddresses } from "../contact.ts";
import { isServing } from "../machine-status.ts";
import type { AnsweringMachine, MachineSurvey } from "../machine-survey.ts";
import { assessRotation, type Rotation } from "./assess-rotation.ts";
import { checkBackups } from "./check-backups.ts";
import { checkClusterStatus } from "./check-cluster-status.ts";
import { checkMachineStatus } from "./check-machine-status.ts";
import {
  buildClusterStatusView,
  type ClusterStatusView,
  findMembership,
  type TokenHints,
} from "./cluster-status-view.ts";
import { toClusterFacts, toMachineFacts } from "./member-facts.ts";

/** Its texts quote other machines, so escape them before they reach a terminal. */
export interface ClusterVerdict {
  /** `unreachable` if no machine has answered, so that nothing is known. */
  readonly state: ClusterState | "unreachable";
  /** Undefined until the cluster has formed. */
  readonly clusterId: string | undefined;
  /** The wanted number of voters. */
  readonly size: number | undefined;
  /** When the newest known backup was taken, in milliseconds since 1970. */
  readonly lastBackup: number | undefined;
  /** One for each machine that has answered and for each member that has not, sorted by name. */
  readonly rows: readonly StatusRow[];
  readonly findings: readonly Finding[];
  /** Set while the secret is being replaced. */
  readonly rotation?: Rotation | undefined;
}

export interface StatusRow {
  readonly name: string;
  /** The agent's address. */
  readonly address: string | undefined;
  readonly memberId: string | undefined;
  /** Only a healthy member's claim to lead or follow counts, so any other is a `voter`. `none` is not a member. */
  readonly role: "leader" | "follower" | "voter" | "learner" | "none";
  /** For a machine that is not a member, or that a recovery has frozen, it says what the machine does instead. */
  readonly health: JudgedMember["health"] | "waiting" | "frozen" | "split" | "damaged" | "removed" | "left";
  /** The member's version. */
  readonly version?: string | undefined;
  readonly agentVersion?: string | undefined;
  readonly dbBytes?: number | undefined;
  /** The number of log entries by which it is behind the leader. */
  readonly lag?: number | undefined;
  /** The last error of a failed member. */
  readonly error?: string | undefined;
  readonly waitingFor?: string | undefined;
  /** How long a spare still waits before it replaces a member. */
  readonly replacesInMs?: number | undefined;
}

/** @param hints Empty if the discovery service was not asked. */
export function assessCluster(survey: MachineSurvey, hints: TokenHints): ClusterVerdict {
  const view = buildClusterStatusView(survey, hints);
  const { rotation, findings: mistakes } = assessRotation(view, hints.secrets ?? []);
  const own = [
    // These come first, because a missing secret explains most other findings.
    ...mistakes,
    ...checkClusterStatus(view, hints),
    ...findCauses(survey.machines, (machine) => checkMachineStatus(machine, view)),
    ...checkBackups(view, hints),
  ];
  const { state, members, findings } = judgeCluster({ ...toClusterFacts(view, hints), findings: own });
  const rows = [
    ...view.machines.map((machine) => toMachineRow(machine, view, members)),
    ...listSilentRows(view, members),
  ];
  const backups = [hints.report?.lastBackup ?? 0, ...view.machines.map(({ backup }) => backup?.lastAt ?? 0)];
  const hasAnswers = survey.machines.length > 0;
  return {
    state: hasAnswers ? state : "unreachable",
    clusterId: view.clusterId,
    size: view.size,
    lastBackup: Math.max(...backups) || undefined,
    rows: rows.toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true })),
    findings: hasAnswers ? findings : own,
    rotation,
  };
}

function toMachineRow(
  machine: AnsweringMachine,
  view: ClusterStatusView,
  members: readonly JudgedMember[],
): StatusRow {
  const { name, member, activity, data } = machine;
  const { failure, replacesInMs } = toMachineFacts(machine);
  const judged = members.find(({ id }) => id === findMembership(machine, view)?.id);
  const waitingFor = activity.type === "failed" ? undefined : activity.reason;
  const newest = view.serving?.member?.appliedIndex;
  const applied = judged && member?.appliedIndex;
  return {
    name,
    address:
      (machine.agentPort === undefined ? undefined : listAgentAddresses(machine)[0]) ?? machine.address,
    memberId: data?.memberId,
    role: judged === undefined ? "none" : getRole(judged),
    health: activity.type === "frozen" ? "frozen" : (judged?.health ?? describeOutsider(machine)),
    version: member?.version,
    agentVersion: machine.version,
    dbBytes: member?.dbBytes,
    // The machines answer at different moments, so a follower can seem to be ahead.
    lag: newest === undefined || applied === undefined ? undefined : Math.max(0, newest - applied),
    error: failure?.problem,
    waitingFor: machine.isDefragmenting ? "the database is being defragmented" : waitingFor,
    replacesInMs,
  };
}

function listSilentRows(
  { silent }: ClusterStatusView,
  members: readonly JudgedMember[],
): readonly StatusRow[] {
  return silent.map((member) => ({
    name: member.label,
    address: listAgentAddresses(member)[0],
    memberId: member.id,
    role: member.isLearner ? "learner" : "voter",
    health: members.find(({ id }) => id === member.id)?.health ?? "unreachable",
  }));
}

function getRole({ isLearner, health, claim }: JudgedMember): StatusRow["role"] {
  if (isLearner) return "learner";
  if (health !== "healthy") return "voter";
  return claim === "leader" ? "leader" : "follower";
}

/** Returns the word for a machine that is not a member. */
function describeOutsider(machine: AnsweringMachine): StatusRow["health"] {
  const { activity, data, member } = machine;
  if (data !== undefined && data.state !== "intact") return data.state;
  if (toMachineFacts(machine).failure !== undefined) return "failed";
  if (member === undefined) return activity.type === "waiting" ? "waiting" : "starting";
  if (data === undefined) return "starting";
  return isServing(member) ? "split" : "no-quorum";
}
